/** The application's own pool in the transaction of a work: each rule of transactions holds as on a pool of its own. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import express from 'express'
import pg from 'pg'
import Cursor from 'pg-cursor'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../../../src/adapters/frameworks/express/index.ts'
import { guardedPool, outside, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { eventually } from '../../../../support/eventually.ts'
import { listen } from '../../../../support/http/adapters/node.ts'
import { send } from '../../../../support/http/client.ts'

let database: Awaited<ReturnType<typeof migratedDatabase>>
/** Sees committed rows only. */
let observer: pg.Pool

beforeAll(async () => {
  database = await migratedDatabase()
  observer = new pg.Pool({ connectionString: database.url, max: 2 })
  await observer.query(`
    create table written (name text not null);
    create function write(name text) returns void language sql as 'insert into written values (name)'`)
})
afterAll(async () => {
  await observer.end()
  await database.drop()
})
beforeEach(() => observer.query('truncate written'))

const written = async (): Promise<string[]> =>
  (await observer.query('select name from written order by name')).rows.map(({ name }) => name)

describe.each([{ max: 1 }, { max: 4, pipeline: true }])('a guarded pool with %o', (options) => {
  let pool: pg.Pool
  let once: LiveOnce<pg.PoolClient>
  beforeAll(() => {
    pool = guardedPool(new pg.Pool({ connectionString: database.url, ...options }))
    once = createOnce({ store: postgres(pool, { acquireTimeoutMs: 2_000 }) })
  })
  afterAll(() => pool.end())

  const insert = (name: string, on: Pick<pg.Pool, 'query'> = pool) =>
    on.query('insert into written values ($1)', [name])

  /** A transaction as applications write it. */
  async function inTransaction<T>(work: (client: pg.PoolClient) => Promise<T>, begin = 'begin'): Promise<T> {
    const client = await pool.connect()
    try {
      await client.query(begin)
      const result = await work(client)
      await client.query('commit')
      return result
    } catch (error) {
      await client.query('rollback')
      throw error
    } finally {
      client.release()
    }
  }

  const run = <T>(work: (tx: pg.PoolClient) => Promise<T>, isolation?: 'serializable') =>
    once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, ({ tx }) => work(tx) as Promise<null>, {
      isolation,
    })
  const failed = new Error('the work failed')

  test('the writes of a work are committed with it, and rolled back with it', async () => {
    await run(async () => {
      await insert('query')
      await inTransaction((client) => insert('own transaction', client))
      expect(await written()).toEqual([])
    })
    expect(await written()).toEqual(['own transaction', 'query'])
    const failing = run(async () => {
      await insert('lost')
      await inTransaction((client) => insert('lost too', client))
      throw failed
    })
    await expect(failing).rejects.toBe(failed)
    expect(await written()).toEqual(['own transaction', 'query'])
  })

  test('a repeat gets the outcome and writes nothing, also where two of them run at once', async () => {
    const attempt = (key: string) =>
      once.transaction(
        { scope: ['repeats', JSON.stringify(options)], key, payload: null },
        async () => {
          await inTransaction((client) => insert(key, client))
          await insert(key)
          return key
        },
        { whenInProgress: 'wait' },
      )
    const outcomes = [...(await Promise.all([attempt('a'), attempt('a'), attempt('b')])), await attempt('a')]
    expect(outcomes.map(({ value }) => value)).toEqual(['a', 'a', 'b', 'a'])
    expect(outcomes.filter(({ replayed }) => !replayed)).toHaveLength(2)
    expect(await written()).toEqual(['a', 'a', 'b', 'b'])
  })

  test('outside of a work it is the plain pool', async () => {
    await insert('plain')
    await expect(
      inTransaction(async (client) => {
        await insert('undone', client)
        throw failed
      }),
    ).rejects.toBe(failed)
    expect(await written()).toEqual(['plain'])
    expect(pool).toBeInstanceOf(pg.Pool)
  })

  test('a caught error costs its statement only', async () => {
    await run(async () => {
      await insert('before')
      await expect(pool.query('insert into nowhere values (1)')).rejects.toMatchObject({ code: '42P01' })
      await insert('after')
    })
    expect(await written()).toEqual(['after', 'before'])
  })

  test('a rollback inside undoes its own transaction only', async () => {
    await run(async () => {
      await insert('before')
      await expect(
        inTransaction(async (client) => {
          await insert('undone', client)
          throw failed
        }),
      ).rejects.toBe(failed)
      await insert('after')
    })
    expect(await written()).toEqual(['after', 'before'])
  })

  test('a failed transaction refuses statements until it is ended, and its COMMIT says ROLLBACK', async () => {
    const work = run(async () => {
      const client = await pool.connect()
      await client.query('begin')
      await insert('undone', client)
      await expect(client.query('select 1 / 0')).rejects.toMatchObject({ code: '22012' })
      await insert('an entry in a log')
      await expect(client.query('select 1')).rejects.toMatchObject({ code: '25P02' })
      expect(await client.query('commit')).toMatchObject({ command: 'ROLLBACK' })
      await insert('after', client)
      expect((await client.query('select name from written')).rows).toHaveLength(2)
      client.release()
    })
    await expect(work).rejects.toThrow('A COMMIT ended as a rollback')
  })

  test('savepoints of the application work inside its transaction', async () => {
    await run(() =>
      inTransaction(async (client) => {
        await client.query('savepoint a')
        await expect(client.query('insert into nowhere values (1)')).rejects.toThrow('nowhere')
        await client.query('rollback to savepoint a')
        await insert('kept', client)
        await client.query('release savepoint a')
      }),
    )
    expect(await written()).toEqual(['kept'])
  })

  test('a rollback to a savepoint may not undo the commit of another client', async () => {
    const goesBack = (...texts: readonly string[]) =>
      run(() =>
        inTransaction(async (client) => {
          await client.query('savepoint a')
          await insert('reported as committed')
          for (const text of texts) await client.query(text)
        }),
      )
    await goesBack('release a', 'savepoint A', 'rollback to a')
    expect(await written()).toEqual(['reported as committed'])
    const refused = { code: 'NOT_A_TRANSACTION' }
    await expect(goesBack('rollback to savepoint a')).rejects.toMatchObject(refused)
    await expect(goesBack('savepoint a', 'release savepoint a', 'rollback to a')).rejects.toMatchObject(refused)
    expect(await written()).toEqual(['reported as committed'])
  })

  test('a savepoint on tx works with queries of the pool before it, inside it and after it', async () => {
    await once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, async ({ tx }) => {
      await insert('before')
      await tx.query('savepoint a')
      await insert('undone')
      await tx.query('rollback to a')
      await inTransaction((client) => insert('inside', client))
      await insert('inside too')
      await tx.query('release a')
      await insert('later')
    })
    expect(await written()).toEqual(['before', 'inside', 'inside too', 'later'])
  })

  test('two concurrent transactions take turns, and one rolls back alone', async () => {
    await run(async () => {
      const results = await Promise.allSettled([
        inTransaction(async (client) => {
          await insert('undone', client)
          await client.query('select pg_sleep(0.02)')
          throw failed
        }),
        inTransaction(async (client) => {
          await insert('kept', client)
          await insert('kept too', client)
        }),
        insert('by itself'),
      ])
      expect(results.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled'])
    })
    expect(await written()).toEqual(['by itself', 'kept', 'kept too'])
  })

  test('a function that was not passed the transaction is let in while its caller waits for it', async () => {
    await run(() =>
      inTransaction(async (client) => {
        await insert('passed', client)
        await insert('not passed')
        await inTransaction((inner) => insert('a transaction of its own', inner))
      }),
    )
    expect(await written()).toEqual(['a transaction of its own', 'not passed', 'passed'])
  })

  test('a rollback that undoes the commit of another client fails the work; reads are harmless', async () => {
    const forgets = (forgotten: () => Promise<unknown>) =>
      run(async () => {
        await inTransaction(async () => {
          await forgotten()
          throw failed
        }).catch(() => {})
        await insert('after')
      })
    await expect(forgets(() => insert('reported as committed'))).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
    await expect(forgets(() => pool.query("select write('by a function')"))).rejects.toMatchObject({
      message: expect.stringContaining('that another client or tx had made'),
    })
    expect(await written()).toEqual([])
    await forgets(() => pool.query('select count(*) from written'))
    expect(await written()).toEqual(['after'])
  })

  test('a statement or a transaction that the work does not wait for belongs to it', async () => {
    await run(async () => {
      void insert('query')
      void inTransaction(async (client) => {
        await insert('transaction', client)
        await client.query('select pg_sleep(0.02)')
        await insert('its second statement', client)
      })
    })
    expect(await written()).toEqual(['its second statement', 'query', 'transaction'])
  })

  test('a statement on tx itself is not lost if a concurrent one fails', async () => {
    await run(async (tx) => {
      await insert('on tx', tx)
      await expect(pool.query('select 1 / 0')).rejects.toMatchObject({ code: '22012' })
      await insert('on tx between two failures', tx)
      await expect(pool.query('select 1 / 0')).rejects.toMatchObject({ code: '22012' })
    })
    expect(await written()).toEqual(['on tx', 'on tx between two failures'])
    const mixed = run(async (tx) => {
      await inTransaction(async () => {
        await insert('lost', tx)
        throw failed
      }).catch(() => {})
    })
    await expect(mixed).rejects.toThrow('that another client or tx had made')
  })

  test('a client may be released before its last statements are answered', async () => {
    await run(async () => {
      const client = await pool.connect()
      void client.query('begin')
      void insert('kept', client)
      void client.query('commit')
      client.release()
    })
    expect(await written()).toEqual(['kept'])
  })

  test('a transaction that is left open ends with the time limit of the work, and reports the first error', async () => {
    let caught: unknown
    let hasBegun = false
    const cutOff = () =>
      inTransaction((client) => {
        hasBegun = true
        return client.query('select pg_sleep(30)')
      }).catch((error: unknown) => {
        if (hasBegun) caught = error
      })
    // On a busy machine the time may be over before the transaction has begun.
    while (!hasBegun) {
      const slow = once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, cutOff, { timeoutMs: 100 })
      await expect(slow).rejects.toMatchObject({ code: 'TOO_BUSY' })
    }
    await eventually('the statement was cut off', () => caught !== undefined)
    expect(String(caught)).not.toContain('NOT_A_TRANSACTION')
    await expect(
      once.transaction(
        { scope: 'shop', key: randomUUID(), payload: null },
        async () => {
          await (await pool.connect()).query('begin')
        },
        { timeoutMs: 100 },
      ),
    ).rejects.toMatchObject({ code: 'TOO_BUSY' })
  })

  test('a client that is released with its transaction open fails the work', async () => {
    const leaking = run(async () => {
      const client = await pool.connect()
      await client.query('begin')
      await insert('never committed', client)
      client.release()
    })
    await expect(leaking).rejects.toThrow('released with its transaction open')
    expect(await written()).toEqual([])
  })

  test('an advisory lock is kept until the work is committed, and text that names one is left alone', async () => {
    const others = async () => (await observer.query('select pg_try_advisory_xact_lock(7) as had')).rows[0].had
    await run(async () => {
      const client = await pool.connect()
      await client.query({ name: 'lock', text: 'select pg_advisory_lock($1)', values: [7] })
      await client.query("insert into written values ('pg_advisory_lock(7)')")
      await client.query('select pg_advisory_unlock(7)')
      client.release()
      expect(await others()).toBe(false)
    })
    expect(await others()).toBe(true)
    expect(await written()).toEqual(['pg_advisory_lock(7)'])
  })

  test('SET LOCAL ends with the transaction of the application', async () => {
    const settings = async (on: Pick<pg.Pool, 'query'> = pool) =>
      (await on.query("select current_setting('app.tenant', true) as tenant, current_setting('work_mem') as memory"))
        .rows[0]
    await run(async () => {
      const before = await settings()
      await inTransaction(async (client) => {
        await client.query("set local work_mem = '1234kB'")
        await client.query('select set_config($1, $2, true)', ['app.tenant', 'acme'])
        expect(await settings(client)).toEqual({ tenant: 'acme', memory: '1234kB' })
      })
      expect(await settings()).toEqual({ tenant: '', memory: before.memory })
      await pool.query("set local work_mem = '1234kB'")
      expect((await settings()).memory).toBe(before.memory)
    })
  })

  test('SET LOCAL of the role and the search path ends with the transaction of the application', async () => {
    const asked = 'select current_user as role, current_schema() as schema'
    await run(async () => {
      const before = await pool.query(asked)
      await inTransaction(async (client) => {
        await client.query('set local role pg_monitor; set local search_path to pg_catalog')
        expect((await client.query(asked)).rows).toEqual([{ role: 'pg_monitor', schema: 'pg_catalog' }])
      })
      expect((await pool.query(asked)).rows).toEqual(before.rows)
    })
  })

  test('hundreds of savepoints keep the right rows and do not pile up locks', async () => {
    const locks =
      "select count(*)::int as held from pg_locks where pid = pg_backend_pid() and locktype = 'transactionid'"
    await run(async () => {
      for (let n = 0; n < 100; n++) {
        await insert('kept')
        await inTransaction((client) => insert('kept', client))
        await inTransaction((client) => insert('undone', client).then(() => Promise.reject(failed))).catch(() => {})
        await pool.query('insert into written values (null)').catch(() => {})
      }
      expect((await pool.query(locks)).rows).toEqual([{ held: 1 }])
    })
    expect(await written()).toEqual(Array.from({ length: 200 }, () => 'kept'))
  })

  test('a released client that is used after the work does not keep a connection', async () => {
    const clients: pg.PoolClient[] = []
    await run(() => inTransaction(async (client) => clients.push(client)))
    await insert('late', clients[0])
    expect([await written(), pool.idleCount]).toEqual([['late'], pool.totalCount])
  })

  test('deferred constraints are checked at the COMMIT of the application, and stay deferred', async () => {
    await pool.query(`
      create table parent (id int primary key);
      create table child (parent int references parent deferrable initially deferred)`)
    onTestFinished(async () => void (await pool.query('drop table child, parent')))
    const family = (id: number, hasParent: boolean) =>
      inTransaction(async (client) => {
        await client.query('insert into child values ($1)', [id])
        if (hasParent) await client.query('insert into parent values ($1)', [id])
      })
    await run(async () => {
      await family(1, true)
      await expect(family(2, false)).rejects.toMatchObject({ code: '23503' })
      await family(3, true)
    })
    expect((await observer.query('select parent from child order by parent')).rows).toEqual([
      { parent: 1 },
      { parent: 3 },
    ])
  })

  test('a transaction has the isolation that it asks for, or is refused', async () => {
    const strict = () => inTransaction((client) => insert('strict', client), 'begin isolation level serializable')
    await run(() => strict().then(() => {}), 'serializable')
    await expect(run(strict)).rejects.toThrow("isolation: 'serializable'")
    const later = () =>
      inTransaction(async (client) => {
        await client.query('set transaction isolation level repeatable read')
        await insert('strict too', client)
      })
    await run(later, 'serializable')
    await expect(run(later)).rejects.toThrow("isolation: 'repeatable read'")
    expect(await written()).toEqual(['strict', 'strict too'])
  })

  test('a read-only transaction refuses writes, and later statements may write', async () => {
    await run(async () => {
      const reading = inTransaction((client) => insert('refused', client), 'start transaction read only')
      await expect(reading).rejects.toMatchObject({ code: '25006' })
      await inTransaction((client) => client.query('select 1'), 'begin read only')
      await insert('after')
    })
    expect(await written()).toEqual(['after'])
  })

  test('a text that mixes transaction control with other statements is not sent', async () => {
    const texts = [
      "begin; insert into written values ('x'); commit",
      "insert into written values ('x'); commit",
      'commit and chain',
      "prepare transaction 'x'",
      'listen news',
    ]
    await run(async () => {
      for (const text of texts) {
        await expect(pool.query(text)).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
      }
      await pool.query("insert into written values ('a'); insert into written values ('b')")
    })
    expect(await written()).toEqual(['a', 'b'])
  })

  test('BEGIN and COMMIT by pool.query meet the same connection', async () => {
    await run(async () => {
      await pool.query('begin')
      await insert('undone')
      await pool.query('rollback')
      await pool.query('begin')
      await insert('kept')
      await pool.query('commit')
    })
    expect(await written()).toEqual(['kept'])
  })

  test('callbacks are answered in the context of their caller', async () => {
    const request = new AsyncLocalStorage<string>()
    const called = <T>(call: (done: (error: Error | null | undefined, ...answer: T[]) => void) => void) =>
      new Promise<T[]>((resolve, reject) => {
        call((error, ...answer) => (error === null || error === undefined ? resolve(answer) : reject(error)))
      })
    const work = () =>
      run(async () => {
        const [client, release] = await called<never>((done) => pool.connect(done as never))
        await called((done) =>
          (client as unknown as pg.PoolClient).query('insert into written values ($1)', ['client'], (error) => {
            expect(request.getStore()).toBe('acme')
            // Belongs to the same transaction.
            pool.query("insert into written values ('pool')", (nested) => done(error ?? nested))
          }),
        )
        ;(release as unknown as () => void)()
        await expect(called((done) => pool.query('select 1 / 0', done))).rejects.toMatchObject({ code: '22012' })
        throw failed
      })
    await expect(request.run('acme', work)).rejects.toBe(failed)
    expect(await written()).toEqual([])
  })

  test('concurrent works keep their writes apart', async () => {
    await Promise.all(
      Array.from({ length: 12 }, (_, n) =>
        run(async () => {
          await insert(`${n}`)
          await inTransaction((client) => insert(`${n}`, client))
          if (n % 3 === 0) throw failed
        }).catch((error: unknown) => expect(error).toBe(failed)),
      ),
    )
    const kept = [1, 2, 4, 5, 7, 8, 10, 11].flatMap((n) => [`${n}`, `${n}`])
    expect(await written()).toEqual(kept.toSorted())
  })

  describe('on a route', () => {
    async function answers(handler: express.RequestHandler, key: string = randomUUID()): Promise<number> {
      const app = express()
      app.post('/orders', idempotency(once, { scope: () => 'acme', onError: () => {} }), handler)
      app.use(((_error, _req, res, _next) => {
        res.status(500).end()
      }) as express.ErrorRequestHandler)
      const served = await listen(http.createServer(app))
      try {
        return (await send(served.port, { path: '/orders', key, body: '{}' })).status
      } finally {
        await served.close()
      }
    }

    test('an error answer keeps nothing, also where a service had committed', async () => {
      for (const status of [400, 503]) {
        const answered = await answers(async (_req, res) => {
          await inTransaction((client) => insert('lost', client))
          res.status(status).end()
        })
        expect(answered).toBe(status)
      }
      expect(await written()).toEqual([])
    })

    test('a deadlock that the application turns into 400 is answered with 503', async () => {
      const answered = await answers(async (_req, res) => {
        await insert('before')
        await pool.query("do $$ begin raise using errcode = '40P01'; end $$").catch(() => res.status(400).end())
      })
      expect([answered, await written()]).toEqual([503, []])
    })

    test('an error answer is kept if a rollback undid a committed write', async () => {
      const answered = await answers(async (_req, res) => {
        await inTransaction(async () => {
          await insert('reported as committed')
          throw failed
        }).catch(() => res.status(400).end())
      })
      expect(answered).toBe(400)
      expect(await written()).toEqual([])
    })

    test('a query after the answer sees the writes of the request, and commits by itself', async () => {
      let after = Promise.resolve(0)
      const answered = await answers(async (_req, res) => {
        const client = await pool.connect()
        await insert('order')
        const closed = new Promise((resolve) => res.once('close', resolve))
        after = closed.then(async () => {
          const { rowCount } = await client.query('select from written')
          client.release()
          await inTransaction((own) => insert('mail', own))
          return Number(rowCount)
        })
        res.status(201).end()
      })
      expect([answered, await after]).toEqual([201, 1])
      expect(await written()).toEqual(['mail', 'order'])
    })
  })

  const onMoreThanOne = options.max === 1 ? undefined : test
  onMoreThanOne?.('outside() commits by itself', async () => {
    const failing = run(async () => {
      await insert('lost')
      await outside(() => insert('a failed attempt'))
      await insert('lost too')
      throw failed
    })
    await expect(failing).rejects.toBe(failed)
    expect(await written()).toEqual(['a failed attempt'])
  })

  // pg takes no cursors on a pipelining client.
  const withCursors = options.pipeline === true ? undefined : test
  withCursors?.('a cursor reads while others wait for it', async () => {
    await run(async () => {
      const client = await pool.connect()
      const cursor = client.query(new Cursor('select generate_series(1, 5) as n'))
      const concurrent = insert('concurrent')
      const rows = [...(await cursor.read(3)), ...(await cursor.read(3))]
      expect(rows).toHaveLength(5)
      await cursor.close()
      await concurrent
      const failing = client.query(new Cursor('select 1 / (n - 2) from generate_series(1, 5) as n'))
      await expect(failing.read(5)).rejects.toMatchObject({ code: '22012' })
      client.release()
    })
    expect(await written()).toEqual(['concurrent'])
  })
})

