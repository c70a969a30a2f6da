/** Right, but it sends control characters, and its process dies if a checked-out connection is cut. */
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const drill: DrillFile = {
  setUp: 'create table done (id text primary key)',
  start({ databaseUrl }) {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    return async () => {
      console.log('\u001b]0;title\u0007\u001b[2Jworking')
      const client = await pool.connect()
      await client.query("insert into done values ('job-1') on conflict do nothing").finally(() => client.release())
    }
  },
  effects: 'select count(*) from done',
}

export default drill
