/** `serializeBy` in memory and on PostgreSQL. ./serialize-by.heavy.test.ts has the other stores, and a pooler. */
import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createOnce, rejected } from '../../../src/index.ts'
import { memory } from '../../../tools/testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { openOrdersDatabase } from '../../support/scenes/orders-database.ts'
import { holding, operation, serializeByClaims, walletsOnPostgres } from './serialize-by.cases.ts'

describe('on memory', () => {
  serializeByClaims(async () => {
    const store = memory()
    return {
      here: createOnce({ store, quiet: true }),
      there: createOnce({ store, quiet: true }),
      async bet(tx, player) {
        const count = Number(tx.get(player) ?? 0)
        await new Promise(setImmediate)
        tx.put(player, count + 1)
        return count
      },
      close: async () => {},
    }
  })
})

describe('under READ COMMITTED', () => serializeByClaims(() => walletsOnPostgres()))
describe('under REPEATABLE READ', () =>
  serializeByClaims(() => walletsOnPostgres({ isolation: 'repeatable read', pool: { pipeline: true } })))

test('the snapshot is newer than the lock, so it has a commit that came just before the lock was taken', async () => {
  const db = await openOrdersDatabase()
  onTestFinished(() => db.close())
  // The statement that takes the lock calls this function first, and then has its snapshot.
  await db.admin.query(`
    alter function effectively_once.open(text) rename to real_open;
    create function effectively_once.open(ms text) returns text language sql
      as 'select pg_advisory_xact_lock_shared(1); select effectively_once.real_open(ms)'`)
  const holder = await db.admin.connect()
  await holder.query("begin; select pg_advisory_xact_lock(1); insert into orders (ref) values ('late')")
  const counting = db
    .once()
    .transaction(operation(), async ({ tx }) => (await tx.query('select from orders')).rowCount, {
      serializeBy: 'cart',
      isolation: 'repeatable read',
    })
  const waiting = "select from pg_stat_activity where datname = current_database() and wait_event = 'advisory'"
  await eventually('the statement has its snapshot', async () => (await db.admin.query(waiting)).rowCount === 1)
  await holder.query('commit')
  holder.release()
  expect((await counting).value).toBe(1)
})

test('a connection that is lost while it takes the names costs no attempt', async () => {
  const db = await openOrdersDatabase()
  onTestFinished(() => db.close())
  await db.admin.query(`
    create sequence calls;
    alter function effectively_once.open(text) rename to real_open;
    create function effectively_once.open(ms text) returns text language sql as $$
      select case when nextval('calls') = 2 then pg_terminate_backend(pg_backend_pid()) end; select effectively_once.real_open(ms)$$`)
  const options = { serializeBy: 'cart', isolation: 'repeatable read', attemptsMax: 1 } as const
  expect((await db.once().transaction(operation(), () => 'ran', options)).value).toBe('ran')
})

test('a name is the same in every schema of a database, and as an integer or its digits', async () => {
  const db = await openOrdersDatabase()
  onTestFinished(() => db.close())
  const other = db.once({}, { schema: 'other' })
  await other.migrate()
  const release = await holding(db.once(), 7)
  const waiting = other.transaction(operation(), () => 0, { serializeBy: '7', waitMs: 1 })
  await expect(waiting).rejects.toMatchObject({ code: 'TOO_BUSY' })
  await release()
})

test('the undo of a step has the names of its step', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  const serializeBy = randomUUID()
  let release: (() => Promise<unknown>) | undefined
  const order: string[] = []
  await once.run(operation(), async (op) => {
    await op.transaction('bet', () => 0, { serializeBy, undo: () => void order.push('undo') })
    release ??= await holding(once, serializeBy)
    void once.transaction(operation(), () => void order.push('earlier'), { serializeBy })
    await new Promise(setImmediate)
    setImmediate(() => void release?.())
    return rejected('no')
  })
  expect(order).toEqual(['earlier', 'undo'])
})

test.for([[{}], [1.5], [[['nested']]], [() => 'cart'], [Array.from({ length: 101 }, (_, n) => n)]])(
  'wrong names %# are refused before the work',
  async ([serializeBy]) => {
    const running = createOnce({ store: memory() }).transaction(operation(), () => 0, {
      serializeBy: serializeBy as never,
    })
    await expect(running).rejects.toThrow(/^serializeBy takes/)
  },
)
