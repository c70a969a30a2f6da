import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'

const HOUR_MS = 3_600_000

test('a group of failing jobs names one of them, not a healthy job that was started at the same instant', async () => {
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
    handler: (op, name) => (name === 'failing' ? Promise.reject(new Error('a bug')) : op.sleep('nap', HOUR_MS / 2)),
  })
  for (const name of ['before', 'failing', 'after']) await order.add(name)
  await (await once.work({ concurrency: 1 })).drain()
  // The failing row is written last, so that a search by the time meets a healthy one first.
  const age = `update effectively_once.operation set created_at = '2026-01-01' where failures = $1`
  for (const failures of [0, 1]) await pool.query(age, [failures])

  const failing = await once.admin.show({ scope: 'order', key: 'failing' })
  const { standstills } = await once.admin.standstills({ of: 'operations', stillMs: 0 })
  expect(standstills).toMatchObject([{ state: 'job-fails', count: 1, first: { id: failing?.id } }])
})
