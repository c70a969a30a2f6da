/** Events that are added while a transaction or savepoint of the application is open. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { guardedPool, madeOrExisting, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, currentOutbox, type LiveWorkContext, outside, rejected } from '../../../src/index.ts'
import { handled } from '../../../src/shared/unawaited.ts'
import { sceneOn } from '../../adapters/stores/postgres-js/scene.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { DRIVERS } from '../../support/postgres-js.ts'

const database = await migratedDatabase()
const pool = guardedPool(new pg.Pool({ connectionString: database.url }))
const once = createOnce({ store: postgres(pool), quiet: true })
const IN_DOUBT = { code: 'NOT_A_TRANSACTION', message: expect.stringContaining('may or may not belong') }
const REFUSED = { code: 'NOT_A_TRANSACTION', message: expect.stringContaining('was not sent') }
const failure = new Error('a bad customer')

await pool.query('create table customers (name text primary key)')
beforeEach(() => pool.query('delete from customers; delete from effectively_once.outbox'))
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const operation = () => ({ scope: 'import', key: randomUUID(), payload: null })
const event = (topic: string) => currentOutbox().add({ topic, payload: null })
const run = (work: (context: LiveWorkContext<pg.PoolClient>) => Promise<unknown>) =>
  once.transaction(operation(), async (context) => void (await work(context)))

async function stored(): Promise<{ rows: string[]; events: string[] }> {
  const names = async (text: string) => (await pool.query(text)).rows.map(({ name }) => name)
  return {
    rows: await names('select name from customers order by 1'),
    events: await names('select topic as name from effectively_once.outbox order by 1'),
  }
}

async function store(name: string, inside: (client: pg.PoolClient) => Promise<unknown>): Promise<void> {
  const client = await pool.connect()
  try {
    await client.query('begin')
    await client.query('insert into customers values ($1)', [name])
    await inside(client)
    await client.query(name.startsWith('bad') ? 'rollback' : 'commit')
  } catch {
    await client.query('rollback')
  } finally {
    client.release()
  }
}

function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  const { promise: opened, resolve: open } = Promise.withResolvers<void>()
  return { opened, open }
}

/** Another branch adds its event while the transaction is open. */
function withBranch(transaction: (inside: () => Promise<void>) => Promise<unknown>): Promise<unknown> {
  const [begun, added] = [gate(), gate()]
  const inside = () => {
    begun.open()
    return added.opened
  }
  return Promise.all([transaction(inside), begun.opened.then(() => event('other')).then(added.open)])
}

describe('I6: on a client of a guarded pool', () => {
  const NAMES = ['ada', 'bad', 'eve']
  const GOOD = { rows: ['ada', 'eve'], events: ['ada', 'eve'] }

  test('an event of the handed outbox goes with its row', async () => {
    await run(async ({ outbox }) => {
      for (const topic of NAMES) await store(topic, () => outbox.add({ topic, payload: null }))
    })
    expect(await stored()).toEqual(GOOD)
  })

  test('concurrent transactions each keep or lose their own event', async () => {
    await run(() => Promise.all(NAMES.map((name) => store(name, () => event(name)))))
    expect(await stored()).toEqual(GOOD)
  })

  test('an event after a commit stays, although the next transaction rolls back', async () => {
    const quiet = (name: string) => store(name, async () => {})
    await run(() => Promise.all([quiet('ada').then(() => event('ada')), quiet('bad')]).then(() => event('end')))
    expect(await stored()).toEqual({ rows: ['ada'], events: ['ada', 'end'] })
  })

  test('the events before and after a failed statement are dropped', async () => {
    const inside = async (client: pg.PoolClient) => {
      await event('before')
      await client.query('select 1 / 0').catch(() => event('after'))
    }
    await run(() => store('bad', inside).then(() => event('end')))
    expect(await stored()).toEqual({ rows: [], events: ['end'] })
  })

  test('a client that is released with an error loses its event', async () => {
    await run(async () => {
      const client = await pool.connect()
      await client.query('begin')
      await client.query('select')
      await event('bad')
      client.release(failure)
    })
    expect((await stored()).events).toEqual([])
  })

  test.for<[string, () => Promise<unknown>]>([
    ['another branch', () => withBranch((inside) => store('bad', inside))],
    ['outside()', () => run(({ outbox }) => store('bad', () => outside(() => outbox.add({ topic: 'a', payload: 1 }))))],
  ])('an event of %s is not dropped: the work fails', async ([name, work]) => {
    await expect(name === 'outside()' ? work() : run(work)).rejects.toMatchObject(IN_DOUBT)
    expect(await stored()).toEqual({ rows: [], events: [] })
  })

  test('a rejection stands, because it commits nothing', async () => {
    const work = () => withBranch((inside) => store('bad', inside)).then(() => rejected('no'))
    expect(await once.transaction(operation(), work)).toMatchObject({ state: 'rejected' })
  })
})

