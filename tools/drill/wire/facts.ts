/**
 * Facts: the details of a step that its label leaves out, and that the advice on a failure needs.
 *
 * The advice only asks whether two tries sent the same value. So a value is kept as a digest, whose secret never leaves
 * the drill's process.
 *
 * @module
 */

import { createHmac, randomBytes } from 'node:crypto'

export interface Facts {
  /** SQL: digest of the text without its values. It tells statements with one label apart. */
  readonly shape?: string | undefined
  /** SQL: the columns by which the WHERE clause looks a row up, with digests of their values. */
  readonly where?: Readonly<Record<string, string>> | undefined
  /** SQL: the columns of an insert, with digests of their values. */
  readonly values?: Readonly<Record<string, string>> | undefined
  /** SQL: the columns that `on conflict` names; empty if it names none. */
  readonly conflict?: readonly string[] | undefined
  /** SQL: a condition compares with a time, as the claim of a lease does. Redis: the key is set to expire. */
  readonly timed?: boolean | undefined
  /** SQL: a select of `count` or `exists`, which returns a row even if it finds none. */
  readonly counts?: boolean | undefined
  /** SQL: a statement of this package. */
  readonly own?: boolean | undefined
  /** Digest of a request's idempotency key, of a message's id, or of the first key of a command for Redis. */
  readonly key?: string | undefined
  /** A publish: whether the broker is asked to write the message to disk. */
  readonly persistent?: boolean | undefined
  /** A nack: whether the message goes back to its queue. */
  readonly requeue?: boolean | undefined
}

const SECRET = randomBytes(16)

export const digest = (value: string | Buffer): string =>
  createHmac('sha256', SECRET).update(value).digest('hex').slice(0, 12)

const KEY_HEADER = /\r\n(?:[\w-]*idempoten[\w-]*|paypal-request-id|repeatability-request-id):[ \t]*([^\r]+)/i

/** @param head - The request line and the headers. */
export function requestFacts(head: string): Facts {
  const key = KEY_HEADER.exec(head)?.[1]
  return key === undefined ? {} : { key: digest(key) }
}

export function commandFacts([name = '', ...words]: readonly string[]): Facts {
  // A script comes before the number of its keys and the keys.
  const key = words[/^(EVAL|FCALL)/i.test(name) ? 2 : 0]
  const expires = /^SET$/i.test(name) && words.slice(2).some((word) => /^[EP]X(AT)?$/i.test(word))
  return { key: key === undefined ? undefined : digest(key), timed: expires || /^P?(SETEX|EXPIRE(AT)?)$/i.test(name) }
}

/** The properties of an AMQP message up to its id, in the order of their flags, with the bytes that hold the length. */
const PROPERTIES = [
  ['content-type', 1],
  ['content-encoding', 1],
  ['headers', 4],
  ['delivery-mode', 0],
  ['priority', 0],
  ['correlation-id', 1],
  ['reply-to', 1],
  ['expiration', 1],
  ['message-id', 1],
] as const
const FLAGS_AT = 19

/** @param frame - The content header of a publish. */
export function messageFacts(frame: Buffer): Facts {
  const flags = frame.readUInt16BE(FLAGS_AT)
  const found = new Map<(typeof PROPERTIES)[number][0], Buffer>()
  let at = FLAGS_AT + 2
  for (const [index, [name, lengthBytes]] of PROPERTIES.entries()) {
    if ((flags & (0x8000 >> index)) === 0 || at + lengthBytes > frame.length) continue
    const end = at + (lengthBytes === 0 ? 1 : lengthBytes + frame.readUIntBE(at, lengthBytes))
    found.set(name, frame.subarray(at + lengthBytes, end))
    at = end
  }
  const id = found.get('message-id')
  return { persistent: found.get('delivery-mode')?.[0] === 2, key: id === undefined ? undefined : digest(id) }
}
