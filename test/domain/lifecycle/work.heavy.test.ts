/** `once.work` on real databases, beside another service, and under `explore`. */
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { stripe } from '../../../src/adapters/webhooks/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { explore } from '../../../tools/explore/explore.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { migratedPglite } from '../../support/migrated-pglite.ts'
import { reusedDatabase, sharedMongo } from '../../support/mongodb.ts'
import { money, ofHandler } from '../../tools/explore/shop.ts'
import { timedListCases, timedWorkCases } from './timed-work.cases.ts'
import { appOn, workCases, YEARLY } from './work.cases.ts'

const SOON = { timeout: 20_000 }

async function newPool() {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return pool
}

describe('on PostgreSQL', () => {
  workCases(async () => postgres(await newPool()))
  timedWorkCases(async () => postgres(await newPool()))
  timedListCases(async () => postgres(await newPool()))

  test('a start that fails leaves nothing running, and can be repeated', async () => {
    const { once, define, parts } = appOn(postgres(await newPool(), { schema: 'later' }))
    once.schedule('yearly', { ...YEARLY, kind: define('report') })
    await expect(once.work()).rejects.toMatchObject({ code: 'SCHEMA_MISSING' })
    expect(await parts()).toEqual([])
    await once.migrate()
    await once.work()
    expect(await parts()).toEqual(['worker report', 'schedule yearly'])
  })

  test('a later schedule whose start fails is reported and tried again', async () => {
    const pool = await newPool()
    const { once, define, parts, warned } = appOn(postgres(pool, { schema: 'later' }))
    await once.migrate()
    await once.work()
    await pool.query('alter schema later rename to away')
    once.schedule('yearly', { ...YEARLY, kind: define('report') })
    await expect.poll(() => warned, SOON).toContain('not-started')
    await pool.query('alter schema away rename to later')
    await expect.poll(parts, SOON).toContain('schedule yearly')
  })
})

describe('on PGlite', () => {
  function open() {
    const pool = migratedPglite()
    onTestFinished(() => pool.end())
    return postgres(pool)
  }
  workCases(open)
  timedWorkCases(open)
  timedListCases(open)
})

describe.skipIf(sharedMongo === undefined)('on MongoDB', () => {
  const open = async () =>
    mongodb((await reusedDatabase(sharedMongo)).db, { answerTimeoutMs: 60_000 }) as Store<unknown>
  workCases(open)
  timedWorkCases(open)
  timedListCases(open)
})

test('only a worker for its route applies an event whose scope needs the post', async () => {
  const store = memory()
  const [billing, shipping] = [appOn(store), appOn(store)]
  const parked = await billing.park('shared', ({ url }) => [url, 'billing'])
  // The same secret, and a handler that would succeed.
  const from = stripe({ secrets: 'whsec_shared' })
  webhook(shipping.once, { from, scope: ({ url }) => [url, 'shipping'] }, () => void shipping.ran.push('shipping'))
  await billing.redrive()
  const working = await shipping.once.work({ pollMs: 50 })
  await expect.poll(() => billing.once.admin.unfinished(), SOON).toMatchObject([{ state: 'parked' }])
  expect((await billing.once.admin.unfinished())[0]?.reason).toContain('kinds: [route.parked]')
  await working.stop()
  await billing.redrive()
  const worker = billing.once.worker({ kinds: [parked] })
  await worker.start()
  await worker.drain()
  expect([billing.ran, shipping.ran]).toEqual([['shared evt_shared'], []])
})

test("a service does not apply another service's event, although their scopes are the same", async () => {
  const store = memory()
  const [billing, shipping] = [appOn(store), appOn(store)]
  await billing.park('billing', () => 'acme')
  await shipping.park('shipping', () => 'acme')
  await billing.redrive()
  await (await billing.once.work({ pollMs: 50 })).drain()
  expect(await billing.once.admin.unfinished()).toMatchObject([{ state: 'parked', reason: 'other-secret' }])
  await shipping.once.work({ pollMs: 50 })
  await billing.redrive()
  await expect.poll(() => shipping.ran, SOON).toEqual(['shipping evt_shipping'])
  expect(billing.ran).toEqual(['billing evt_billing'])
})

test('explore tries the same schedules for an app that calls once.work() and lists no kinds', {
  timeout: 600_000,
}, async () => {
  const listed = ofHandler((op, url) => money(op, 'charge', `${url}/charges`))
  const { schedules } = await explore(listed)
  const app = async (given: Parameters<typeof listed.app>[0]) => {
    const { once, kind } = listed.app(given)
    once.schedule('yearly', { ...YEARLY, kind })
    await once.work()
    return { once, kind }
  }
  const result = await explore({ provider: listed.provider, app, start: listed.start, check() {}, faultsMax: 1 })
  expect(result.schedules).toBe(schedules)
  expect(result.leftOut).toContain('the ticks of `once.schedule`')
})
