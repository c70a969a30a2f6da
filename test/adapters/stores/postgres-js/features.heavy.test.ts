/** The features of postgres.js and of Drizzle on it, inside a work. */
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text as readAll } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { createLedger, transfer } from '../../../../src/adapters/ledger/index.ts'
import { madeOrExisting, outside, uniqueViolation } from '../../../../src/adapters/stores/postgres/index.ts'
import { poolOf } from '../../../../src/adapters/stores/postgres-js/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { DRIVERS, type Options, type Sql, unusual } from '../../../support/postgres-js.ts'
import { add, failure, notesDatabase, sceneOn } from './scene.ts'

/** Drizzle's declarations compile only with `skipLibCheck`, so it is loaded without them. */
const [{ sql: raw }, { jsonb, pgTable, text }, { drizzle }] = await Promise.all(
  ['', '/pg-core', '/postgres-js'].map((path) => import(/* @vite-ignore */ `drizzle-orm${path}`)),
)
type Db = ReturnType<typeof drizzle>

const { url, observer, names } = await notesDatabase()
const notes = pgTable('notes', { name: text('note_name'), data: jsonb('extra_data') })
const notATransaction = { code: 'NOT_A_TRANSACTION' }

const variants = Object.entries(DRIVERS).flatMap(([major, driver]) =>
  Object.entries<Options>({
    plain: {},
    'camelCase and own types': unusual(driver),
    'not prepared': { prepare: false },
  }).map(([name, options]) => ({ major, name, connect: () => driver(url, options) })),
)

