/**
 * Customer match: whether a stored message, or data that was made from one, belongs to a customer.
 *
 * Messages have no scope, so the operator says where they name one.
 *
 * @module
 */

import type { StoredMessage, StoredOperation } from '../../contracts/store/admin/eraser.ts'
import { decryptedResult } from '../../domain/encrypted/consumer-result.ts'
import { decryptedDelivery } from '../../domain/encrypted/inbox-message.ts'
import { decryptedMessage, refuseLocked } from '../../domain/encrypted/message.ts'
import { jsonOf } from '../../domain/inbox/message/body.ts'
import { fieldsOf, hasName, jsonWithData, type Name, textOf } from '../../domain/inbox/message/erasure-digests.ts'
import { normalisedId, shortened } from '../../domain/inbox/message/identity.ts'
import { retoStored, storable } from '../../domain/inbox/message/stored-delivery.ts'
import { jsonOfResult, namesOfResult, UNREADABLE_RESULT } from '../../domain/inbox/message/stored-result.ts'
import { utf8Body } from '../../domain/inbox/message/text.ts'
import { outcomePlace, payloadPlace } from '../../domain/job/encryption/encrypted.ts'
import { knownKeyRings } from '../../domain/job/encryption/known-key-rings.ts'
import { readNames } from '../../domain/listener/job-erasure-digests.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { identify } from '../../domain/operation/identity.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { decryptText, isEncrypted, keyMissing, opens } from '../../encryption/text.ts'
import { isOnceError } from '../../shared/errors.ts'
import { describe, refuseUnknownOptions } from '../../shared/options.ts'

/**
 * One way in which messages name a customer. Values are compared as text, so `42` matches `"42"`.
 *
 * @remarks
 * A match also selects the job that a listener has started for the message, and the result that a consumer has stored for it. For
 * that, both keep digests of the message's values. The fields of a body get digests only if `createOnce` has `secrets` or
 * `encryption`, and the body is uncompressed and at most 64 KiB. Otherwise `erase` looks for the same field in the stored result,
 * which may not have it. So prefer a header.
 *
 * A job whose message had no digests, or whose batch had over 500 values, is listed as `unmatched`.
 */
export type MessageMatch =
  | { readonly orderingKey: string }
  | { readonly messageId: string }
  /** A header of this name, in any case, has this value. */
  | { readonly header: string; readonly value: string | number | bigint }
  /** A member of the JSON body has this value, for example `customer.id`. A list on the path matches if one of its items does. */
  | { readonly field: string; readonly value: string | number | bigint }

interface Content {
  readonly headers: Readonly<Record<string, unknown>>
  readonly json: unknown
}

const MATCHES_MAX = 1_000
/** Jobs and results of further messages are reported as `unmatched`. */
const IDS_MAX = 100_000
const INFLATING = { decode: 'json', inflatedBytesMax: 134_217_728 } as const
/** The eraser does not read a message's content type. This one accepts every byte, and leaves UTF-8 as it is. */
const ANY_TEXT = 'text/plain; charset=iso-8859-1'
const FORMS = '{ orderingKey }, { messageId }, { header, value } or { field, value }'

/** @throws {TypeError} naming the member. */
export function checkMatches(given: MessageMatch | readonly MessageMatch[]): readonly MessageMatch[] {
  const matches = [given].flat()
  if (matches.length === 0 || matches.length > MATCHES_MAX) {
    throw new TypeError(`once.admin.erase: messages takes 1 to ${MATCHES_MAX} of ${FORMS}`)
  }
  for (const match of matches) {
    const names = typeof match === 'object' && match !== null ? Object.keys(match) : []
    const kind = ['orderingKey', 'messageId', 'header', 'field'].find((name) => names.includes(name))
    if (kind === undefined) throw new TypeError(`once.admin.erase: messages takes ${FORMS}, got ${describe(match)}`)
    const members = kind === 'header' || kind === 'field' ? [kind, 'value'] : [kind]
    refuseUnknownOptions('once.admin.erase messages', match, members)
    for (const name of members) {
      const value: unknown = Reflect.get(match, name)
      const isNumber = name === 'value' && (typeof value === 'bigint' || Number.isSafeInteger(value))
      refuseBomOrLineBreak(`messages.${name}`, value)
      if (isNumber || (typeof value === 'string' && value !== '')) continue
      throw new TypeError(`once.admin.erase: messages.${name} takes text that is not empty, got ${describe(value)}`)
    }
  }
  return matches
}

