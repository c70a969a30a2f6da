import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { movingAddress } from '../../support/services/moving-address.ts'
import { canStartPgBouncer, startPgBouncer } from '../../support/services/pgbouncer.ts'

test.skipIf(!canStartPgBouncer)(
  'behind a pooler, a listener that waits on a silent connection is stalled',
  async () => {
    const database = await migratedDatabase()
    const pooler = await startPgBouncer(database.url)
    const url = pooler.through(database.url)
    const server = { port: Number(new URL(url).port) }
    const address = await movingAddress(server)
    const pool = new pg.Pool({ connectionString: address.through(url) }).on('error', () => {})
    const once = createOnce({ store: postgres(pool, { preparedStatements: false }), quiet: true })
    // The pooler hides whose statement this is, so the store may not cut the silent connection.
    const other = new pg.Client(database.url).on('error', () => {})
    await other.connect()
    other.query('select pg_sleep(600)').catch(() => {})
    onTestFinished(async () => {
      address.close()
      await other.end()
      await once.close({ timeoutMs: 1_000 })
      await pool.end()
      await pooler.stop()
      await database.drop()
    })
    await once.listen({
      mail: {
        topics: ['paid'],
        async handle({ tx }) {
          await tx.query('select 1')
          address.silence()
          address.moveTo(server)
          await tx.query('select 2')
        },
      },
    })
    await once.transaction({ scope: 'shop', key: 'order', payload: null }, async ({ outbox }) => {
      await outbox.add({ topic: 'paid', payload: null })
    })
    await eventually('the stall of a ready process', async () => {
      const { ready, parts } = await once.health()
      return ready && parts[0]?.stalledMs !== undefined
    })
    expect((await once.health()).parts).toMatchObject([{ kind: 'listeners', name: 'mail' }])
  },
)
