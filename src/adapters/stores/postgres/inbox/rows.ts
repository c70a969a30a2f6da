/**
 * Rows of the inbox tables, converted to and from the types of the store contract.
 *
 * @module
 */

import type {
  ClaimedWaiting,
  InboxMark,
  InboxQuarantineEntry,
  KeptDelivery,
  NewQuarantine,
  NewWaiting,
  WaitingClaim,
  WaitingEntry,
} from '../../../../contracts/store/inbox/inbox-store.ts'
import { storedAttempts } from '../../kit/claimed-attempts.ts'
import { binaryArray, PgArray } from '../connection/wire/array.ts'
import type { Statements } from './waiting.sql.ts'

type Row = Record<string, unknown>
type SharedColumns = Pick<Parameters<Statements['wait']>[0], 'bodyIds' | 'sharedIds' | 'sharedBodies'>

const NO_BODY = new Uint8Array(0)

const optionalText = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined)

export function toWaitingEntry(row: Row): WaitingEntry {
  return {
    id: String(row['id']),
    consumer: String(row['consumer']),
    source: String(row['source']),
    messageId: String(row['message_id']),
    type: optionalText(row['type']),
    topic: String(row['topic']),
    orderingKey: optionalText(row['ordering_key']),
    reason: row['reason'] as WaitingEntry['reason'],
    attempts: Number(row['attempts']),
    dueAt: new Date(Number(row['due_at_ms'])),
    claimed: row['claimed'] === true,
    lastError: optionalText(row['last_error']),
    history: row['history'] as readonly unknown[],
    createdAt: new Date(Number(row['created_at_ms'])),
  }
}

export function toQuarantineEntry(row: Row): InboxQuarantineEntry {
  return {
    id: String(row['id']),
    markId: String(row['mark_id']),
    consumer: String(row['consumer']),
    source: String(row['source']),
    messageId: optionalText(row['message_id']),
    type: optionalText(row['type']),
    topic: String(row['topic']),
    orderingKey: optionalText(row['ordering_key']),
    reason: row['reason'] as InboxQuarantineEntry['reason'],
    attempts: Number(row['attempts']),
    lastError: optionalText(row['last_error']),
    history: (row['history'] ?? []) as readonly unknown[],
    receivedAt: new Date(Number(row['received_at_ms'])),
    quarantinedAt: new Date(Number(row['quarantined_at_ms'])),
    waitingBehind: row['waiting_behind'] === null ? undefined : Number(row['waiting_behind']),
  }
}

export function toKeptDelivery(row: Row): KeptDelivery {
  return {
    queue: String(row['queue']),
    topic: String(row['topic']),
    type: optionalText(row['type']),
    contentType: optionalText(row['content_type']),
    orderingKey: optionalText(row['ordering_key']),
    sentAtMs: row['sent_at_ms'] === null ? undefined : Number(row['sent_at_ms']),
    transport: String(row['transport']),
    body: row['body'] as Uint8Array,
  }
}

export function toClaimed(row: Row, owner: string, suspect: boolean): ClaimedWaiting {
  const id = String(row['id'])
  return {
    mark: {
      id,
      consumer: String(row['consumer']),
      source: String(row['source']),
      messageId: String(row['message_id']),
      fingerprint: row['fingerprint'] as Uint8Array,
    },
    claim: { id, owner, attempts: Number(row['attempts']), sharesBody: row['body_id'] === null ? undefined : true },
    delivery: toKeptDelivery(row),
    reason: row['reason'] as ClaimedWaiting['reason'],
    override: row['override'] === true,
    suspect,
  }
}