describe('I6: an event after the rollback', () => {
  /** One branch throws, and the other continues when ROLLBACK has been called. */
  async function outlive(branch: (client: pg.PoolClient) => unknown, inCatch?: () => unknown): Promise<void> {
    const client = await pool.connect()
    const called = gate()
    await client.query('begin')
    const inserted = client.query("insert into customers values ('bad')")
    const late = called.opened.then(() => branch(client))
    try {
      await Promise.all([late, inserted.then(() => Promise.reject(failure))])
    } catch {
      const rolledBack = client.query('rollback')
      called.open()
      await Promise.all([rolledBack, late])
      await inCatch?.()
    } finally {
      client.release()
    }
  }

  test('by a branch of the transaction fails the work', async () => {
    await expect(run(() => outlive(() => event('bad')))).rejects.toMatchObject(IN_DOUBT)
    expect(await stored()).toEqual({ rows: [], events: [] })
  })

  test('through once.in is refused', async () => {
    const add = async (client: pg.PoolClient) => await once.in(client).outbox.add({ topic: 'bad', payload: null })
    await expect(run(() => outlive(add))).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
    expect(await stored()).toEqual({ rows: [], events: [] })
  })

  test('by the catch block stays', async () => {
    await run(() => outlive(String, () => event('caught')))
    expect(await stored()).toEqual({ rows: [], events: ['caught'] })
  })

  test.for([undefined, failure])('by the caller of release(%s) stays', async (error) => {
    await run(async () => {
      const client = await pool.connect()
      await client.query('begin')
      await client.query('select 1 / 0').catch(async () => error ?? (await client.query('rollback')))
      client.release(error)
      await event('released')
    })
    expect((await stored()).events).toEqual(['released'])
  })
})

