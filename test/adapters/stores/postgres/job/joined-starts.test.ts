/** The usual case of a joined call is one round trip, and every other case ends as if the jobs were started one by one. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../../../src/adapters/frameworks/fetch/index.ts'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { SAVEPOINTS_MAX } from '../../../../../src/adapters/stores/postgres/transaction/gated-transaction.ts'
import { LISTED_JOBS_MAX } from '../../../../../src/domain/job/start/start-list.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { DRIVERS } from '../../../../support/postgres-js.ts'
import { countingProxy } from '../../../../support/round-trips.ts'
import { sceneOn } from '../../postgres-js/scene.ts'

const database = await migratedDatabase()
afterAll(() => database.drop())

type Order = { readonly id: string; readonly cents?: number }
const order = (): Order => ({ id: randomUUID() })
const orders = (length: number) => Array.from({ length }, order)
const NAMING = { key: ({ id }: Order) => id, handler() {} }
/** A due job is announced after the commit, and the proxy would count that. */
const LATER = { delayMs: 60_000 }
/** A role that every server has, without rights on our schema. */
const STRANGER = 'set local role pg_monitor'

async function open(options: object = {}, config: pg.PoolConfig = {}) {
  const proxy = await countingProxy(database.url)
  const pool = guardedPool(new pg.Pool({ connectionString: proxy.url, ...config }))
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(() => once.close().then(() => pool.end()))
  const mail = once.define(`mail-${randomUUID()}`, { ...NAMING, ...options })
  const inWork = (work: (tx: pg.PoolClient) => Promise<void>, more = {}) =>
    once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, ({ tx }) => work(tx).then(() => null), more)
  const trips = async (act: () => Promise<unknown>) => (await proxy.count(act)).roundTrips
  const count = async (what = '*') => {
    const text = `select count(${what})::int from effectively_once.operation where kind = $1`
    return (await pool.query(text, [mail.name])).rows[0].count
  }
  const startAll = (all: readonly Order[]) =>
    mail.startMany(
      all.map((one) => mail.job(one)),
      LATER,
    )
  return { pool, once, mail, inWork, trips, count, startAll }
}

/** Background checks take a round trip now and then. */
async function least(measure: () => Promise<number>): Promise<number> {
  const counts: number[] = []
  for (let round = 0; round < 4; round++) counts.push(await measure())
  return Math.min(...counts)
}

test.for([{}, { limit: { perScope: 1 }, scope: () => 'ann' }])(
  "the README's route takes four round trips with %j",
  async (options) => {
    const { once, mail, trips, count } = await open(options)
    const route = idempotency(once, { scope: () => 'ann', operation: 'POST /orders' }, async (_, { tx }) => {
      await mail.add((await tx.query('select gen_random_uuid() as id, $1::int as cents', [4200])).rows[0], LATER)
      return new Response(null, { status: 201 })
    })
    const post = () =>
      route(new Request('http://127.0.0.1/orders', { method: 'POST', headers: { 'idempotency-key': randomUUID() } }))
    expect([await least(() => trips(post)), await count()]).toEqual([4, 4])
  },
)

test('an add that finds its job takes two round trips, and each further one takes one', async () => {
  const { mail, inWork, trips, startAll } = await open()
  const existing = orders(21)
  await startAll(existing)
  const tripsOf = (count: number) => async () => {
    let counted = 0
    await inWork(async (tx) => {
      await tx.query('select 1')
      counted = await trips(async () => {
        for (const one of existing.slice(0, count)) expect(await mail.add(one, LATER)).toBe('exists')
      })
    })
    return counted
  }
  expect([await least(tripsOf(1)), await least(tripsOf(21))]).toEqual([2, 22])
})

test('an add after one that found its job survives a role without rights', async () => {
  const { mail, inWork, count } = await open()
  const [existing, fresh] = [order(), order()]
  await mail.add(existing, LATER)
  await inWork(async (tx) => {
    await tx.query('select 1')
    await mail.add(existing, LATER)
    await tx.query(STRANGER)
    expect([await mail.add(existing, LATER), await mail.add(fresh, LATER)]).toEqual(['exists', 'started'])
    await tx.query('reset role')
  })
  expect(await count()).toBe(2)
})

