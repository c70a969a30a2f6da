/** A correct job. Its client has no listener for `error` while it is checked out, so a cut connection ends the process. */
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  setUp: 'create table done (id int primary key)',
  start({ databaseUrl }) {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    pool.on('error', () => {})
    return async (): Promise<void> => {
      const client = await pool.connect()
      await client.query('insert into done values (1) on conflict do nothing')
      client.release()
    }
  },
  effects: 'select count(*) from done',
}

export default file
