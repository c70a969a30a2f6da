/**
 * Steps for a relay of your own, with the rules of ours: one owner a lane, lowest seq first, and no delete without
 * owner and fence. They are not faster: our relay keeps messages in flight while it reads.
 *
 * @module
 */

import type { OutgoingMessage } from '../../contracts/broker/contract.ts'
import type { LaneLease, OutboxStore, ParkedRow, PendingRow } from '../../contracts/store/outbox/outbox-store.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { randomUUID } from '../../shared/crypto.ts'
import { booleanOption, describe, integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import { backoffMs } from '../../shared/waiting.ts'
import { encryptedError } from '../encrypted/error-text.ts'
import { decryptedMessage, refuseLocked } from '../encrypted/message.ts'
import { deleteRows, isAtMostOnce, toOutgoingOnce } from './at-most-once.ts'
import { isOfOtherServer } from './lease-tracker.ts'
import { toOutgoing } from './sender.ts'

const BYTES_MAX = 33_554_432
const RETURN_MAX = 2_000

/** Messages to publish, in this order, before those of a later batch. */
export interface ClaimedBatch {
  readonly leaseToken: string
  readonly messages: readonly OutgoingMessage[]
}

/**
 * The steps of one relay. They remember in this process which messages are being published.
 *
 * @remarks
 * Publish the messages in the order of their batch, and publish none after the lease has ended. With `strictOrder`, a
 * batch has one message for each ordering key, so claim again at once after a batch that was not empty. Listeners miss
 * the messages that these steps publish.
 */
export interface RelaySteps {
  /**
   * Claims a lane for `leaseMs` and returns its next messages. Those with `delivery: 'at-most-once'` are deleted by this
   * call, and never returned again.
   *
   * @param options.limit - Largest number of messages. 1 to 10_000.
   * @param options.leaseMs - Milliseconds until another relay may take the lane. 500 to 600_000.
   * @param options.lane - Default 0.
   * @param options.strictOrder - Return a message only after the previous one of its key is marked as published, so that
   *   a refused message cannot be overtaken. Default true.
   * @returns undefined if another relay has the lane.
   * @throws {TypeError} An option is out of range.
   * @throws {OnceError} SECRET_MISSING if a message is encrypted with a key that these steps lack. The lane is released.
   */
  claimBatch(options: {
    readonly limit: number
    readonly leaseMs: number
    readonly lane?: number | undefined
    readonly strictOrder?: boolean | undefined
  }): Promise<ClaimedBatch | undefined>
  /**
   * Call this after the broker confirmed the messages. `fenced`: another relay has the lane and nothing was changed;
   * claim again.
   */
  markPublished(ids: string | readonly string[], leaseToken: string): Promise<'settled' | 'fenced'>
  /**
   * Call this if the broker refused a message or no queue takes it. The message waits for its next attempt, and later
   * messages with its key wait for it. After a lost connection call nothing: claim again when the lease has ended,
   * or with new steps.
   */
  releaseForRetry(id: string, leaseToken: string, error: string): Promise<'released' | 'fenced'>
}

interface Claimed {
  readonly lease: LaneLease
  readonly leaseMs: number
  readonly token: string
  readonly rows: Map<string, PendingRow | ParkedRow>
  readonly stopped: Map<string, number>
  /** Ids of the last batch that are sent at most once. */
  deleted?: ReadonlySet<string>
}

export function makeSteps(store: OutboxStore, ring: KeyRing | undefined, stopsKey: boolean): RelaySteps {
  const owner = randomUUID()
  const lanes = new Map<number, Claimed>()

  const lose = async ({ lease }: Claimed): Promise<'fenced'> => {
    lanes.delete(lease.lane)
    // A lease that has ended with its server would block the next claim until its time is over.
    if (lease.server !== undefined) await store.release(lease).catch(() => {})
    return 'fenced'
  }
  const heldBy = (token: string): Claimed | undefined => [...lanes.values()].find((one) => one.token === token)

  async function hold(lane: number, leaseMs: number): Promise<Claimed | undefined> {
    const known = lanes.get(lane)
    if (known !== undefined) {
      if ((await store.renew(known.lease, leaseMs, false)).kind === 'done') return known
      await lose(known)
    }
    const result = await store.acquire(lane, owner, leaseMs)
    if (result.kind !== 'acquired') return undefined
    const claimed = { lease: result.lease, leaseMs, token: randomUUID(), rows: new Map(), stopped: new Map() }
    lanes.set(lane, claimed)
    return claimed
  }

  async function decrypted(claimed: Claimed, batch: readonly PendingRow[]): Promise<readonly PendingRow[]> {
    const rows = ring === undefined ? batch : batch.map((row) => decryptedMessage(row, ring))
    try {
      refuseLocked(rows)
      return rows
    } catch (error) {
      lanes.delete(claimed.lease.lane)
      await store.release(claimed.lease)
      throw error
    }
  }

  const steps: RelaySteps = {
    async claimBatch(options) {
      const { limit, leaseMs, lane, strictOrder } = checkedClaim(options)
      const claimed = await hold(lane, leaseMs)
      if (claimed === undefined) return undefined
      const { lease, rows, stopped, token } = claimed
      const { kind, keys } = await store.stoppedKeys(lease, leaseMs)
      if (kind === 'lost') {
        await lose(claimed)
        return undefined
      }
      stopped.clear()
      for (const { orderingKey, seq } of keys) stopped.set(orderingKey, seq)
      const held = [...rows.values()].map((row) => row.seq)
      const due = await store.due(lane, held, limit, BYTES_MAX)
      const read = await store.read(lane, held, limit, BYTES_MAX)
      const fresh = read.rows
      const isBehind = ({ orderingKey, seq }: PendingRow) =>
        orderingKey !== null && seq > (stopped.get(orderingKey) ?? seq)
      const behind = fresh.filter(isBehind).map((row) => row.seq)
      // This also makes the rows durable: none may be published before it is on disk.
      const hasMoved = isOfOtherServer(due, lease) || isOfOtherServer(read, lease)
      if (hasMoved || (await store.parkBehind(lease, leaseMs, behind)) === 'lost') {
        await lose(claimed)
        return undefined
      }
      // An unread row may be an earlier one of a due row's key: followers return to the outbox in portions (I8).
      const readUpTo = fresh.at(-1)?.seq ?? Number.POSITIVE_INFINITY
      const ready = [...due.rows.filter((one) => one.seq < readUpTo), ...fresh.filter((one) => !isBehind(one))]
      ready.sort((one, other) => one.seq - other.seq)
      const batch = await decrypted(
        claimed,
        (strictOrder ? oneForEachKey(ready, rows.values()) : ready).slice(0, limit),
      )
      const deleted = batch.filter(isAtMostOnce)
      if (deleted.length > 0 && (await deleteRows({ store, leaseMs, history: false }, lease, deleted)) === 'lost') {
        await lose(claimed)
        return undefined
      }
      claimed.deleted = new Set(deleted.map((row) => row.id))
      const messages: OutgoingMessage[] = []
      for (const row of batch) {
        if (isBehind(row) && !isAtMostOnce(row)) continue
        const message = isAtMostOnce(row) ? toOutgoingOnce(row) : toOutgoing(row)
        if (typeof message === 'string') {
          await store.quarantine(lease, leaseMs, [{ seq: row.seq, reason: 'undecodable', error: message, stopsKey }])
          if (stopsKey && row.orderingKey !== null && !isBehind(row)) stopped.set(row.orderingKey, row.seq)
          continue
        }
        if (!isAtMostOnce(row)) rows.set(row.id, row)
        messages.push(message)
      }
      return { leaseToken: token, messages }
    },

    async markPublished(ids, leaseToken) {
      if (typeof ids !== 'string' && !Array.isArray(ids)) {
        throw new TypeError(`markPublished takes an id or a list of ids, got ${describe(ids)}`)
      }
      const claimed = heldBy(leaseToken)
      if (claimed === undefined) return 'fenced'
      const { lease, leaseMs, rows } = claimed
      const done = (typeof ids === 'string' ? [ids] : ids).flatMap((id) => rows.get(id) ?? [])
      const parked = done.filter((row) => 'attempts' in row).map((row) => row.seq)
      const plain = done.filter((row) => !('attempts' in row)).map((row) => row.seq)
      const options = { history: false, progress: true }
      if ((await store.settle(lease, leaseMs, plain, options)) === 'lost') return await lose(claimed)
      if (parked.length > 0) {
        const result = await store.settleParked(lease, leaseMs, parked, { ...options, limit: RETURN_MAX })
        if (result.kind === 'lost') return await lose(claimed)
      }
      for (const row of done) rows.delete(row.id)
      return 'settled'
    },

    async releaseForRetry(id, leaseToken, error) {
      if (typeof error !== 'string')
        throw new TypeError(`releaseForRetry takes the reason as text, got ${describe(error)}`)
      const claimed = heldBy(leaseToken)
      if (claimed?.deleted?.has(id) === true) return 'released'
      const row = claimed?.rows.get(id)
      if (claimed === undefined || row === undefined) return 'fenced'
      const delayMs = backoffMs('attempts' in row ? row.attempts + 1 : 1)
      const text = ring === undefined ? error.slice(0, 500) : encryptedError(error.slice(0, 500), ring)
      const parking = { seq: row.seq, reason: 'refused' as const, error: text, delayMs, counts: true }
      if ((await store.park(claimed.lease, claimed.leaseMs, [parking])) === 'lost') return await lose(claimed)
      claimed.rows.delete(id)
      return 'released'
    },
  }

  // Two claims at the same time would read the same rows, and both return those that are sent at most once. A claim that
  // overlaps the move of a parked row would return later rows of its key first.
  let last: Promise<unknown> = Promise.resolve()
  const inTurn = <Result>(step: () => Promise<Result>): Promise<Result> => {
    const result = last.then(step)
    last = result.catch(() => {})
    return result
  }
  return {
    claimBatch: (options) => inTurn(() => steps.claimBatch(options)),
    markPublished: (ids, leaseToken) => inTurn(() => steps.markPublished(ids, leaseToken)),
    releaseForRetry: (id, leaseToken, error) => inTurn(() => steps.releaseForRetry(id, leaseToken, error)),
  }
}

/** The first row of each key that has no unanswered message, and all rows without a key. */
function oneForEachKey(rows: readonly PendingRow[], unanswered: Iterable<PendingRow>): PendingRow[] {
  const busy = new Set(Array.from(unanswered, (row) => row.orderingKey))
  return rows.filter(({ orderingKey }) => {
    const isFirst = orderingKey === null || !busy.has(orderingKey)
    busy.add(orderingKey)
    return isFirst
  })
}

/** `leaseMs` is required, because without it another relay could take the lane at once. */
function checkedClaim(options: Parameters<RelaySteps['claimBatch']>[0]): {
  limit: number
  leaseMs: number
  lane: number
  strictOrder: boolean
} {
  refuseUnknownOptions('claimBatch', options, ['limit', 'leaseMs', 'lane', 'strictOrder'])
  const required = (name: 'limit' | 'leaseMs', bounds: { readonly min: number; readonly max: number }): number => {
    const value = options[name]
    if (value === undefined) throw new TypeError(`claimBatch needs ${name}`)
    return integerOption(`claimBatch ${name}`, value, { ...bounds, default: bounds.min })
  }
  return {
    limit: required('limit', { min: 1, max: 10_000 }),
    leaseMs: required('leaseMs', { min: 500, max: 600_000 }),
    lane: integerOption('claimBatch lane', options.lane, { min: 0, max: 255, default: 0 }),
    strictOrder: booleanOption('claimBatch strictOrder', options.strictOrder, true),
  }
}