test.for([
  ['latest', 1],
  ['signal', 2],
  ['cancel', 2],
] as const)('after a statement on tx, the round trips of %s are %i', async ([name, count]) => {
  const { mail, inWork, trips } = await open()
  const calls = {
    latest: (one: Order) => mail.add(one, { ...LATER, whenExists: 'latest' }),
    signal: (one: Order) => mail.signal(one.id, 'paid', true),
    cancel: (one: Order) => mail.cancel(one.id),
  }
  await inWork(async (tx) => {
    const measure = async () => {
      const one = order()
      await mail.add(one, LATER)
      await tx.query('select 1')
      return await trips(() => calls[name](one))
    }
    expect(await least(measure)).toBe(count)
  })
})

test.for(Object.entries(DRIVERS))(
  'on postgres.js %s an add takes one round trip, and survives a role',
  async ([, driver]) => {
    const proxy = await countingProxy(database.url)
    const { sql, once, inWork } = sceneOn(driver(proxy.url, {}))
    onTestFinished(() => sql.end())
    const mail = once.define('mail', { handler() {} })
    const start = (key = randomUUID()) => mail.start({ scope: 'shop', key, payload: null }, LATER)
    const key = randomUUID()
    await inWork(async (tx) => {
      expect(await least(() => tx`select 1`.then(async () => (await proxy.count(start)).roundTrips))).toBe(1)
      await tx.unsafe(STRANGER)
      await start(key)
      await tx`reset role`
    })
    expect(await start(key)).toBe('exists')
  },
)

describe.for([false, true])('with pipeline %s', (pipeline) => {
  test.for([STRANGER, 'set transaction read only'])('no query fails beside an add after "%s"', async (setting) => {
    const { mail, inWork, count } = await open({}, { pipeline })
    await inWork(async (tx) => {
      await tx.query(`savepoint part; ${setting}`)
      const add = { hasEnded: false }
      const adding = mail.add(order()).finally(() => (add.hasEnded = true))
      while (!add.hasEnded) await tx.query('select 1')
      expect(await adding).toBe('started')
      await tx.query('release part; reset role')
    })
    expect(await count()).toBe(1)
  })
})

test('a loop of adds makes a bounded number of subtransactions', async () => {
  const { mail, inWork, count } = await open()
  await inWork(async (tx) => {
    for (const one of orders(3 * SAVEPOINTS_MAX)) await tx.query('select 1').then(() => mail.add(one))
  })
  expect([await count(), await count('distinct xmin::text')]).toEqual([3 * SAVEPOINTS_MAX, SAVEPOINTS_MAX + 1])
})

test.for(['read committed', 'serializable'])('under %s a start that finds its job locks no key', async (isolation) => {
  const { mail, inWork, startAll } = await open()
  const known = order()
  await mail.add(known)
  const work = async (tx: pg.PoolClient) => {
    const locks = async () =>
      (await tx.query("select from pg_locks where pid = pg_backend_pid() and locktype = 'advisory'")).rowCount
    const before = await locks()
    expect([await mail.add(known), (await startAll([known, known])).exists, await locks()]).toEqual([
      'exists',
      2,
      before,
    ])
  }
  await inWork(work, { isolation })
})

test("startIn prepares nothing on the caller's own connection", async () => {
  const { mail } = await open()
  const client = new pg.Client(database.url)
  await client.connect()
  onTestFinished(() => client.end())
  await client.query('begin')
  for (const whenExists of ['refuse', 'latest'] as const)
    await mail.startIn(client as never, mail.job(order()), { whenExists })
  expect((await client.query('select name from pg_prepared_statements')).rows).toEqual([])
})

