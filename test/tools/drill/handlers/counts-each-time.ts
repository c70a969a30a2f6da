/** A job that adds a row whenever it runs. It hangs after a database error, and COUNT_FAILS_AT breaks its count. */
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  name: 'credit',
  setUp: 'create table credits (id int)',
  start({ databaseUrl }): () => unknown {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    pool.on('error', () => {})
    // Forever, so that the drill is still running when a test ends it.
    return () => pool.query('insert into credits values (1)').catch(() => new Promise(() => {}))
  },
  async effects(place) {
    const [row] = await place.query('select count(*) from credits')
    const count = Number(row?.['count'])
    if (count === Number(process.env['COUNT_FAILS_AT'])) throw new Error('the count is broken')
    return count
  },
  settleMs: 600_000,
}

export default file
