/** One operation of this package, so that its own statements are in the trace. */
import pg from 'pg'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  async setUp({ databaseUrl, query }): Promise<void> {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    await createOnce({ store: postgres(pool) }).migrate()
    await pool.end()
    await query('create table done (id int)')
  },
  start({ databaseUrl }): () => unknown {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    pool.on('error', () => {})
    const once = createOnce({ store: postgres(pool) })
    return () =>
      once.transaction({ scope: 'orders', key: 'order-1', payload: {} }, async ({ tx }) => {
        await tx.query('insert into done values ($1)', [1])
      })
  },
  effects: 'select count(*) from done',
}

export default file
