/** The application of the soak on PostgreSQL. */
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { chargeAndBook } from '../../../test/support/scenes/charge.ts'
import { KEYS_OF_ORDERS } from '../names.ts'
import type { ApplicationAt } from './application.ts'

export const applicationAt: ApplicationAt = (url, role) => {
  const pool = new pg.Pool({
    connectionString: url,
    pipeline: true,
    max: 8,
    connectionTimeoutMillis: 2_000,
    application_name: role,
  })
  pool.on('error', () => {})
  return {
    once: createOnce({ store: postgres(pool, { answerTimeoutMs: 3_000, acquireTimeoutMs: 3_000 }) }),
    async order(tx, ref, payload) {
      const { rows } = await tx.query('insert into orders (ref, payload) values ($1, $2) returning id', [ref, payload])
      const key = `k${Number(rows[0].id) % KEYS_OF_ORDERS}`
      const { rows: counted } = await tx.query('update counter set n = n + 1 where key = $1 returning n', [key])
      return { id: String(rows[0].id), key, n: counted[0].n }
    },
    project: (tx, { key, n, id }) => tx.query('insert into projection (key, n, id) values ($1, $2, $3)', [key, n, id]),
    note: async (tx, note) => void (await tx.query('insert into notes (note) values ($1)', [note])),
    chargeAndBook,
  }
}