describe.for(variants)('postgres.js $major, $name', ({ major, connect }) => {
  const plain = connect()
  const { sql, once, inWork } = sceneOn(plain)
  const forDrizzle = sceneOn(connect())
  const db = drizzle(forDrizzle.sql)
  afterAll(() => Promise.all([sql.end(), forDrizzle.sql.end()]))

  test('values, helpers, fragments and answers are those of the plain sql', async () => {
    const ask = async (on: Sql) => {
      const rows = await on`
        select ${true} as is_set, ${on.json({ a_b: [1] })} as as_json, ${(2n ** 60n) as never}::int8 as big_one, 1.5 as some_cents,
          ${new Date(0)}::timestamptz as at_start, ${Buffer.from('a')} as as_bytes, ${on({ helperValue: 'x' })}, ${on('id')}
        from (values ${on([[1], [2], [3]])}) as t (id) where id in ${on([1, 2])} ${on`and id > ${'0'}`} ${[on`limit 5`] as never}`
      const values = await on`select 1 as a, 'b'`.values()
      const several = await on.unsafe('select 1 as a_a; select 2 as b_b')
      const each: unknown[] = []
      await on`select generate_series(1, 2) as n_n`.forEach((row) => each.push(row))
      const { types } = await on`select ${'a'}::text`.describe()
      return { rows: [...rows], count: rows.count, command: rows.command, values: [...values], several, each, types }
    }
    const expected = await ask(plain)
    expect(expected.count).toBe(2)
    expect(await inWork(() => ask(sql))).toEqual(expected)
    expect(await inWork((tx) => ask(tx as never))).toEqual(expected)
  })

  test('a caught error undoes only its query, and keeps the names of its constraint and its query', async () => {
    const error = await inWork(async () => {
      await add(sql, 'a')
      await expect(sql`select ${undefined as never}`).rejects.toMatchObject({ code: 'UNDEFINED_VALUE' })
      const caught = await add(sql, 'a').catch((thrown: unknown) => thrown)
      await add(sql, 'b')
      return caught
    })
    expect(error).toBeInstanceOf(sql.PostgresError)
    expect(error).toMatchObject({ query: 'insert into notes (note_name) values ($1)' })
    expect(uniqueViolation(error)).toEqual({ constraint: 'one_name' })
    expect(await names()).toEqual(['a', 'b'])
  })

  test('concurrent transactions run one after the other, and a query after its transaction is refused', async () => {
    await inWork(async () => {
      const failing = sql.begin((tx) => add(tx, 'undone').then(() => Promise.reject(failure)))
      const listed = sql.begin((tx) => [tx`insert into notes values ('a')`, tx.savepoint((one) => add(one, 'b'))])
      await Promise.all([expect(failing).rejects.toBe(failure), listed, add(sql, 'c')])
      const { ended } = await sql.begin((tx) => ({ ended: tx }))
      await expect(add(ended, 'late')).rejects.toMatchObject({ code: 'UNSAFE_TRANSACTION' })
    })
    expect(await names()).toEqual(['a', 'b', 'c'])
  })

  test('tx has savepoints, cannot end the work, and serves the ledger and madeOrExisting', async () => {
    const ledger = createLedger(poolOf(sql))
    const account = randomUUID()
    await inWork(async (tx) => {
      await expect(tx.savepoint((one) => add(one, 'a').then(() => add(one, 'a')))).rejects.toThrow('one_name')
      await expect(tx`commit`).rejects.toMatchObject(notATransaction)
      await add(tx, 'b')
      const options = { constraint: 'one_name', make: () => add(tx, 'b'), existing: async () => 'b' }
      expect(await madeOrExisting(tx, options)).toEqual({ kind: 'existing', value: 'b' })
      await ledger.post({ id: randomUUID(), movements: transfer('bank', account, 5n, 'EUR') })
    })
    expect(await names()).toEqual(['b'])
    expect(await ledger.balance(account, 'EUR')).toBe(5n)
  })

  test('the loop over a cursor may query, and may stop early', async () => {
    await inWork(async () => {
      for await (const rows of sql`select generate_series(1, ${100}::int) as n`.cursor(2)) {
        await add(sql, rows.map((row) => row['n']).join())
        if (rows[0]?.['n'] === 3) break
      }
      const sizes: number[] = []
      await sql`insert into notes values ('x'), ('y'), ('z') returning *`.cursor(2, (rows) => sizes.push(rows.length))
      expect(sizes).toEqual([2, 1])
    })
    expect(await names()).toEqual(['1,2', '3,4', 'x', 'y', 'z'])
  })

  test('COPY, files and notifications belong to the work', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'eo-sql-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    await writeFile(join(folder, 'add.sql'), 'insert into notes values ($1)')
    const copy = async (lines: string) =>
      await pipeline(Readable.from([lines]), await sql`copy notes (note_name) from stdin`.writable())
    const work = async () => {
      await copy('a\nb\n')
      await expect(copy('c\na\n')).rejects.toThrow('one_name')
      await sql.file(join(folder, 'add.sql'), ['f'])
      await sql.notify('notes', 'added')
      expect(await readAll(await sql`copy notes (note_name) to stdout`.readable())).toBe('a\nb\nf\n')
      throw failure
    }
    await expect(inWork(work)).rejects.toBe(failure)
    expect(await names()).toEqual([])
  })

  test('cancel reaches a running query, and keeps a waiting one from being sent', async () => {
    const sleeps = "select from pg_stat_activity where wait_event = 'PgSleep' and datname = current_database()"
    await inWork(async () => {
      const running = sql`select pg_sleep(60)`.execute()
      const waiting = sql`insert into notes values ('cancelled')`.execute()
      const ends = [running, waiting].map((query) => expect(query).rejects.toMatchObject({ code: '57014' }))
      await eventually('the query runs', async () => (await observer.query(sleeps)).rowCount === 1)
      void waiting.cancel()
      void running.cancel()
      await Promise.all(ends)
      await add(sql, 'a')
    })
    expect(await names()).toEqual(['a'])
  })

  test('an advisory lock is kept until the work commits, and a local setting ends with its transaction', async () => {
    const locks = "select from pg_locks where locktype = 'advisory' and objid = 4242 and classid = 0"
    await inWork(async () => {
      await sql`select ${sql`pg_advisory_lock(${4242})`}`
      await sql.begin((tx) => tx`select set_config(${'app.tenant'}, ${'acme'}, ${true})`)
      expect([...(await sql`select current_setting('app.tenant', true)`.values())]).toEqual([['']])
      expect((await observer.query(locks)).rowCount).toBe(1)
    })
    expect((await observer.query(locks)).rowCount).toBe(0)
  })

  test('what would commit apart from the work is refused, and outside() keeps its write', async () => {
    const work = async () => {
      await expect(sql.begin((tx) => tx.prepare('p'))).rejects.toMatchObject(notATransaction)
      await expect(sql.largeObject()).rejects.toMatchObject(notATransaction)
      await expect(sql.begin('isolation level serializable', () => 1)).rejects.toMatchObject(notATransaction)
      await outside(() => sql`insert into notes values ('kept')`)
      throw failure
    }
    await expect(inWork(work)).rejects.toBe(failure)
    expect(await names()).toEqual(['kept'])
  })

  test('a late query runs after a commit, and is refused after a failure', async () => {
    const lateOf = async (name: string, end: () => void) => {
      let go = () => {}
      let late: Promise<unknown> = Promise.resolve()
      await inWork(async () => {
        late = new Promise<void>((resolve) => (go = resolve)).then(() =>
          Promise.all([add(sql, name), sql.begin(() => 1)]),
        )
        end()
      }).catch(() => {})
      go()
      return await late
    }
    await lateOf('after commit', () => {})
    const fail = () => {
      throw failure
    }
    await expect(lateOf('after failure', fail)).rejects.toMatchObject(notATransaction)
    expect(await names()).toEqual(['after commit'])
  })

  test('a query survives a migration that changes its columns', async () => {
    await observer.query('create table changing as select 1 as a')
    onTestFinished(async () => void (await observer.query('drop table changing')))
    const one = sceneOn(connect())
    onTestFinished(() => one.sql.end())
    const read = () => one.inWork(async () => Object.keys((await one.sql`select * from changing`)[0] ?? {}))
    await read()
    await observer.query('alter table changing add b int')
    expect(await read()).toEqual(['a', 'b'])
  })

  if (major === '4') {
    test('a batch is atomic, and rollback() and a tagged savepoint undo their own part', async () => {
      const insert = (name: string) => sql`insert into notes values (${name}) returning 1`
      await inWork(async () => {
        expect((await sql.batch([insert('a'), insert('b')])).map(({ count }) => count)).toEqual([1, 1])
        await expect(sql.batch([insert('undone'), insert('a')])).rejects.toMatchObject({ code: '23505', index: 1 })
        await sql.begin(async (tx) => {
          const savepoint = Reflect.get(tx, 'savepoint') as unknown as Sql
          await expect(savepoint`insert into notes values ('a')`).rejects.toThrow('one_name')
          await tx.begin((inner) => add(inner, 'rolled back').then(() => inner.rollback()))
          await add(tx, 'c')
        })
        const stopped = sql.begin((tx) => add(tx, 'x').then(() => tx.rollback().then(() => add(tx, 'y'))))
        await expect(stopped).rejects.toMatchObject({ code: 'TRANSACTION_ROLLED_BACK' })
      })
      expect(await names()).toEqual(['a', 'b', 'c'])
    })
  }

  test('transactions of Drizzle nest, and take their options', async () => {
    const operation = { scope: 'notes', key: randomUUID(), payload: null }
    const work = async () => {
      await db.transaction(
        async (tx: Db) => {
          await tx.insert(notes).values({ name: 'a', data: { n: 1 } })
          const nested = tx.transaction(async (inner: Db) => {
            await inner.insert(notes).values({ name: 'undone' })
            inner.rollback()
          })
          await expect(nested).rejects.toThrow('Rollback')
        },
        { isolationLevel: 'repeatable read' },
      )
      const reads = { isolationLevel: 'read committed', accessMode: 'read only', deferrable: true } as const
      const writing = db.transaction((tx: Db) => tx.insert(notes).values({ name: 'refused' }), reads)
      await expect(writing).rejects.toMatchObject({ cause: { code: '25006' } })
      await db.transaction((tx: Db) => tx.execute(raw`select 1`), { deferrable: true })
      const stricter = db.transaction(async () => {}, { isolationLevel: 'serializable' })
      await expect(stricter).rejects.toMatchObject({ cause: notATransaction })
      await db.insert(notes).values({ name: 'b' })
      return { rows: await db.select().from(notes), committed: await names() }
    }
    const rows = [
      { name: 'a', data: { n: 1 } },
      { name: 'b', data: null },
    ]
    const call = () => forDrizzle.once.transaction(operation, work, { isolation: 'repeatable read' })
    expect(await call()).toMatchObject({ replayed: false, value: { rows, committed: [] } })
    expect(await call()).toMatchObject({ replayed: true, value: { rows } })
  })

  test('once.in and startIn take transactions of postgres.js and of Drizzle, inside and outside a work', async () => {
    const job = once.define('notes.later', { handler: () => null })
    const begins: readonly ((use: (tx: never) => Promise<void>) => Promise<unknown>)[] = [
      (use) => sql.begin((tx) => use(tx as never)),
      (use) => plain.begin((tx) => tx.savepoint((inner) => use(inner as never))),
      (use) => db.transaction((tx: Db) => use(tx as never)),
      (use) => inWork(() => sql.begin((tx) => use(tx as never))),
      (use) => inWork((tx) => use(tx as never)),
      (use) => forDrizzle.inWork(() => db.transaction((tx: Db) => use(tx as never))),
    ]
    for (const begin of begins) {
      const operation = { scope: 'own', key: randomUUID(), payload: null }
      const kinds: unknown[] = []
      const use = (ends: boolean) => async (tx: never) => {
        const inside = once.in(tx)
        const claim = await inside.claim(operation)
        kinds.push(claim.kind === 'claimed' ? await job.startIn(tx, { ...operation, scope: 'jobs' }) : claim.kind)
        if (claim.kind !== 'claimed') return
        await inside.outbox.add({ topic: operation.key, payload: { a_b: true } })
        await inside.succeed(claim.claim, { a_b: true })
        if (!ends) throw failure
      }
      await expect(begin(use(false))).rejects.toBe(failure)
      await begin(use(true))
      await begin(use(true))
      expect(kinds).toEqual(['started', 'started', 'replay'])
      const added = await observer.query('select from effectively_once.outbox where topic = $1', [operation.key])
      expect(added.rowCount).toBe(1)
    }
  })

  test('once.in refuses sql itself, and an ended transaction whose connection is in another one', async () => {
    const message = { topic: 'never', payload: null }
    const one = sceneOn(connect())
    onTestFinished(() => one.sql.end())
    const { ended } = await one.sql.begin((tx) => tx.savepoint((inner) => ({ ended: inner })))
    await one.sql.begin(async () => {
      for (const given of [sql as never, db, ended]) {
        await expect(one.once.in(given as typeof ended).outbox.add(message)).rejects.toMatchObject(notATransaction)
      }
    })
  })

  test('in a work the unwrapped sql reads as always, and its writes are refused', async () => {
    await plain`create or replace function add_name() returns int language sql as $$ insert into notes (note_name) values ('function') returning 1 $$`
    const reserved = async (use: (one: typeof plain) => Promise<unknown>) => {
      const one = await plain.reserve()
      return await use(one as never).finally(() => one.release())
    }
    const rowsOfCursor = async (query: { cursor(): AsyncIterable<unknown[]> }) => {
      const all: unknown[] = []
      for await (const rows of query.cursor()) all.push(...rows)
      return all
    }
    const writes = [
      () => add(plain, 'query'),
      () => plain`${plain`delete from`} ${plain('notes')}`,
      () => plain`select add_name()`,
      () => rowsOfCursor(plain`select add_name()`),
      () => plain.begin((tx) => add(tx, 'begin')),
      () => plain.begin((tx) => tx.savepoint((inner) => inner`select add_name()`)),
      () => reserved((one) => add(one, 'reserve')),
    ]
    const reads = [
      () => plain`select 1 as n`,
      () => plain`select abs(${-1}::int) as n`,
      () => rowsOfCursor(plain`select abs(-1) as n`),
      () => plain.begin((tx) => tx`select abs(-1) as n`),
      () => reserved((one) => rowsOfCursor(one`select 1 as n`)),
      () => sql`select ${plain`1`} as n`,
    ]
    const work = once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, async () => {
      for (const write of writes) await expect(async () => await write()).rejects.toThrow(/tx.*guardedSql.*outside\(\)/)
      for (const read of reads) expect([...((await read()) as unknown[])]).toEqual([{ n: 1 }])
      await outside(() => add(plain, 'outside'))
      return null
    })
    await expect(work).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
    expect(await names()).toEqual(['outside'])
  })
})
