/**
 * Keeps deeply nested headers away from amqplib's decoder. It is recursive, so a few thousand levels overflow the stack
 * and end the connection before the message is delivered. The message then returns on every new connection.
 *
 * amqplib has no hook before decoding, so this file uses two private members of its connection: `recvFrame`, which
 * decodes the next frame, and `rest`, the bytes that start with that frame. Other clients are left unchanged.
 * amqplib 2.4.4 calls those bytes `unparsed.bytes`. Its decoder has no limit, but the code that reads headers may be recursive too.
 *
 * @module
 * @see AMQP 0-9-1 sections 4.2.3 and 4.2.6.1, and https://www.rabbitmq.com/amqp-0-9-1-errata for the types of values.
 */

import { Buffer } from 'node:buffer'
import { memberOf } from '../../../shared/unknown-values.ts'
import { type AmqpConnection } from './amqp.ts'

/** A list or table at this level is delivered as its bytes. The inbox stores this many levels. */
const DEPTH_MAX = 256
/** A type and a length. */
const LEVEL_BYTES_MIN = 5
const HEADER_FRAME = 2
const FRAME_HEAD_BYTES = 7
/** After the head of the frame, the class, the weight and the size of the body. */
const FLAGS_AT = 19
const HAS_CONTENT_TYPE = 0x8000
const HAS_CONTENT_ENCODING = 0x4000
const HAS_HEADERS = 0x2000
/** Bytes of the values with a fixed size, by type. The others start with their length. */
const FIXED_BYTES: Readonly<Record<string, number>> = {
  V: 0,
  t: 1,
  b: 1,
  B: 1,
  s: 2,
  u: 2,
  I: 4,
  i: 4,
  f: 4,
  D: 5,
  l: 8,
  d: 8,
  T: 8,
}

export function limitHeaderDepth(connection: AmqpConnection): AmqpConnection {
  const inner = memberOf(connection, 'connection')
  const receive = memberOf(inner, 'recvFrame')
  if (typeof receive !== 'function') return connection
  Reflect.set(inner as object, 'recvFrame', (): unknown => {
    const rest = memberOf(inner, 'rest') ?? memberOf(inner, 'unparsed', 'bytes')
    if (Buffer.isBuffer(rest)) flattenFrame(rest)
    return Reflect.apply(receive, inner, [])
  })
  return connection
}

/** Changes the first frame of `bytes` if it is complete and has a message's properties. */
function flattenFrame(bytes: Buffer): void {
  if (bytes[0] !== HEADER_FRAME || bytes.length < FRAME_HEAD_BYTES) return
  const end = FRAME_HEAD_BYTES + bytes.readUInt32BE(3)
  if (end < DEPTH_MAX * LEVEL_BYTES_MIN || end >= bytes.length) return
  const flags = bytes.readUInt16BE(FLAGS_AT)
  if ((flags & HAS_HEADERS) === 0) return
  let at = FLAGS_AT + 2
  if ((flags & HAS_CONTENT_TYPE) !== 0) at += 1 + bytes.readUInt8(at)
  if ((flags & HAS_CONTENT_ENCODING) !== 0) at += 1 + bytes.readUInt8(at)
  flatten(bytes.subarray(at + 4, at + 4 + bytes.readUInt32BE(at)), true, 1)
}

/** Lists, tables and byte arrays have the same layout, so only the type has to be changed. */
function flatten(values: Buffer, isTable: boolean, depth: number): void {
  for (let at = 0; at < values.length;) {
    if (isTable) at += 1 + values.readUInt8(at)
    const type = String.fromCharCode(values.readUInt8(at))
    const end = at + 1 + (FIXED_BYTES[type] ?? 4 + values.readUInt32BE(at + 1))
    if (type === 'A' || type === 'F') {
      if (depth === DEPTH_MAX) values.write('x', at)
      else flatten(values.subarray(at + LEVEL_BYTES_MIN, end), type === 'F', depth + 1)
    }
    at = end
  }
}