/** One array for each column that waiting and quarantine have in common. */
export function messageColumns(
  rows: readonly (NewWaiting | NewQuarantine)[],
): Omit<Parameters<Statements['wait']>[0], 'dueInMs' | 'memberDigests' | 'sleeps' | 'wakes' | keyof SharedColumns> {
  const column = (type: PgArray['type'], of: (row: NewWaiting | NewQuarantine) => unknown) =>
    binaryArray(type, rows.map(of))
  return {
    ids: rows.map((row) => row.mark.id),
    consumers: column('text', (row) => row.mark.consumer),
    sources: column('text', (row) => row.mark.source),
    messageIds: column('text', (row) => row.mark.messageId ?? null),
    fingerprints: column('bytea', (row) => row.mark.fingerprint),
    reasons: column('text', (row) => row.reason),
    attempts: rows.map((row) => row.attempts),
    queues: column('text', (row) => row.delivery.queue),
    topics: column('text', (row) => row.delivery.topic),
    types: column('text', (row) => row.delivery.type ?? null),
    contentTypes: column('text', (row) => row.delivery.contentType ?? null),
    orderingKeys: column('text', (row) => row.delivery.orderingKey ?? null),
    sentAtMs: rows.map((row) => row.delivery.sentAtMs ?? null),
    transports: column('text', (row) => row.delivery.transport),
    bodies: column('bytea', (row) => row.delivery.body),
    errors: rows.map((row) => row.error ?? null),
  }
}

/** Each shared body is sent once. The result replaces `bodies` of `messageColumns`. */
export function sharedColumns(rows: readonly NewWaiting[]): SharedColumns & { bodies?: PgArray } {
  const shared = new Map(
    rows.flatMap(({ bodyId, delivery }) => (bodyId === undefined ? [] : [[bodyId, delivery.body]])),
  )
  if (shared.size === 0) return { bodyIds: null, sharedIds: null, sharedBodies: null }
  return {
    bodies: new PgArray(
      'bytea',
      rows.map(({ bodyId, delivery }) => (bodyId === undefined ? delivery.body : NO_BODY)),
    ),
    bodyIds: rows.map(({ bodyId }) => bodyId ?? null),
    sharedIds: [...shared.keys()],
    sharedBodies: new PgArray('bytea', [...shared.values()]),
  }
}

/** null if no mark has digests: `unnest` pads the column. A mark without any gets empty ones, because `PgArray` has no nulls. */
export function digestsColumn(rows: readonly { readonly mark: InboxMark }[]): PgArray | null {
  if (rows.every(({ mark }) => mark.memberDigests === undefined)) return null
  return new PgArray(
    'bytea',
    rows.map(({ mark }) => mark.memberDigests ?? new Uint8Array(0)),
  )
}

/** A row that only waits for its turn is stored asleep if these rows have an earlier one of its key, which then wakes it. */
export function sleepColumns(rows: readonly NewWaiting[]): { sleeps: boolean[]; wakes: (string | null)[] } {
  const wakes = rows.map((): string | null => null)
  const lastOfKey = new Map<string, number>()
  const sleeps = rows.map(({ mark, delivery, reason, dueInMs }, index) => {
    if (delivery.orderingKey === undefined) return false
    // PostgreSQL stores no U+0000, so it separates the two names.
    const key = `${mark.consumer}\0${delivery.orderingKey}`
    const earlier = lastOfKey.get(key)
    lastOfKey.set(key, index)
    if (earlier === undefined || reason !== 'behind' || dueInMs > 0) return false
    wakes[earlier] = mark.id
    return true
  })
  return { sleeps, wakes }
}

export function claimColumns(claims: readonly WaitingClaim[]): { ids: string[]; owners: string[]; attempts: number[] } {
  return {
    ids: claims.map((claim) => claim.id),
    owners: claims.map((claim) => claim.owner),
    attempts: claims.map(storedAttempts),
  }
}

/** `attempts` is the fence, and `attempt` the number of the attempt. */
export function claimValues(claim: WaitingClaim): { id: string; owner: string; attempts: number; attempt: number } {
  return { id: claim.id, owner: claim.owner, attempts: storedAttempts(claim), attempt: claim.attempts }
}