/** Such an id would match nothing, and the report would call that complete. @throws {TypeError} */
export function refuseBomOrLineBreak(name: string, value: unknown): void {
  if (typeof value !== 'string' || !/^\uFEFF|[\r\n]$/.test(value)) return
  throw new TypeError(`once.admin.erase: ${name} begins with a byte order mark or ends with a line break; remove it`)
}

/** `unreadable`: the row is damaged. `unmatched`: the row has data, and nothing to compare the matches with. */
export class Matcher<Tx> {
  /** The ids that were given, and those of the messages that have matched. */
  readonly messageIds: Set<string>
  readonly names: readonly Name[]
  readonly #matches: readonly MessageMatch[]
  readonly #engine: Engine<Tx>
  /** A plain row from before `refusePlain` has to be found too. */
  readonly #ring: KeyRing | undefined
  /** Of the outbox's messages that have matched. They identify jobs and results that were stored without names. */
  readonly #matchedIds: Set<string> = new Set()
  readonly #jobIds: Map<string, { readonly named: ReadonlySet<string>; readonly matched: ReadonlySet<string> }> =
    new Map()

  constructor(matches: readonly MessageMatch[], engine: Engine<Tx>) {
    this.#matches = matches
    const given = matches.flatMap((match) => ('messageId' in match ? match.messageId : []))
    this.messageIds = new Set([...given, ...given.flatMap((id) => normalisedId(id) ?? [])])
    this.names = matches.filter((match): match is Name => !('messageId' in match))
    this.#engine = engine
    this.#ring = engine.ring && { ...engine.ring, refusePlain: false }
  }

