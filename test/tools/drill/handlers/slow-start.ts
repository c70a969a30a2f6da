/** A correct handler that takes longer to start than a run waits for progress. */
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  setUp: 'create table done (job text primary key)',
  async start({ databaseUrl }) {
    await sleep(1_000)
    const pool = new pg.Pool({ connectionString: databaseUrl })
    pool.on('error', () => {})
    return (job: { readonly id: string }) => pool.query('insert into done values ($1) on conflict do nothing', [job.id])
  },
  deliver: { job: { id: 'job-1' } },
  effects: 'select count(*) from done',
  settleMs: 200,
}

export default file
