/**
 * Messages: the rows and acts that a store has for message ids. The inbox is keyed by a hash of consumer, source and id, so each
 * id is hashed with the consumers and sources that are known.
 *
 * @module
 */

import type { InboxPlace, MessageAct, MessageRow, OutboxPlace, Recipient } from '../../contracts/store/admin/finder.ts'
import { withReadableErrors } from '../../domain/encrypted/error-text.ts'
import { markId, normalisedId } from '../../domain/inbox/message/identity.ts'
import { consumerOf, readSubscriptions } from '../../domain/listener/subscriptions.ts'
import { UUID } from '../reference.ts'
import type { Hit } from './query.ts'
import { HASHES_MAX, SAMPLE_ROWS, type Search } from './shared-state.ts'

interface OfMessage {
  readonly messageId: string
  readonly consumer?: string | undefined
}

export interface PlacedRow extends MessageRow, OfMessage {
  readonly place: OutboxPlace | InboxPlace
}

export interface Whereabouts {
  /** In the order in which a message passes the places. */
  readonly rows: readonly PlacedRow[]
  /** Oldest first. */
  readonly acts: readonly (MessageAct & OfMessage)[]
}

const PENDING_MAX = 10_000
const ACTS_MAX = 1_000
/** A message moves through them in this order, so one that moves on between two reads is still seen. */
const OUTBOX: Record<OutboxPlace, string> = {
  pending: 'the outbox',
  parked: 'parked events',
  unsendable: 'the quarantine of the outbox',
  published: 'the history of the outbox',
}
const INBOX: Record<InboxPlace, string> = {
  waiting: 'waiting messages',
  quarantined: 'the quarantine of consumers',
  applied: 'the marks of consumers',
}
const BY_URGENCY: readonly PlacedRow['place'][] = [
  'unsendable',
  'quarantined',
  'parked',
  'waiting',
  'pending',
  'applied',
  'published',
]
const placesOf = <Place extends string>(words: Record<Place, string>) => Object.keys(words) as Place[]

export async function whereabouts(search: Search, given: readonly string[]): Promise<Whereabouts> {
  const ids = [...new Set(given.flatMap((id) => normalisedId(id) ?? []))]
  if (ids.length === 0) return { rows: [], acts: [] }
  const own = new Map(ids.filter((id) => UUID.test(id)).map((id) => [id, { messageId: id }]))
  const sent = await rowsIn(search, OUTBOX, own)
  const { recipients, isWhole } = await knownRecipients(search)
  const tried = recipients.slice(0, Math.ceil(HASHES_MAX / ids.length))
  const marks = new Map(
    ids.flatMap((id) =>
      tried.map(({ consumer, source }) => [markId(consumer, source, id), { messageId: id, consumer }]),
    ),
  )
  const received = await rowsIn(search, INBOX, marks)
  const rows = [...sent, ...received]
  const lacksOne = (found: readonly PlacedRow[]) => new Set(found.map(({ messageId }) => messageId)).size < ids.length
  if (tried.length < recipients.length || (!isWhole && lacksOne(received))) {
    search.unsearched.add(
      `Deliveries were searched for ${tried.length} pairs of consumer and source. A consumer or source with few messages may be missing.`,
    )
  }
  const hasMorePending = () => search.finder.hasMorePending(PENDING_MAX)
  if (own.size > 0 && lacksOne(rows) && (await search.ifAllowed(OUTBOX.pending, hasMorePending))) {
    search.unsearched.add(`Only the first ${PENDING_MAX} events that wait in the outbox were searched.`)
  }
  const subjects = new Map<string, OfMessage>(own)
  for (const [id, of] of marks) subjects.set(`${of.consumer}/${id}`, of)
  return { rows: withReadableErrors(rows, search.engine.ring), acts: await actsOn(search, subjects) }
}