describe.for(['tx', 'pool'] as const)('startMany after a query on the %s', (on) => {
  async function openAndQuery() {
    const shop = await open()
    const inWork = (work: () => Promise<void>) =>
      shop.inWork((tx) => (on === 'tx' ? tx.query('select 1') : shop.pool.query('select 1')).then(work))
    return { ...shop, inWork }
  }

  test('takes at most 20 round trips for 1,000 jobs', async () => {
    const { inWork, trips, startAll, count } = await openAndQuery()
    await inWork(async () => expect(await trips(() => startAll(orders(1_000)))).toBeLessThanOrEqual(20))
    expect(await count()).toBe(1_000)
  })

  test('counts existing and repeated jobs among new ones', async () => {
    const { inWork, startAll, count } = await openAndQuery()
    const all = orders(30)
    await startAll(all.filter((_, at) => at % 7 < 2))
    const listed = all.flatMap((one, at) => (at === 4 ? [one, one] : one))
    await inWork(async () => expect(await startAll(listed)).toEqual({ started: 20, exists: 11, replaced: 0 }))
    expect(await count()).toBe(30)
  })

  test.for([
    ['a reused key', 0],
    ['a reused key', 3],
    ['a reused key', LISTED_JOBS_MAX + 1],
    ['an invalid payload', 3],
  ] as const)('leaves exactly the jobs before %s at index %i', async ([fault, index]) => {
    const { mail, inWork, startAll, count } = await openAndQuery()
    const known = order()
    await mail.add(known)
    const bad = { ...known, cents: fault === 'a reused key' ? 1 : Number.NaN }
    await inWork(() => expect(startAll([...orders(index), bad, ...orders(5)])).rejects.toMatchObject({ index }))
    expect(await count()).toBe(1 + index)
  })
})

test('after a caught error, a generator still has the jobs behind the failed one', async () => {
  const { mail, inWork } = await open()
  const known = order()
  await mail.add(known)
  const waiting = [order(), { ...known, cents: 1 }, ...orders(3)]
  function* jobs() {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) yield mail.job(next)
  }
  await inWork(() => expect(mail.startMany(jobs())).rejects.toMatchObject({ index: 1 }))
  expect(waiting).toHaveLength(3)
})

describe.for(['before', 'after'])('a start that is called just %s the savepoint of another branch', (when) => {
  test.for(['add', 'latest', 'startMany'] as const)('survives its rollback, unlike one inside it: %s', async (way) => {
    const { mail, inWork, startAll } = await open()
    const [beside, inside] = [order(), order()]
    const start = (one: Order) =>
      way === 'startMany' ? startAll([order(), one]) : mail.add(one, { whenExists: way === 'add' ? 'refuse' : way })
    await inWork(async (tx) => {
      await tx.query('select 1')
      const undone = async () => {
        await tx.query('savepoint part')
        await start(inside)
        await tx.query('rollback to part')
      }
      await Promise.all(when === 'before' ? [start(beside), undone()] : [undone(), start(beside)])
    })
    expect([await mail.add(beside), await mail.add(inside)]).toEqual(['exists', 'started'])
  })
})

test('a rollback around both that start and that savepoint fails the work, instead of keeping the job', async () => {
  const { mail, inWork, count } = await open()
  const working = inWork(async (tx) => {
    await tx.query('savepoint around')
    await Promise.all([mail.add(order()), tx.query('savepoint part')])
    await tx.query('rollback to around')
  })
  await expect(working).rejects.toThrow('ran beside another savepoint')
  expect(await count()).toBe(0)
})

describe("while a transaction of the application's own is open on a guarded pool", () => {
  async function openInner() {
    const shop = await open()
    const inner = (end: string, act: () => Promise<unknown>) =>
      shop.inWork(async () => {
        const client = await shop.pool.connect()
        await client.query('begin')
        await act()
        await client.query(end)
        client.release()
      })
    return { ...shop, inner }
  }

  test('an add takes one round trip', async () => {
    const { mail, inner, trips, count } = await openInner()
    await inner('commit', async () => expect(await least(() => trips(() => mail.add(order(), LATER)))).toBe(1))
    expect(await count()).toBe(4)
  })

  test('its rollback fails the work only if the add has stored a job', async () => {
    const { mail, inner } = await openInner()
    const known = order()
    await mail.add(known)
    await inner('rollback', () => mail.add(known))
    await expect(inner('rollback', () => mail.add(order()))).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
  })
})
