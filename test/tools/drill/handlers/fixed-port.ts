/** A server that listens where its code says, as applications do; two processes of it live at once in a drill. */
import { createServer } from 'node:http'
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const PORT = 3_000

const file: DrillFile = {
  setUp: 'create table runs (key text primary key)',
  start({ databaseUrl }) {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    pool.on('error', () => {})
    return createServer((_request, response) => {
      pool.query("insert into runs values ('k') on conflict do nothing").then(
        () => response.end('done'),
        () => response.writeHead(503).end(),
      )
    }).listen(PORT)
  },
  deliver: { path: '/' },
  effects: 'select count(*) from runs',
}

export default file
