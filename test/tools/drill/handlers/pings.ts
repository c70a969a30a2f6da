/** A correct job whose client of an unknown protocol pings in the first run only. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

let runs = 0

const file: DrillFile = {
  setUp: 'create table done (job text primary key)',
  async provider() {
    const server = createServer((socket) => socket.on('error', () => {}).pipe(socket)).listen(0, '127.0.0.1')
    await once(server, 'listening')
    runs += 1
    return {
      url: runs === 1 ? String((server.address() as AddressInfo).port) : '',
      stop: async () => void server.close(),
    }
  },
  start({ databaseUrl, providerUrl }) {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    return async () => {
      if (providerUrl !== '') await once(connect(Number(providerUrl), '127.0.0.1').end('ping'), 'data')
      await pool.query(`insert into done values ('job') on conflict do nothing`)
    }
  },
  effects: 'select count(*) from done',
  settleMs: 200,
}

export default file
