/**
 * How each act on a message is undone in memory, and which later events prevent that. Each function is called by its act.
 *
 * @module
 */

import type { NewQuarantine } from '../../../src/contracts/store/inbox/inbox-store.ts'
import type { PendingRow } from '../../../src/contracts/store/outbox/outbox-store.ts'
import { sameBytes } from '../../../src/shared/bytes-equal.ts'
import type { MemoryLanes } from './lanes.ts'
import { bySeq } from './rows.ts'
import { type Undoing } from './undo-log.ts'

type Stopping = PendingRow & { readonly stopsKey: boolean }

export interface OutboxTables {
  readonly pending: Map<number, PendingRow>
  readonly parked: Map<number, PendingRow & { readonly nextAtMs: number | null }>
  readonly quarantine: Map<number, Stopping>
}

export function outboxRedriven(tables: OutboxTables, lanes: MemoryLanes, row: Stopping): Undoing {
  const isIdle = staysIdle(lanes, row)
  const restore = () => {
    tables.pending.delete(row.seq)
    tables.parked.delete(row.seq)
    tables.quarantine.set(row.seq, row)
  }
  return () => (isIdle() ? restore : 'relayed')
}

export function outboxDiscarded({ parked, quarantine }: OutboxTables, lanes: MemoryLanes, row: Stopping): Undoing {
  const follower = bySeq(parked).find((one) => row.stopsKey && isSameKey(one, row) && one.seq > row.seq)
  const restore = () => void quarantine.set(row.seq, row)
  if (!row.stopsKey || row.orderingKey === null) return () => restore
  const isFirst = follower === undefined ? staysIdle(lanes, row) : () => parked.get(follower.seq)?.nextAtMs === null
  return () => (isFirst() ? restore : 'overtaken')
}

/** Returns a check that no relay has owned the row's lane since this call. */
function staysIdle(lanes: MemoryLanes, row: PendingRow): () => boolean {
  const lane = lanes.of(row.lane)
  const idleFence = lanes.live().includes(lane) ? undefined : lane.fence
  return () => lane.fence === idleFence
}

export function isSameKey(one: PendingRow, other: PendingRow): boolean {
  return one.orderingKey !== null && one.lane === other.lane && one.orderingKey === other.orderingKey
}

type Quarantined = Readonly<{ id: number; mark: NewQuarantine['mark']; delivery: NewQuarantine['delivery'] }>

type Waiting = Readonly<{ reason: string; attempts: number; owner: string | undefined }>

export interface InboxTables {
  readonly marks: Map<string, unknown>
  readonly waiting: Map<string, Waiting>
  readonly entries: Map<number, Quarantined>
}

/** @param stopping - The row by which the message stopped its key. */
export function inboxRedriven(
  { marks, waiting, entries }: InboxTables,
  entry: Quarantined,
  stopping?: Waiting,
): Undoing {
  const { id } = entry.mark
  const [mark, row] = [marks.get(id), waiting.get(id)]
  return () => {
    const isUntouched = row?.reason === 'redriven' && row.attempts === 0 && row.owner === undefined
    if (!isUntouched || waiting.get(id) !== row || marks.get(id) !== mark) return 'consumed'
    return () => {
      if (stopping === undefined) waiting.delete(id)
      else waiting.set(id, stopping)
      entries.set(entry.id, entry)
    }
  }
}

export function inboxDiscarded({ marks, waiting, entries }: InboxTables, entry: Quarantined): Undoing {
  const { id, fingerprint, messageId } = entry.mark
  const [mark, row] = [marks.get(id), waiting.get(id)]
  const isCopy = (other: Quarantined) => other.mark.id === id && sameBytes(other.mark.fingerprint, fingerprint)
  return () => {
    if (marks.get(id) !== mark) return marks.has(id) ? 'consumed' : 'forgotten'
    if (waiting.has(id) && waiting.get(id) !== row) return 'consumed'
    if (messageId !== undefined && [...entries.values()].some(isCopy)) return 'consumed'
    return () => void entries.set(entry.id, entry)
  }
}
