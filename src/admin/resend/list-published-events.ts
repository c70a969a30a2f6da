/**
 * List published events: the events in the history of the outbox, and whether each may ever be sent again.
 *
 * @module
 */

import type { HistoryQuestion, HistoryRow, HistoryStore } from '../../contracts/store/admin/outbox-history.ts'
import { decryptedMessage } from '../../domain/encrypted/message.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { AT_MOST_ONCE } from '../../domain/outbox/message.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { describe, integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import { periodOf } from '../period.ts'
import { checkMessage } from '../repair/quarantine.ts'

/** All given members must match. */
export interface PublishedFilter {
  /** Message ids, at most 1_000. */
  readonly ids?: readonly string[] | undefined
  readonly topic?: string | undefined
  /** The period in which the events were added, without its end; milliseconds since 1970. */
  readonly fromMs?: number | undefined
  readonly toMs?: number | undefined
}

/** An event in the history, without its payload. */
export interface PublishedEvent {
  readonly id: string
  readonly topic: string
  readonly orderingKey: string | null
  readonly createdAtMs: number
  /** Its latest publishing. */
  readonly publishedAtMs: number
  /** Why it cannot be sent again. `unreadable`: it is encrypted, so only its key shows whether it is sent at most once. */
  readonly refusal?: 'atMostOnce' | 'erased' | 'unreadable' | undefined
}

export type Judged = HistoryRow & Pick<PublishedEvent, 'refusal'>
export type Question = Omit<HistoryQuestion, 'after' | 'limit'>

export const FILTER_NAMES: readonly string[] = ['ids', 'topic', 'fromMs', 'toMs']
const IDS_MAX = 1_000
/** Large, because PostgreSQL reads the rest of the history for each page. */
const PAGE_MAX = 10_000
const PAYLOADS_MAX = 50

export async function published(
  engine: Engine<unknown>,
  filter: PublishedFilter & { readonly limit?: number | undefined } = {},
): Promise<readonly PublishedEvent[]> {
  const where = 'once.admin.published'
  refuseUnknownOptions(where, filter, [...FILTER_NAMES, 'limit'])
  const limit = integerOption(`${where} limit`, filter.limit, { min: 1, max: PAGE_MAX, default: 100 })
  const question = questionOf(where, filter)
  const history = await historyOf(where, engine)
  return (await judged(history, await history.page({ ...question, after: undefined, limit }), engine.ring)).map(toEvent)
}

export function questionOf(where: string, filter: PublishedFilter): Question {
  const { ids, topic } = filter
  if (ids !== undefined && (!Array.isArray(ids) || ids.length > IDS_MAX)) {
    throw new TypeError(`${where} ids takes a list of at most ${IDS_MAX} message ids`)
  }
  if (topic !== undefined && (typeof topic !== 'string' || topic === '' || topic.includes('\0'))) {
    throw new TypeError(`${where} topic takes the name of a topic, got ${describe(topic)}`)
  }
  return { ids: ids && [...new Set(ids.map(checkMessage))], topic, reason: undefined, ...periodOf(where, filter) }
}

export async function historyOf(where: string, { store }: Engine<unknown>): Promise<HistoryStore> {
  if (store.history !== undefined) return await store.history()
  throw new TypeError(`${where} needs a store that can read the history of its outbox, and "${store.name}" cannot`)
}

export async function* pagesOf(
  history: HistoryStore,
  question: Question,
  ring: KeyRing | undefined,
): AsyncGenerator<readonly Judged[]> {
  for (let after: HistoryRow | undefined; ;) {
    const rows = await history.page({ ...question, after, limit: PAGE_MAX })
    yield await judged(history, rows, ring)
    if (rows.length < PAGE_MAX) return
    after = rows.at(-1)
  }
}

export function toEvent({ id, topic, orderingKey, createdAtMs, publishedAtMs, refusal }: Judged): PublishedEvent {
  return { id, topic, orderingKey, createdAtMs, publishedAtMs, refusal }
}

async function judged(history: HistoryStore, rows: readonly HistoryRow[], ring: KeyRing | undefined) {
  const encodings = new Map<string, string>()
  const encrypted = rows.filter(({ encoding }) => encoding === 'encrypted')
  for (let at = 0; ring !== undefined && at < encrypted.length; at += PAYLOADS_MAX) {
    const some = encrypted.slice(at, at + PAYLOADS_MAX)
    const payloads = await history.payloads(some)
    for (const row of some) {
      const payload = payloads.get(row.place) ?? ''
      encodings.set(row.place, decryptedMessage({ ...row, payload, headers: '{}' }, ring).encoding)
    }
  }
  return rows.map((row): Judged => ({ ...row, refusal: refusalOf(encodings.get(row.place) ?? row.encoding) }))
}

function refusalOf(encoding: string): PublishedEvent['refusal'] {
  if (encoding === 'text' || encoding === 'base64' || encoding === 'tombstone') return undefined
  if (encoding === 'erased') return 'erased'
  return encoding.startsWith(AT_MOST_ONCE) ? 'atMostOnce' : 'unreadable'
}