describe('I6: a savepoint', () => {
  async function undo(client: pg.PoolClient, inside: () => Promise<unknown>): Promise<void> {
    await client.query('savepoint part')
    await inside()
    await client.query('rollback to part')
  }

  test('around an event fails the work, on tx and on a client', async () => {
    await expect(run(({ tx }) => undo(tx, () => event('bad')))).rejects.toMatchObject(IN_DOUBT)
    await expect(run(() => store('ada', (client) => undo(client, () => event('bad'))))).rejects.toMatchObject(IN_DOUBT)
  })

  test('refuses the event of a branch whose read was under way at the rollback', async () => {
    const outlive = async (client: pg.PoolClient) => {
      let late: Promise<unknown> | undefined
      // The branch fails before the rollback has ended, so it needs its handler from the start.
      await undo(client, async () => void (late = handled(client.query('select').then(() => event('bad')))))
      await expect(late).rejects.toMatchObject(REFUSED)
    }
    await run(({ tx }) => outlive(tx))
    await run(() => store('ada', outlive))
    expect(await stored()).toEqual({ rows: ['ada'], events: [] })
  })

  test.for(['tx', 'a client'])(
    'on %s refuses the branches of each rollback to it, and not their caller',
    async (on) => {
      const use = async (client: pg.PoolClient) => {
        await client.query('savepoint part')
        for (const name of ['first', 'second']) {
          let isOver = false
          const over = eventually('the rollback is over', () => isOver)
          const writes = [() => event('bad'), () => client.query("insert into customers values ('bad')")]
          const late = writes.map((write) => over.then<unknown>(write).catch((error: unknown) => error))
          await client.query('select 1 / 0').catch(async () => {
            await client.query('rollback to part')
            await client.query('select')
          })
          isOver = true
          expect(await Promise.all(late)).toMatchObject([REFUSED, REFUSED])
          await client.query('insert into customers values ($1)', [name])
        }
        await event('end')
      }
      await run(({ tx }) => (on === 'tx' ? use(tx) : store('zoe', use)))
      expect(await stored()).toEqual({ rows: on === 'tx' ? ['second'] : ['second', 'zoe'], events: ['end'] })
    },
  )

  test('refuses the rows and jobs of its branches also after the commit of the work', async () => {
    const mail = once.define('mail', { key: (id: string) => id, handler() {} })
    const end = gate()
    let late: Promise<unknown>[] = []
    await run(({ tx }) =>
      undo(tx, async () => {
        const writes = [() => mail.add('bad'), () => pool.query("insert into customers values ('bad')")]
        late = writes.map((write) =>
          end.opened
            .then(() => pool.query('select'))
            .then<unknown>(write)
            .catch((error: unknown) => error),
        )
      }),
    )
    end.open()
    expect(await Promise.all(late)).toMatchObject([REFUSED, REFUSED])
  })

  test('keeps the event of the catch block if such a branch adds none', async () => {
    await run(async ({ tx }) => {
      await undo(tx, async () => void tx.query("insert into customers values ('bad')"))
      await event('caught')
    })
    expect(await stored()).toEqual({ rows: [], events: ['caught'] })
  })

  test('keeps an event beside a rollback that no statement precedes', async () => {
    await run(async ({ tx }) => {
      await tx.query('savepoint part')
      await tx.query("insert into customers values ('bad')")
      await Promise.all([tx.query('rollback to part'), event('beside')])
    })
    expect(await stored()).toEqual({ rows: [], events: ['beside'] })
  })

  test('leaves the events before and after it', async () => {
    await run(async ({ tx }) => {
      await event('before')
      await undo(tx, () => tx.query('select'))
      await event('after')
    })
    expect((await stored()).events).toEqual(['after', 'before'])
  })

  test('of madeOrExisting drops the event of a resource that existed', async () => {
    await run(async ({ tx }) => {
      for (const topic of ['first', 'second']) {
        const make = () => event(topic).then(() => tx.query("insert into customers values ('ada')"))
        await madeOrExisting(tx, { constraint: 'customers_pkey', make, existing: async () => 'ada' })
      }
    })
    expect(await stored()).toEqual({ rows: ['ada'], events: ['first'] })
  })
})

