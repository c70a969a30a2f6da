/**
 * A worker for ./start.ts. Its job `tick` inserts its key into the table `ticks`.
 *
 * Environment: DATABASE_URL (PostgreSQL).
 */
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { answerCalls } from './calls.ts'

export interface TickingWorker {
  /** Kills its process after a statement has stored the job of so many ticks, before their commit. With 0 it never does. */
  work(diesAtJob: number): Promise<unknown>
}

const store = postgres(new pg.Pool({ connectionString: process.env['DATABASE_URL'] }))
const once = createOnce({ store, quiet: true })
once.define('tick', {
  leaseMs: 2_000,
  handler: (op) =>
    op.transaction('insert', async ({ tx }) => void (await tx.query('insert into ticks values ($1)', [op.key]))),
})

answerCalls<TickingWorker>({
  async work(diesAtJob) {
    const { jobs } = store
    const enqueue = jobs.enqueueNewIn?.bind(jobs)
    let stored = 0
    jobs.enqueueNewIn = async (...given) => {
      const count = (await enqueue?.(...given)) ?? 0
      stored += count
      if (diesAtJob > 0 && stored >= diesAtJob) process.kill(process.pid, 'SIGKILL')
      return count
    }
    await once.work()
  },
})