  /** The content is only read if id and ordering key do not decide. @throws {OnceError} SECRET_MISSING. */
  ofMessage(message: StoredMessage): boolean | 'unreadable' | 'unmatched' {
    const match = this.#matches.some((one) => isNamedBy(message, one)) || this.#ofContent(message)
    if (match === true && message.of === 'outbox' && this.#matchedIds.size < IDS_MAX) this.#matchedIds.add(message.id)
    if (match === true && this.messageIds.size < IDS_MAX) this.messageIds.add(message.messageId ?? message.id)
    return match
  }

  /** For the job of a listener, after all messages. @throws {OnceError} SECRET_MISSING. */
  ofJob(job: StoredOperation): boolean | 'unmatched' {
    if (job.isErased || job.kind === null) return false
    const { named, matched } = this.#jobIdsIn(job.scope)
    if (named.has(job.id) || this.names.length === 0) return named.has(job.id)
    const names = unlessDamaged(() => readNames(job.id, job.digests, this.#engine))
    const open = this.#openAfter(names, job.id)
    if (typeof open === 'boolean') return open
    return (
      matched.has(job.id) || (byOwnFields(this.#jsonOfJob(job), open, job.isFinished) ?? (job.hasData && 'unmatched'))
    )
  }

  #ofContent(message: StoredMessage): boolean | 'unreadable' | 'unmatched' {
    if (message.of === 'result')
      return this.names.length > 0 && this.#ofResult(message.row, message.id, message.content)
    const names = this.names.filter((name) => 'value' in name)
    if (names.length === 0) return false
    const content = contentOf(message, this.#ring)
    if (content === undefined) return 'unreadable'
    const headers = Object.entries(content.headers)
    const hasHeader = (name: string, value: string) =>
      headers.some(([own, one]) => own.toLowerCase() === name && [one].flat(Infinity).map(textOf).includes(value))
    return (
      names.some((name) => 'header' in name && hasHeader(name.header.toLowerCase(), String(name.value))) ||
      byOwnFields(content.json, names, false) === true
    )
  }

  #ofResult(markId: string, messageId: string, stored: string): boolean | 'unreadable' | 'unmatched' {
    const text = this.#ring === undefined ? stored : decryptedResult(stored, markId, this.#ring)
    if (isEncrypted(text)) throw keyMissing(text, 'The result of a consumer')
    if (text === UNREADABLE_RESULT) return 'unreadable'
    const json = jsonOf(() => Buffer.from(jsonOfResult(text)))
    if (byOwnFields(json, this.names, true)) return true
    const open = this.#openAfter(namesOfResult(text), markId)
    if (typeof open === 'boolean') return open
    return this.#matchedIds.has(messageId) || (byOwnFields(json, open, true) ?? 'unmatched')
  }

  /** The verdict of the stored digests, or the names that they cannot decide. */
  #openAfter(digests: string | undefined, rowId: string): boolean | readonly Name[] {
    if (digests === undefined) return this.names
    const verdicts = this.names.map((name) => hasName(digests, rowId, name, this.#engine.secrets))
    const open = this.names.filter((_, index) => verdicts[index] === undefined)
    return verdicts.includes(true) || (open.length > 0 && open)
  }

  /** The body of the job's message, or its outcome once it is finished. undefined if this process cannot read it. */
  #jsonOfJob({ id, kind, scope, content, isFinished }: StoredOperation): unknown {
    const place = isFinished ? outcomePlace(id) : payloadPlace(kind ?? '', scope)
    let text = content ?? null
    if (isEncrypted(content)) {
      const ring = [this.#ring, ...knownKeyRings(this.#engine)].find((one) => one && opens(content, place, one))
      text = ring === undefined ? null : decryptText(content, place, ring)
    }
    const json = jsonOf(() => Buffer.from(text ?? ''))
    const body = (json as { payload?: { body?: unknown } } | undefined)?.payload?.body
    // With `decode: 'text'` the payload has the JSON as a string.
    return isFinished ? json : typeof body === 'string' ? (jsonOf(() => Buffer.from(body)) ?? body) : body
  }

  /** The key of a listener's job is the id of its message. */
  #jobIdsIn(scope: string): { readonly named: ReadonlySet<string>; readonly matched: ReadonlySet<string> } {
    const known = this.#jobIds.get(scope)
    if (known !== undefined) return known
    const parts = JSON.parse(scope) as string[]
    const idsOf = (keys: readonly string[]) => new Set(keys.flatMap((key) => jobIdOf(parts, key)))
    const given = this.#matches.flatMap((match) => ('messageId' in match ? match.messageId : []))
    const ids = {
      named: idsOf([...given, ...given.flatMap((id) => normalisedId(id) ?? [])]),
      matched: idsOf([...this.#matchedIds]),
    }
    this.#jobIds.set(scope, ids)
    return ids
  }
}

/**
 * undefined: the JSON does not decide all of the names.
 *
 * @param isDerived - The JSON was made from the message, so a field that it lacks proves nothing.
 */
function byOwnFields(json: unknown, names: readonly Name[], isDerived: boolean): boolean | undefined {
  const wanted = names.filter((name) => 'field' in name)
  const paths = new Set(wanted.map(({ field }) => field))
  const seen = new Set<string>()
  for (const { field, value } of paths.size === 0 ? [] : fieldsOf(json)) {
    if (!paths.has(field)) continue
    if (wanted.some((name) => name.field === field && String(name.value) === value)) return true
    seen.add(field)
  }
  const isKnown = isDerived ? seen.size === paths.size : json !== undefined
  return isKnown && wanted.length === names.length ? false : undefined
}

/** Empty for an id that cannot be a key. */
function jobIdOf(scope: readonly string[], messageId: string): string[] {
  try {
    return [identify(scope, messageId).id]
  } catch {
    return []
  }
}

function unlessDamaged<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (isOnceError(error, 'RESULT_UNAVAILABLE')) return undefined
    throw error
  }
}

function isNamedBy({ orderingKey, messageId }: StoredMessage, match: MessageMatch): boolean {
  // The inbox stores a hash in place of a long key or id.
  const isSame = (stored: string | undefined, given: string) =>
    stored === given || stored === shortened(storable(given))
  if ('orderingKey' in match) return isSame(orderingKey, match.orderingKey)
  if (!('messageId' in match)) return false
  // Outbox and inbox store every form of a UUID in lower case with dashes.
  return isSame(messageId, match.messageId) || (messageId !== undefined && messageId === normalisedId(match.messageId))
}

function contentOf(message: Exclude<StoredMessage, { of: 'result' }>, ring: KeyRing | undefined): Content | undefined {
  if (message.of === 'outbox') {
    const row = ring === undefined ? message.content : decryptedMessage(message.content, ring)
    refuseLocked([row])
    if (row.encoding === 'encrypted') return undefined
    const body = Buffer.from(row.payload, row.encoding.endsWith('base64') ? 'base64' : 'utf8')
    const headers = { ...(jsonOf(() => Buffer.from(row.headers)) as Content['headers']) }
    return { headers, json: jsonOf(() => body) }
  }
  return unlessDamaged(() => {
    const routing = { queue: '', topic: '', type: '', contentType: ANY_TEXT, orderingKey: '', sentAtMs: 0 }
    const delivery = retoStored({ ...routing, ...decryptedDelivery(message.content, message.markId, ring) })
    return { headers: delivery.headers, json: jsonWithData(() => utf8Body(delivery, INFLATING)) }
  })
}
