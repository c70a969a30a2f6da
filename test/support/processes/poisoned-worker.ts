/**
 * Three workers that book their jobs until none is due. The job `poison` kills the process. Prints `prefetched` if it prefetches that
 * job, and a dot for each start of a sound one.
 */
import { writeSync } from 'node:fs'
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOp } from '../../../src/index.ts'
import { pause } from '../../../src/shared/waiting.ts'

const [, , connectionString, claimsMax] = process.argv
const pool = new pg.Pool({ connectionString, pipeline: true })
const store = postgres(pool)
const claimDue = store.jobs.claimDue.bind(store.jobs)
store.jobs.claimDue = async (...given) => {
  const due = await claimDue(...given)
  if (due.prefetched?.some(({ payload }) => payload?.includes('poison')) === true) writeSync(1, 'prefetched')
  return due
}
const once = createOnce({ store, quiet: true })
async function handler(op: LiveOp<pg.PoolClient>, takesMs: number): Promise<void> {
  if (op.key.startsWith('sound')) writeSync(1, '.')
  if (takesMs > 0) await pause(takesMs)
  if (op.key === 'poison') process.kill(process.pid, 'SIGKILL')
  if (op.key.startsWith('warm')) return
  await op.transaction(
    'book',
    async ({ tx }) => void (await tx.query('insert into bookings (ref) values ($1)', [op.key])),
  )
}
const workers = ['one', 'other'].map((name) =>
  once.worker({ kinds: [once.define(name, { handler, claimsMax: Number(claimsMax) })], concurrency: 4 }),
)
const batch = once.define('batch', {
  claimsMax: Number(claimsMax),
  async handleBatch({ tx, jobs }) {
    for (const { key } of jobs) {
      if (key === 'poison') process.kill(process.pid, 'SIGKILL')
      await tx.query('insert into bookings (ref) values ($1)', [key])
    }
  },
})
workers.push(once.worker({ kinds: [batch] }))
await Promise.all(workers.map((worker) => worker.start()))
await Promise.all(workers.map((worker) => worker.drain()))
await Promise.all(workers.map((worker) => worker.stop()))
process.exit(0)
