/**
 * Renewals: one command for many leases. A job that an open transaction holds must not keep the others from their renewal.
 *
 * @module
 */

import type { Lease, RenewAnswer } from '../../../../contracts/store/job/job-store.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { msUntil } from '../connection/expressions.ts'
import { unlessExpired, WAIT_GROWTH } from './document-access.ts'
import { JOBS } from './documents.ts'
import { leasedFor, ownedBy } from './update-expressions.ts'
import { lockedAmong } from './write-lock-probe.ts'

type Renewal = { readonly lease: Lease; readonly leaseMs: number }

const PER_COMMAND = 100
/** A command waits for a lock at most this part of its shortest lease. */
const WAIT_SHARE = 10
const WAIT_MAX_MS = 1_000
const ROUNDING_MS = 2
const DOING = 'renewing leases'

export async function renew(database: MongoDatabase, renewals: readonly Renewal[]): Promise<readonly RenewAnswer[]> {
  const groups: Renewal[][] = []
  for (let at = 0; at < renewals.length; at += PER_COMMAND) groups.push(renewals.slice(at, at + PER_COMMAND))
  const answers = await Promise.all(groups.map((group) => renewGroup(database, group)))
  return answers.flat()
}

async function renewGroup(database: MongoDatabase, group: readonly Renewal[]): Promise<readonly RenewAnswer[]> {
  const startedMs = performance.now()
  const answers = new Map<Renewal, RenewAnswer>()
  let maxTimeMS = Math.ceil(Math.min(WAIT_MAX_MS, ...group.map(({ leaseMs }) => leaseMs / WAIT_SHARE)))
  for (let open = group; open.length > 0; maxTimeMS *= WAIT_GROWTH) {
    const writes = open.map(({ lease, leaseMs }) => ({
      updateOne: { filter: { _id: lease.id, ...ownedBy(lease) }, update: [{ $set: leasedFor(leaseMs) }] },
    }))
    const options = { ordered: false, maxTimeMS }
    const updated = await database
      .run(DOING, () => database.collection(JOBS).bulkWrite(writes, options))
      .catch(unlessExpired)
    // The command only counts its writes, so a read finds out which they were.
    const leftMsOf = updated?.matchedCount === open.length ? undefined : await readLeases(database, open)
    const passedMs = performance.now() - startedMs + ROUNDING_MS
    for (const renewal of open) {
      const leftMs = leftMsOf?.(renewal.lease) ?? renewal.leaseMs
      if (leftMs <= 0) answers.set(renewal, 'lost')
      else if (leftMs >= renewal.leaseMs - passedMs) answers.set(renewal, 'renewed')
    }
    if (updated !== undefined || maxTimeMS >= database.answerTimeoutMs) break
    open = open.filter((renewal) => !answers.has(renewal))
    const locked = await lockedAmong(database, [...new Set(open.map(({ lease }) => lease.id))])
    open = open.filter(({ lease }) => !locked.includes(lease.id))
  }
  return group.map((renewal) => answers.get(renewal) ?? 'locked')
}

/** Returns the milliseconds that a lease has left; 0 if it is another owner's. */
async function readLeases(database: MongoDatabase, renewals: readonly Renewal[]): Promise<(lease: Lease) => number> {
  const filter = { _id: { $in: renewals.map(({ lease }) => lease.id) }, state: 'processing' }
  const projection = { token: 1, fence: '$job.fence', leftMs: msUntil('$job.leaseUntil') }
  const found = await database.run(DOING, () =>
    database
      .collection(JOBS)
      .find<{ _id: string; token: string; fence: number; leftMs: number | null }>(filter, { projection })
      .toArray(),
  )
  return ({ id, token, fence }) =>
    found.find((one) => one._id === id && one.token === token && one.fence === Number(fence))?.leftMs ?? 0
}
