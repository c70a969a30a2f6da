/**
 * Renewals: one command for many leases. A job that an open transaction holds must not keep the others from their renewal.
 *
 * @module
 */

import type { Lease, RenewAnswer } from '../../../../contracts/store/job.ts'
import type { MongoDatabase } from '../connection/database.ts'
import { msUntil } from '../connection/expressions.ts'
import { JOBS } from './documents.ts'
import { leasedFor, ownedBy } from './fields.ts'
import { lockedAmong } from './locks.ts'
import { LOCK_WAIT_MS, unlessExpired, WAIT_GROWTH } from './records.ts'

type Renewal = { readonly lease: Lease; readonly leaseMs: number }

const PER_COMMAND = 100
/** A command waits for a lock at most this part of its shortest lease. */
const WAIT_SHARE = 10
const DOING = 'renewing leases'

export async function renew(database: MongoDatabase, renewals: readonly Renewal[]): Promise<readonly RenewAnswer[]> {
  const groups: Renewal[][] = []
  for (let at = 0; at < renewals.length; at += PER_COMMAND) groups.push(renewals.slice(at, at + PER_COMMAND))
  const answers = await Promise.all(groups.map((group) => renewGroup(database, group)))
  return answers.flat()
}

async function renewGroup(database: MongoDatabase, group: readonly Renewal[]): Promise<readonly RenewAnswer[]> {
  let maxTimeMS = Math.ceil(Math.min(LOCK_WAIT_MS, ...group.map(({ leaseMs }) => leaseMs / WAIT_SHARE)))
  let sent = group
  while (sent.length > 0) {
    const writes = sent.map(({ lease, leaseMs }) => ({
      updateOne: { filter: { _id: lease.id, ...ownedBy(lease) }, update: [{ $set: leasedFor(leaseMs) }] },
    }))
    const options = { ordered: false, maxTimeMS }
    const updated = await database
      .run(DOING, () => database.collection(JOBS).bulkWrite(writes, options))
      .catch(unlessExpired)
    if (updated !== undefined) {
      const answers =
        updated.matchedCount === sent.length ? sent.map(() => 'renewed' as const) : await told(database, sent)
      return group.map((renewal) => answers[sent.indexOf(renewal)] ?? 'locked')
    }
    if (maxTimeMS >= database.answerTimeoutMs) break
    const locked = await lockedAmong(database, [...new Set(sent.map(({ lease }) => lease.id))])
    sent = sent.filter(({ lease }) => !locked.includes(lease.id))
    maxTimeMS *= WAIT_GROWTH
  }
  return group.map(() => 'locked')
}

/** The command only counts its writes, so a read finds the lost leases. */
async function told(database: MongoDatabase, sent: readonly Renewal[]): Promise<readonly RenewAnswer[]> {
  const filter = { _id: { $in: sent.map(({ lease }) => lease.id) }, state: 'processing' }
  const projection = { token: 1, fence: '$job.fence', leftMs: msUntil('$job.leaseUntil') }
  const found = await database.run(DOING, () =>
    database
      .collection(JOBS)
      .find<{ _id: string; token: string; fence: number; leftMs: number | null }>(filter, { projection })
      .toArray(),
  )
  return sent.map(({ lease, leaseMs }) => {
    const own = found.find(
      ({ _id, token, fence }) => _id === lease.id && token === lease.token && fence === Number(lease.fence),
    )
    const leftMs = own?.leftMs ?? 0
    if (leftMs <= 0) return 'lost'
    // The clock of another mongos may have found the lease over.
    return leftMs > leaseMs / 2 ? 'renewed' : 'locked'
  })
}