test('a guarded pool that is not the pool of the store is refused inside a work', async () => {
  const pool = guardedPool(new pg.Pool({ connectionString: database.url }))
  const once = createOnce({ store: postgres(observer) })
  const running = once.transaction({ scope: 'shop', key: 'other', payload: null }, async () => {
    await pool.query("insert into written values ('unprotected')")
  })
  await expect(running).rejects.toThrow('Pass the same guarded pool to postgres()')
  await pool.query("insert into written values ('plain')")
  expect(await written()).toEqual(['plain'])
  await pool.end()
})

test('a connection that was opened during a work does not bring the callbacks of others into its transaction', async () => {
  const pool = guardedPool(new pg.Pool({ connectionString: database.url, max: 2 }))
  const once = createOnce({ store: postgres(pool) })
  const { promise: opened, resolve: open } = Promise.withResolvers<void>()
  const elsewhere = opened
    .then(() => pool.connect())
    .then(
      (client) =>
        new Promise((resolve, reject) => {
          client.query('select 1', () => {
            client.release()
            pool.query("insert into written values ('elsewhere')").then(resolve, reject)
          })
        }),
    )
  const failing = once.transaction({ scope: 'shop', key: 'callbacks', payload: null }, async () => {
    // On a second connection, like every statement of the store outside the work.
    const before = pool.totalCount
    await once.migrate()
    expect([before, pool.totalCount]).toEqual([1, 2])
    open()
    await elsewhere
    throw new Error('the work failed')
  })
  await expect(failing).rejects.toThrow('the work failed')
  expect(await written()).toEqual(['elsewhere'])
  await pool.end()
})