describe('I6: a statement that is under way at a rollback', () => {
  const UNDONE = { code: 'NOT_A_TRANSACTION', message: expect.stringContaining('was under way') }
  const INSERT = "insert into customers values ('bad')"
  type Use = (client: pg.PoolClient) => Promise<void>
  const onClient = async (use: Use) => {
    const client = await pool.connect()
    await use(client).finally(() => client.release())
  }

  describe.for<[string, string, string, (tx: pg.PoolClient, use: Use) => Promise<void>]>([
    ['of a transaction', 'begin', 'rollback', (_, use) => onClient(use)],
    ['to a savepoint on tx', 'savepoint part', 'rollback to part', (tx, use) => use(tx)],
    ['to a savepoint on a client', 'savepoint part', 'rollback to part', (_, use) => store('ada', use)],
  ])('%s', ([, begin, rollback, on]) => {
    async function endOf(before: string, underWay: string): Promise<unknown> {
      let end: unknown
      const use: Use = async (client) => {
        await client.query(begin)
        await client.query(before)
        const branch = client.query(underWay).then(
          ({ command }) => command,
          (error: unknown) => error,
        )
        await client.query(rollback)
        end = await branch
      }
      await run(({ tx }) => on(tx, use).then(() => event('caught')))
      const { rows, events } = await stored()
      expect([rows.includes('bad'), events]).toEqual([false, ['caught']])
      return end
    }

    test('fails if it writes, and the work goes on', async () => {
      expect(await endOf('select', INSERT)).toMatchObject(UNDONE)
    })

    test('fails if an earlier write is undone', async () => {
      expect(await endOf(INSERT, 'select')).toMatchObject(UNDONE)
    })

    test('returns its result if nothing was written', async () => {
      expect(await endOf('select', 'select')).toBe('SELECT')
    })
  })

  test('fails also on the pool, if the savepoint is on tx', async () => {
    const holder = await pool.connect()
    onTestFinished(() => holder.release(true))
    await holder.query('select pg_advisory_lock(87)')
    const waiting = 'select from pg_stat_activity where pg_backend_pid() = any(pg_blocking_pids(pid))'
    await run(async ({ tx }) => {
      await tx.query('savepoint part')
      const branch = pool.query("insert into customers select 'bad' from pg_advisory_xact_lock(87)")
      const isWaiting = async () => (await holder.query(waiting)).rowCount === 1
      await eventually('the branch waits', isWaiting)
      await Promise.all([tx.query('rollback to part'), holder.query('select pg_advisory_unlock(87)')])
      await expect(branch).rejects.toMatchObject(UNDONE)
      await pool.query("insert into customers values ('ada')")
    })
    expect((await stored()).rows).toEqual(['ada'])
  })
})

describe.for(Object.entries(DRIVERS))('I6: on postgres.js %s', ([, driver]) => {
  const { sql, inWork } = sceneOn(driver(database.url, {}))
  afterAll(() => sql.end())
  const fail = (topic: string) => event(topic).then(() => Promise.reject(failure))

  test('transactions and savepoints drop the events of their callbacks', async () => {
    await inWork(async () => {
      await Promise.allSettled([
        sql.begin(() => fail('thrown')),
        sql.begin((inner) => event('refused').then(() => inner`select 1 / 0`)),
        sql.begin((inner) => inner.savepoint(() => event('nested')).then(() => fail('outer'))),
        sql.begin((inner) => inner.savepoint(() => fail('part')).catch(() => event('kept'))),
      ])
    })
    await inWork(async (tx) => void (await tx.savepoint(() => fail('on-tx')).catch(() => event('last'))))
    expect((await stored()).events).toEqual(['kept', 'last'])
  })

  test('a branch that outlives its callback loses its event, and the catch block keeps its own', async () => {
    await inWork(async () => {
      const caught = gate()
      let late: Promise<unknown> | undefined
      const callback = () => {
        late = caught.opened.then(() => event('late'))
        return Promise.all([late, Promise.reject(failure)])
      }
      await sql.begin(callback).catch(() => event('caught').then(caught.open))
      await late
    })
    expect((await stored()).events).toEqual(['caught'])
  })

  test('a branch that outlives its callback writes no row, also after the commit of the work', async () => {
    const [caught, committed] = [gate(), gate()]
    let late: Promise<unknown>[] = []
    await inWork(async () => {
      const callback = () => {
        const insert = () => sql`insert into customers values ('late')`
        late = [caught, committed].map(({ opened }) => opened.then(insert).catch((error: unknown) => error))
        return Promise.reject(failure)
      }
      await sql.begin(callback).catch(caught.open)
      await late[0]
      await sql`insert into customers values ('ada')`
    })
    committed.open()
    expect([await Promise.all(late), (await stored()).rows]).toMatchObject([[REFUSED, REFUSED], ['ada']])
  })

  test('an event of another branch fails the work', async () => {
    const undone = (inside: () => Promise<void>) =>
      sql.begin(() => inside().then(() => Promise.reject(failure))).catch(() => {})
    await expect(inWork(async () => void (await withBranch(undone)))).rejects.toMatchObject(IN_DOUBT)
  })
})