/** One for each message that has a row or an act. */
export function messageHits(found: Whereabouts): Hit[] {
  const ids = new Set([...found.rows, ...found.acts].map(({ messageId }) => messageId))
  return [...ids].map((id) => {
    const rows = found.rows.filter(({ messageId }) => messageId === id)
    const [row] = rows.toSorted((one, other) => BY_URGENCY.indexOf(one.place) - BY_URGENCY.indexOf(other.place))
    const first = row ?? (found.acts.find(({ messageId }) => messageId === id) as Whereabouts['acts'][number])
    return {
      type: 'message',
      id,
      name: rows.find(({ topic }) => topic !== undefined)?.topic ?? first.consumer ?? '',
      state: row?.place === 'unsendable' ? 'quarantined' : (row?.place ?? 'removed'),
      atMs: Math.min(first.atMs, ...rows.map(({ createdAtMs, atMs }) => createdAtMs ?? atMs)),
    }
  })
}

async function rowsIn<Place extends PlacedRow['place']>(
  search: Search,
  words: Record<Place, string>,
  wanted: ReadonlyMap<string, OfMessage>,
): Promise<PlacedRow[]> {
  const placed: PlacedRow[] = []
  for (const place of wanted.size === 0 ? [] : placesOf(words)) {
    const read = () => search.finder.messages(place, [...wanted.keys()], PENDING_MAX)
    const rows = (await search.ifAllowed(words[place], read)) ?? []
    for (const row of rows.toSorted((one, other) => one.atMs - other.atMs)) {
      placed.push({ ...row, ...(wanted.get(row.id) as OfMessage), place })
    }
  }
  return placed
}

/** The likeliest first: pairs that the tables have, then each consumer with each source. */
async function knownRecipients(search: Search): Promise<{ recipients: Recipient[]; isWhole: boolean }> {
  const seen: Recipient[] = []
  let isWhole = true
  for (const place of placesOf(INBOX)) {
    const sample = await search.ifAllowed(INBOX[place], () => search.finder.recipients(place, SAMPLE_ROWS))
    seen.push(...(sample?.values ?? []))
    isWhole &&= sample?.isWhole ?? true
  }
  const subscriptions = await search.ifAllowed('the names of listeners', () => readSubscriptions(search.engine))
  const consumers = new Set([
    ...seen.map(({ consumer }) => consumer),
    ...(subscriptions?.stored?.listeners ?? []).map(({ name }) => consumerOf(name)),
    ...(await search.namesOf('consumer')),
  ])
  const pairs = new Map(seen.map((pair) => [`${pair.consumer}\0${pair.source}`, pair]))
  for (const source of new Set(['', ...seen.map((pair) => pair.source)])) {
    if (pairs.size > HASHES_MAX) break
    for (const consumer of consumers) pairs.set(`${consumer}\0${source}`, { consumer, source })
  }
  return { recipients: [...pairs.values()], isWhole }
}

async function actsOn(search: Search, subjects: ReadonlyMap<string, OfMessage>): Promise<Whereabouts['acts']> {
  const read = async (wanted: ReadonlyMap<string, OfMessage>) => {
    if (wanted.size === 0) return []
    const found = await search.ifAllowed('the audit log', () => search.finder.acts([...wanted.keys()], ACTS_MAX))
    return (found ?? []).toReversed().map((act) => ({ ...act, ...(wanted.get(act.subject) as OfMessage) }))
  }
  // The id may also be that of an operation.
  const acts = (await read(subjects)).filter(({ act }) => !/^(operation|effect|stream)\./.test(act))
  // The subject of an undo or an erasure is the entry of the quarantine, which only the first act names.
  const entries = new Map<string, OfMessage>()
  for (const { detail, messageId, consumer } of acts) {
    const entryId = /"quarantine" ?: ?"?(\d+)/.exec(detail)?.[1]
    if (entryId !== undefined) entries.set(entryId, { messageId, consumer })
  }
  const later = (await read(entries)).filter(({ act }) => act.startsWith('inbox.'))
  return [...acts, ...later].sort((one, other) => one.atMs - other.atMs)
}
