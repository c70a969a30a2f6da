/**
 * Save after outage: stores an outcome that the caller already got while the store was unavailable.
 *
 * We keep the lease as long as possible, so a repeat finds the operation in progress. If the lease expires, we take the
 * operation over again; an unchanged token shows that no other owner has begun. So the stored outcome is the one that
 * the caller got.
 *
 * @module
 */

import type { Lease } from '../../../contracts/store/job/job-store.ts'
import type { NewRecord, OperationRecord } from '../../../contracts/store/operation/operation-store.ts'
import { randomUUID } from '../../../shared/crypto.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import { backoffMs, pause } from '../../../shared/waiting.ts'
import { reportNotStored } from '../../lease/warnings.ts'
import { isFinished } from '../../operation/is-finished.ts'
import { type OwnerStore } from '../encryption/owner-engine.ts'
import { reportOutcomeLost } from './warnings.ts'

/** How long an outcome is offered to the store, milliseconds. */
const SAVE_MAX_MS = 600_000
/** Bytes of outcomes that this process holds for that, counting each as at least `ROW_BYTES`. */
const HELD_BYTES_MAX = 33_554_432
const ROW_BYTES = 2_048
const SAVE_PAUSE = { minMs: 50, maxMs: 2_000 }
/** Our own takeovers must not park the operation. */
export const CLAIMS_MAX = 32_000

/** The outcome to save, and its lease. */
export interface Unsaved {
  readonly record: NewRecord
  readonly lease: Lease
  readonly leaseMs: number
  readonly reporter: Reporter
  /** Whether the process ends its work: then the outcome is offered once more. */
  readonly stopping: () => boolean
}

let heldBytes = 0

/**
 * Offers the outcome until it is stored, another owner has the operation, or the time is over; then the operation is
 * given back as unknown. Never rejects.
 *
 * @returns The stored record, in the end; undefined when it is not stored. Returns undefined instead of a promise if
 *   this process already holds too many outcomes.
 */
export function saveLate<Tx>(
  store: Pick<OwnerStore<Tx>, 'jobs' | 'operations'>,
  unsaved: Unsaved,
): Promise<OperationRecord | undefined> | undefined {
  const { response, outcome } = unsaved.record
  const bytes = ROW_BYTES + (response?.byteLength ?? 0) + (outcome?.length ?? 0)
  if (heldBytes + bytes > HELD_BYTES_MAX) return undefined
  heldBytes += bytes
  return offer(store, unsaved).finally(() => {
    heldBytes -= bytes
  })
}

async function offer<Tx>(
  { jobs, operations }: Pick<OwnerStore<Tx>, 'jobs' | 'operations'>,
  { record, lease, leaseMs, stopping, reporter }: Unsaved,
): Promise<OperationRecord | undefined> {
  const untilMs = performance.now() + SAVE_MAX_MS
  /** A write whose answer was lost may have stored the outcome under any of these. */
  const tokens = [lease.token]
  let owned = lease
  for (let tries = 1, isLast = false; !isLast; tries++) {
    await pause(backoffMs(tries, SAVE_PAUSE))
    isLast = stopping() || performance.now() > untilMs
    try {
      const answer = await jobs.complete({ ...owned, after: lease.after }, { ...record, token: owned.token })
      if (answer === 'stored') return record
      if (answer === 'unresolved') continue
      const found = await operations.lookup(record.id)
      if (found === undefined) return undefined
      if (isFinished(found)) return tokens.includes(found.token) ? record : undefined
      // The lease is live, so a fail-over has lost a step. The outcome must not claim that step.
      const job = lease.after === undefined ? undefined : await jobs.find(record.id)
      if (job?.token === owned.token && (job.leaseLeftMs ?? 0) > 0) break
      const token = randomUUID()
      tokens.push(token)
      const again = { id: record.id, former: owned.token, token, leaseMs, claimsMax: CLAIMS_MAX, onlyStores: true }
      const taken = await jobs.takeOver(again)
      if (taken.kind === 'claimed') {
        owned = { id: record.id, token, fence: taken.fence }
        isLast = false
      } else if (taken.kind === 'unresolved') owned = (await ourTakeOver(jobs, record.id, token)) ?? owned
      else if ((await jobs.find(record.id))?.token !== owned.token) return undefined
    } catch (error) {
      reportNotStored(reporter, record.id, 'store the response that its caller already got', error)
    }
  }
  reportOutcomeLost(reporter, record.id)
  const reason = 'the caller got the response, but it could not be stored'
  await jobs
    .release({ ...owned, after: undefined }, { state: 'unknown', dueInMs: null, failed: false, reason })
    .catch((error: unknown) => reportNotStored(reporter, record.id, 'give its lease back', error))
  return undefined
}

/** The answer to our takeover was lost: our token shows whether it came through. */
async function ourTakeOver<Tx>(jobs: OwnerStore<Tx>['jobs'], id: string, token: string): Promise<Lease | undefined> {
  const job = await jobs.find(id)
  return job?.token === token ? { id, token, fence: job.fence } : undefined
}
