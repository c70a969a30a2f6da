import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'

const HOUR_MS = 3_600_000
const NAMES = ['first', 'second', 'third']

test.for(NAMES)('of jobs that were started at one instant, a group names the failing %s', async (bad) => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(async () => {
    await once.close()
    await pool.end()
    await database.drop()
  })
  const order = once.define('order', {
    key: (name: string) => name,
    backoff: { minMs: 2 * HOUR_MS, maxMs: 2 * HOUR_MS },
    handler: (op, name) => (name === bad ? Promise.reject(new Error('a bug')) : op.sleep('nap', HOUR_MS / 2)),
  })
  for (const name of NAMES) await order.add(name)
  await (await once.work({ concurrency: 1 })).drain()
  await pool.query(`update effectively_once.operation set created_at = now() - interval '1 hour'`)

  const failing = await once.admin.show({ scope: 'order', key: bad })
  const { standstills } = await once.admin.standstills({ of: 'operations', stillMs: 0 })
  expect(standstills).toMatchObject([{ state: 'job-fails', count: 1, first: { id: failing?.id } }])
})
