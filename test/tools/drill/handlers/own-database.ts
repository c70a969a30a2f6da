/** A job that ignores `databaseUrl`, and would write to the same database in every run. */
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  start() {
    const pool = new pg.Pool({ connectionString: process.env['OWN_DATABASE'] })
    return () => pool.query('select 1')
  },
  effects: 'select 0',
}

export default file
