/**
 * Waiting rows on single documents: how they arrive, change and leave.
 *
 * A row leaves in steps. The first marks it as `leaving`, which is the decision and the fence. Then it is copied to the
 * quarantine, the next row of its key is unblocked, and it is removed. Each later step may be repeated, so after a crash
 * a poll finishes the move when the lease is over. A row that stops its key stays after the copy, on the shelf `quarantined`.
 *
 * @module
 */

import type { QuarantineCause, WaitingClaim } from '../../../contracts/store/inbox/inbox-store.ts'
import { summaryIn } from '../../../domain/stored/failure-text.ts'
import { storedAttempts } from '../kit/claimed-attempts.ts'
import { contended, type HeldMessages, TURNS_MAX } from './chunked-message-storage.ts'
import type { HoldingDocuments, Read } from './compare-and-set-interface.ts'
import type { Content, WaitingDocument } from './documents.ts'
import type { QuarantineEntries } from './quarantine.ts'
import { keyOf, shelfOf, toDelivery, toMark, toMessage, withEvent } from './rows.ts'

export type Row = Read<WaitingDocument>
export type NewRow = Omit<WaitingDocument, 'seq' | 'key' | 'shelf' | 'leaving'> & Content
export type Added = 'waiting' | 'stored' | 'mismatch'

export interface Why extends QuarantineCause {
  readonly attempts: number
}

export class WaitingRows {
  readonly #documents: HoldingDocuments
  readonly #messages: HeldMessages
  readonly #entries: QuarantineEntries

  constructor(documents: HoldingDocuments, messages: HeldMessages, entries: QuarantineEntries) {
    this.#documents = documents
    this.#messages = messages
    this.#entries = entries
  }

