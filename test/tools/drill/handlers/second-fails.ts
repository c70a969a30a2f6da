/** A handler of which only one process can live: the second finds a lock, and does not start. */
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  setUp: 'create table runs (key text primary key)',
  async start({ databaseUrl }) {
    const client = new pg.Client({ connectionString: databaseUrl })
    client.on('error', () => process.exit(1))
    await client.connect()
    const { rows } = await client.query('select pg_try_advisory_lock(1) as free')
    if (rows[0]?.free !== true) throw new Error('another process is there already')
    return () => client.query("insert into runs values ('k') on conflict do nothing")
  },
  effects: 'select count(*) from runs',
  // The error must end the drill by itself: the run's last time limit is then beyond that of a test.
  settleMs: 30_000,
}

export default file
