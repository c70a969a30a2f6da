import { randomBytes } from 'node:crypto'
import pg from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { createDatabase } from '../../support/database.ts'
import { mongoHarness } from '../../support/harnesses/mongodb.ts'
import { pgliteHarness, pglitePool } from '../../support/harnesses/pglite.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { codeOf } from '../../support/released-code.ts'
import { ANN, pauseTests } from './pause.cases.ts'

describe('PGlite', () => {
  const embedded = pglitePool({ pipeline: true })
  afterAll(() => embedded.end())
  pauseTests(pgliteHarness(embedded))
})
describe.skipIf(sharedMongo === undefined)('MongoDB', () => pauseTests(mongoHarness(sharedMongo)))

test('a role with the grants of 0.3.0 pauses a listener of that release on a guarded, encrypted store', {
  timeout: 600_000,
}, async () => {
  const old = await codeOf('21815d9')
  const database = await createDatabase()
  const role = `app_${randomBytes(6).toString('hex')}`
  const root = new pg.Pool({ connectionString: database.url })
  const pool = new pg.Pool({ connectionString: database.url, options: `-c role=${role}` })
  onTestFinished(() => Promise.all([root.end(), pool.end()]).then(() => database.drop()))
  await old.postgres(root).migrate()
  await root.query(`create role ${role}; grant usage on schema effectively_once to ${role};
    grant select, insert, update, delete on all tables in schema effectively_once to ${role};
    grant usage on all sequences in schema effectively_once to ${role}`)

  const ran: unknown[] = []
  const work = async (once: LiveOnce<pg.PoolClient>, key: string) => {
    const job = once.define('pay', { handler: () => void ran.push(key) })
    const listeners = await once.listen({ billing: { topics: ['order'], job } })
    onTestFinished(() => once.close())
    await once.transaction({ scope: 'shop', key, payload: null }, ({ outbox }) =>
      outbox.add({ topic: 'order', payload: 1 }),
    )
    await listeners.drain()
    return listeners
  }
  await (await work(old.createOnce({ store: old.postgres(pool), quiet: true }), 'old')).stop()
  await postgres(root).migrate()
  const encryption = { current: 'k1', keys: { k1: randomBytes(32) } }
  const once = createOnce({ store: postgres(guardedPool(pool)), encryption, quiet: true })
  expect(await once.admin.pause({ listener: 'billing' }, ANN)).toBe('paused')
  const listeners = await work(once, 'new')
  expect(ran).toEqual(['old'])
  await once.admin.resume({ listener: 'billing' }, ANN)
  await listeners.drain()
  expect(ran).toEqual(['old', 'new'])
})
