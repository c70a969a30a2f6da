/**
 * Document access: reads and changes the relay's documents.
 *
 * Each batch of an owner replaces `lane.NUMBER` by its etag, which is the fence. Each batch that depends on parked or
 * quarantined messages replaces `aside.NUMBER` too. So operators never race with the lease, and a process keeps its list
 * of these messages for as long as that etag stays.
 *
 * @module
 */

import type { PendingRow } from '../../../../contracts/store/outbox/outbox-store.ts'
import type { InternalPartition } from '../connection/internal-partitions.ts'
import { set, type Write } from '../connection/partition.ts'
import { readable } from '../documents.ts'
import { WRITES_MAX } from '../limits.ts'
import { type Entry, type Lease, type MessageDocument, messageId, rowOf } from './documents.ts'

export interface ReadLease {
  readonly lease: Lease
  readonly etag: string | undefined
}

/** The parked and quarantined messages of a lane, lowest seq first. */
export interface ParkedList {
  readonly lane: number
  readonly entries: readonly Entry[]
  readonly etag: string | undefined
}

/** The new place of a message. `audit` commits with it. */
export interface Move {
  readonly entry: Entry
  readonly isDeleted?: boolean | undefined
  readonly audit?: Write | undefined
}

interface LaneDocument {
  readonly format: number
  readonly _etag: string
  readonly lease: Lease
}

type Values = Readonly<Record<string, unknown>>

export class Table {
  readonly #own: InternalPartition
  readonly #parkedLists = new Map<number, ParkedList>()

  constructor(own: InternalPartition) {
    this.#own = own
  }

  async lease(lane: number): Promise<ReadLease> {
    const stored = readable(await this.#own.read<LaneDocument>(`lane.${lane}`))
    const free = { lane, owner: null, fence: 0, untilMs: 0, deaths: 0, alone: null, wanted: null }
    return { lease: stored?.lease ?? free, etag: stored?._etag }
  }

  async leases(): Promise<readonly ReadLease[]> {
    const stored = await this.#own.query<LaneDocument>("select * from c where c.kind = 'lane'")
    return stored.map(readable).map(({ lease, _etag }) => ({ lease, etag: _etag }))
  }

  async parkedList(lane: number): Promise<ParkedList> {
    const etag = (await this.#own.read<{ _etag: string }>(`aside.${lane}`))?._etag
    const known = this.#parkedLists.get(lane)
    if (known !== undefined && known.etag === etag) return known
    const where = "c.entry.lane = @lane and c.entry.state in ('parked', 'quarantined')"
    const parked = { lane, etag, entries: etag === undefined ? [] : await this.entries(where, { lane }) }
    this.#parkedLists.set(lane, parked)
    return parked
  }

  /** Without payloads. With `values.limit`, at most so many. */
  async entries(where: string, values: Values, order: 'seq' | 'sinceMs' | 'createdAtMs' = 'seq'): Promise<Entry[]> {
    const top = 'limit' in values ? 'top @limit ' : ''
    // sql-built: callers pass fixed texts, and all values are parameters.
    const query = `select ${top}c.format, c.entry from c where ${where} order by c.entry.${order}`
    return (await this.#own.query<MessageDocument>(query, values)).map((one) => readable(one).entry)
  }

  async pending(lane: number, seqs: readonly number[]): Promise<Entry[]> {
    if (seqs.length === 0) return []
    const where = "c.entry.lane = @lane and c.entry.state = 'pending' and array_contains(@seqs, c.entry.seq)"
    return await this.entries(where, { lane, seqs })
  }

  /** Lowest seq first, up to `values.limit` rows and `bytesMax`, but at least one. */
  async rows(where: string, values: Values, bytesMax: number): Promise<{ rows: PendingRow[]; isCut: boolean }> {
    const rows: PendingRow[] = []
    let bytes = 0
    const query = `select top @limit * from c where ${where} order by c.entry.seq`
    for await (const page of this.#own.pages<MessageDocument>(query, values)) {
      for (const document of page) {
        bytes += Buffer.byteLength(readable(document).content.payload)
        if (bytes > bytesMax && rows.length > 0) return { rows, isCut: true }
        rows.push(rowOf(document))
      }
    }
    return { rows, isCut: false }
  }

  /**
   * Makes the moves in their order, in as many batches as they need.
   *
   * @returns How many were made if a batch lost a race, otherwise `all`.
   */
  async write(moves: readonly Move[], owned: ReadLease | undefined, read?: ParkedList): Promise<number | 'all'> {
    const size = Math.floor((WRITES_MAX - 2) / (moves.some(({ audit }) => audit !== undefined) ? 2 : 1))
    let laneEtag = owned?.etag
    let parked = moves.length > 0 || owned === undefined ? read : undefined
    for (let at = 0; at === 0 || at < moves.length; at += size) {
      const some = moves.slice(at, at + size)
      const conditions = [
        ...(parked ? [this.#own.put(`aside.${parked.lane}`, 'aside', {}, parked.etag)] : []),
        ...(owned ? [this.#own.put(`lane.${owned.lease.lane}`, 'lane', { lease: owned.lease }, laneEtag)] : []),
      ]
      const etags = await this.#own.swap([...conditions, ...some.flatMap(writesOf)])
      if (typeof etags === 'number') {
        if (parked) this.#parkedLists.delete(parked.lane)
        return at
      }
      laneEtag = etags[conditions.length - 1]
      if (parked === undefined) continue
      parked = { lane: parked.lane, etag: etags[0], entries: after(parked.entries, some) }
      this.#parkedLists.set(parked.lane, parked)
    }
    return 'all'
  }
}

function writesOf({ entry, isDeleted, audit }: Move): Write[] {
  const id = messageId(entry.seq)
  const write: Write = isDeleted ? { operationType: 'Delete', id } : set(id, '', { entry })
  return audit === undefined ? [write] : [write, audit]
}

function after(entries: readonly Entry[], moves: readonly Move[]): Entry[] {
  const last = new Map(moves.map((move) => [move.entry.seq, move]))
  const staying = [...last.values()].filter(
    ({ entry, isDeleted }) => !isDeleted && (entry.state === 'parked' || entry.state === 'quarantined'),
  )
  return [...entries.filter(({ seq }) => !last.has(seq)), ...staying.map(({ entry }) => entry)].sort(
    (one, other) => one.seq - other.seq,
  )
}
