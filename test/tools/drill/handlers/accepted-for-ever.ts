/** Stores its answer after its effect, and says 202 in between. After a crash there, it says 202 for ever. */
import { createServer } from 'node:http'
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

/** @param mends - A repeat that finds no answer stores it, so that the next one gets it. */
export function accepting(mends: boolean): DrillFile {
  return {
    setUp: 'create table orders (key text primary key, answer text)',
    start({ databaseUrl }) {
      const pool = new pg.Pool({ connectionString: databaseUrl })
      pool.on('error', () => {})
      const handle = async (key: string): Promise<[number, string]> => {
        const store = () => pool.query("update orders set answer = 'ordered' where key = $1", [key])
        const made = await pool.query('insert into orders (key) values ($1) on conflict do nothing', [key])
        if (made.rowCount === 1) return store().then(() => [201, 'ordered'])
        const { rows } = await pool.query('select answer from orders where key = $1', [key])
        if (rows[0].answer !== null) return [201, rows[0].answer]
        if (mends) await store()
        return [202, 'processing']
      }
      return createServer((request, response) => {
        handle(String(request.headers['idempotency-key'])).then(
          ([status, text]) => response.writeHead(status).end(text),
          () => response.writeHead(500).end(),
        )
      })
    },
    deliver: { path: '/orders', headers: { 'idempotency-key': 'k-1' } },
    effects: 'select count(*) from orders',
    settleMs: 1_000,
  }
}

const file: DrillFile = accepting(false)

export default file