  /** Stores rows in their order. A failure may leave the first ones stored; the caller repeats the call, and gets `stored`. */
  async add(rows: readonly NewRow[], bodyIds: readonly (string | undefined)[] = []): Promise<Added[]> {
    const keys = rows.map(({ consumer, orderingKey }) => (orderingKey === null ? null : keyOf(consumer, orderingKey)))
    const lastSeqs = new Map([...(await this.ends(keys, 'last'))].map(([key, row]) => [key, row.seq]))
    const documents = rows.map((row, index): WaitingDocument & Content => {
      const key = keys[index] ?? null
      // The last row of the key is the lower bound, so order does not rest on clocks.
      const before = key === null ? undefined : lastSeqs.get(key)
      const seq = this.#messages.stamp(row.receivedAtMs, before)
      if (key !== null) lastSeqs.set(key, seq)
      return {
        ...row,
        seq,
        key,
        leaving: null,
        shelf: before !== undefined && row.owner === null && row.reason !== 'quarantined' ? 'blocked' : shelfOf(row),
      }
    })
    // A repeat is rare, so its missing rows get copies.
    const isCreated = await this.#messages.createSharing(documents, bodyIds)
    const results: Added[] = isCreated ? rows.map(() => 'waiting') : []
    for (let turn = 0; results.length < documents.length;) {
      const created = await this.#messages.create('waiting', documents.slice(results.length))
      for (let count = 0; count < created; count += 1) results.push('waiting')
      const next = documents[results.length]
      const verdict = next && (await this.#verdictOnExisting(next))
      if (verdict !== undefined) results.push(verdict)
      turn = created > 0 || verdict !== undefined ? 0 : turn + 1
      if (turn >= TURNS_MAX) throw contended()
    }
    // The earlier rows may have left before ours arrived. A row that exists may be from a call that died here.
    const doubtful = keys.filter((_, index) => documents[index]?.shelf === 'blocked' || results[index] !== 'waiting')
    for (const first of (await this.ends(doubtful, 'first')).values())
      if (first.shelf === 'blocked') await this.unblock(first)
    return results
  }

  /** The row with this id, unless it is leaving. */
  async staying(id: string): Promise<Row | undefined> {
    const row = await this.#documents.get('waiting', id)
    if (row === undefined || row.leaving === null) return row
    await this.finish(row)
    return row.leaving.stopsKey === true ? await this.staying(id) : undefined
  }

  /** By key. */
  async ends(keys: readonly (string | null)[], end: 'first' | 'last'): Promise<ReadonlyMap<string | null, Row>> {
    const distinct = [...new Set(keys)].filter((key) => key !== null)
    const rows = distinct.length === 0 ? [] : await this.#documents.endsOf(distinct, end)
    return new Map(rows.map((row) => [row.key, row]))
  }

  /** Sets members of a row that `isMeant` accepts. False if there is no such row. */
  async change(
    id: string,
    isMeant: (row: Row) => boolean,
    members: (row: Row) => Partial<WaitingDocument>,
  ): Promise<boolean> {
    for (let turn = 0; turn < TURNS_MAX; turn += 1) {
      const row = await this.#documents.get('waiting', id)
      if (row === undefined || !isMeant(row)) return false
      if (await this.#documents.patch('waiting', id, row.version, members(row))) return true
    }
    throw contended()
  }

  /** Always a write, so that a poll which is about to block the row loses its race. */
  async unblock(row: Row): Promise<void> {
    if (await this.#documents.patch('waiting', row.id, row.version, { shelf: shelfOf(row) })) return
    await this.change(
      row.id,
      ({ leaving }) => leaving === null,
      (now) => ({ shelf: shelfOf(now) }),
    )
  }

  /** The row stays blocked until the next one of its key is free, so that a later call ends the move after a crash. */
  async setAside({ id, consumer, orderingKey }: Row, isAside: boolean): Promise<void> {
    if (orderingKey === null) return
    const key = keyOf(consumer, orderingKey)
    const isMeant = (row: Row) => shelfOf(row) === 'no-handler'
    if (isAside && (await this.change(id, isMeant, () => ({ key: null, shelf: 'blocked' }))))
      await this.#unblockFirst(key)
    await this.change(id, isMeant, () => ({ key: isAside ? null : key, shelf: 'no-handler' }))
  }

  /** Removes a row that `isMeant` accepts, with `why` into the quarantine. False if there is no such row. */
  async leave(id: string, isMeant: (row: Row) => boolean, why?: Why): Promise<boolean> {
    let isDecided = false
    for (let turn = 0; turn < TURNS_MAX; turn += 1) {
      const row = await this.#documents.get('waiting', id)
      if (row === undefined || !(isDecided || isMeant(row))) return isDecided
      if (row.leaving !== null) {
        await this.finish(row)
        return true
      }
      // Another process has finished the move, and the message has arrived again.
      if (isDecided) return true
      if (row.key === null && why === undefined && !row.pieces?.isShared) {
        if (await this.#messages.remove('waiting', row)) return true
      } else {
        isDecided = await this.#documents.patch('waiting', id, row.version, await this.#leaving(row, why))
      }
    }
    throw contended()
  }

  /** The steps after the decision that a row leaves. */
  async finish(row: Row): Promise<void> {
    const { key = null, reason = null, stopsKey = false } = row.leaving ?? {}
    // A row that has lost its shared body was copied before that.
    const whole = reason === null ? undefined : await this.#messages.read('waiting', row.id)
    if (reason !== null && whole !== undefined) {
      if (whole.version !== row.version) return
      const { id, messageId, attempts, lastError, history, receivedAtMs } = whole
      const state = { reason, attempts, lastError, history, quarantinedAtMs: await this.#documents.nowMs() }
      const message = toMessage(toMark(id, messageId, whole), toDelivery(whole))
      // A twin may be the entry that this row was redriven from. Without its act, that redrive does not remove it.
      await this.#entries.add({ ...message, ...state, markId: id, messageId, receivedAtMs }, { ...state, act: null })
    }
    if (stopsKey && whole !== undefined) {
      const stopping = { leaving: null, owner: null, reason: 'quarantined', shelf: 'quarantined' } as const
      await this.#documents.patch('waiting', row.id, row.version, stopping)
      return
    }
    await this.#unblockFirst(key)
    await this.#messages.remove('waiting', row)
  }

  async #unblockFirst(key: string | null): Promise<void> {
    const next = (await this.ends([key], 'first')).get(key)
    if (next !== undefined) await this.unblock(next)
  }

  async #leaving(row: Row, why: Why | undefined): Promise<Partial<WaitingDocument>> {
    const stopsKey = why?.stopsKey === true && row.key !== null
    const leaving = { key: row.key, reason: why?.reason ?? null, ...(stopsKey && { stopsKey }) }
    const members = { leaving, key: stopsKey ? row.key : null, shelf: 'claimed', reason: 'claimed' } as const
    if (why === undefined) return members
    const error = why.error === undefined ? null : summaryIn(why.error)
    const event = { attempt: why.attempts, event: 'quarantined', reason: why.reason, error }
    const history = withEvent(row.history, await this.#documents.nowMs(), event)
    return { ...members, history, attempts: why.attempts, lastError: why.error ?? row.lastError }
  }

  /** Undefined: the row that was in the way has left or changed. */
  async #verdictOnExisting({ id, fingerprint, reason, receivedAtMs }: WaitingDocument): Promise<Added | undefined> {
    const row = await this.staying(id)
    if (row === undefined) return undefined
    if (row.fingerprint !== fingerprint) return 'mismatch'
    // The copy of a quarantined message gets new attempts in that message's place.
    const isCopy = row.reason === 'quarantined' && reason !== 'quarantined'
    const due = { reason: 'behind', shelf: 'ready', attempts: 0, dueAtMs: receivedAtMs } as const
    // The message is acknowledged after this answer, so it must rest on a durable write and not on a read.
    return (await this.#documents.patch('waiting', id, row.version, isCopy ? due : { fingerprint }))
      ? 'stored'
      : undefined
  }
}

/** Accepts the row of a claim that was not taken over, even if that row is leaving. */
export function isOf(claim: WaitingClaim): (row: Row) => boolean {
  return (row) => row.owner === claim.owner && row.attempts === storedAttempts(claim)
}
