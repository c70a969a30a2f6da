/** Code that outlives its work, and goes on using the guarded pool. */
import { randomUUID } from 'node:crypto'
import { EventEmitter, once as event } from 'node:events'
import http from 'node:http'
import express from 'express'
import session from 'express-session'
import pg from 'pg'
import Cursor from 'pg-cursor'
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { idempotency } from '../../../../../src/adapters/frameworks/express/index.ts'
import { idempotency as onFetch } from '../../../../../src/adapters/frameworks/fetch/index.ts'
import { createLedger } from '../../../../../src/adapters/ledger/index.ts'
import { guardedPool, outside, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, rejected } from '../../../../../src/index.ts'
import { memoryBroker } from '../../../../../tools/memory/broker/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { eventually } from '../../../../support/eventually.ts'
import { listen } from '../../../../support/http/adapters/node.ts'
import { send } from '../../../../support/http/client.ts'
import { QUICK } from '../../../../support/scenes/inbox.ts'

const database = await migratedDatabase()
const pool = guardedPool(new pg.Pool({ connectionString: database.url }))
const once = createOnce({ store: postgres(pool) })
await pool.query(`
  create table written (name text constraint twin check (true));
  create table pair (n int constraint twin unique deferrable initially deferred);
  create function log() returns void language sql as $$ insert into written values ('log') $$;
  create table session (id text primary key, data json, saves int default 1)`)
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const REFUSED = expect.stringContaining('has failed or was rolled back')
const failed = new Error('the work failed')
const ignore = () => {}
const operation = () => ({ scope: 'shop', key: randomUUID(), payload: null })
const insert = (name: string, on: Pick<pg.Pool, 'query'> = pool) => on.query('insert into written values ($1)', [name])
const read = () => pool.query('select from written')
const written = async () => (await pool.query('select name from written order by name')).rows.map(({ name }) => name)
/** A deferred constraint that shares its name with an immediate one is checked only at the COMMIT of the work. */
const failAtCommit = () => pool.query('insert into pair values (1), (1)')
const loseConnection = () => pool.query('select pg_terminate_backend(pg_backend_pid())')

// One test leaves dozens of branches that wait for the same signal.
const signals = new EventEmitter().setMaxListeners(0)
let branches: Promise<string>[] = []
beforeEach(async () => {
  branches = []
  await pool.query('delete from written')
})

/** Starts a branch that waits for `resume()`. */
function leave(branch: () => Promise<unknown> = () => insert('late')): void {
  branches.push(
    event(signals, 'resume')
      .then(branch)
      .then(() => 'sent', String),
  )
}

function resume(): Promise<string[]> {
  signals.emit('resume')
  return Promise.all(branches)
}

test('late queries of a failed work are refused in every form, except in outside()', async () => {
  const work = once.transaction(operation(), async () => {
    const [held, released] = [await pool.connect(), await pool.connect()]
    released.release()
    for (const on of [pool, held, released]) leave(() => insert('late', on))
    leave(() => pool.connect())
    leave(() => new Promise((_, reject) => pool.query("insert into written values ('late')", reject)))
    leave(() => held.query(new Cursor('select 1')).read(1))
    leave(() => held.query('rollback').finally(() => held.release()))
    leave(async () => void insert('not awaited'))
    leave(() => outside(() => insert('outside')))
    throw failed
  })
  await expect(work).rejects.toBe(failed)
  expect(await resume()).toEqual([...Array(6).fill(REFUSED), 'sent', 'sent', 'sent'])
  expect(await written()).toEqual(['outside'])
})

test.each<[string, () => unknown]>([
  ['rejects', () => rejected('no')],
  ['fails at COMMIT', () => failAtCommit().then(ignore)],
])('a late write of a work that %s is refused', async (_, end) => {
  const work = () => {
    leave()
    return end() as null
  }
  await once.transaction(operation(), work).catch(ignore)
  expect([await resume(), await written()]).toEqual([[REFUSED], []])
})

test('a late read of a failed work is refused too', async () => {
  const work = () => {
    leave(read)
    throw failed
  }
  await once.transaction(operation(), work).catch(ignore)
  expect(await resume()).toEqual([REFUSED])
})

test('of a lost attempt, its successor and a duplicate, only the committed one writes late', async () => {
  const same = operation()
  const work = async () => {
    leave()
    await (branches.length === 1 ? loseConnection() : insert('order'))
  }
  await once.transaction(same, work)
  await createOnce({ store: postgres(pool) }).transaction(same, work, { optimistic: true })
  expect([await resume(), await written()]).toEqual([
    [REFUSED, 'sent', REFUSED],
    ['late', 'order'],
  ])
})

test('a rejection that follows a lost connection is not stored, and the work runs again', async () => {
  let runs = 0
  const work = () =>
    (++runs === 1 ? loseConnection() : insert('order')).then(
      () => 'placed',
      () => rejected('no'),
    )
  expect(await once.transaction(operation(), work, { whenInProgress: 'wait' })).toMatchObject({ value: 'placed' })
  expect(await written()).toEqual(['order'])
})

test('a late write of a step or a consumer is sent only after its commit', async () => {
  const work = async () => {
    leave()
    if (branches.length % 2 === 1) throw failed
  }
  for (const _ of ['fails', 'commits']) await once.run(operation(), (op) => op.transaction('write', work)).catch(ignore)
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['#'] })
  const message = { id: '1', topic: 'a', orderingKey: null, payload: '1', contentType: 'application/json', headers: {} }
  broker.openPublisher({ publishTimeoutMs: 5_000 }).publish({ ...message, createdAtMs: 0 }, ignore)
  const consumer = once.consumer({ name: 'writer', source: broker.source('orders'), ...QUICK, handle: work })
  await consumer.start()
  await eventually('the handler has run again', () => branches.length === 4)
  await consumer.stop()
  expect(await resume()).toEqual([REFUSED, 'sent', REFUSED, 'sent'])
})

test('a work that retries a serialization failure itself writes its rows once', async () => {
  let tries = 0
  await once.transaction(operation(), async () => {
    await insert('order')
    const client = await pool.connect()
    for (let isDone = false; !isDone;) {
      await client.query('begin')
      await insert('payment', client)
      isDone = tries++ > 0
      if (!isDone) await client.query("do $$ begin raise using errcode = '40001'; end $$").catch(ignore)
      await client.query(isDone ? 'commit' : 'rollback')
    }
    client.release()
  })
  expect([tries, await written()]).toEqual([3, ['order', 'payment']])
})

/** A route behind a session store and an access log, which write as express-session and morgan do. */
async function route(handler: express.RequestHandler, options: object = {}) {
  const warnings: string[] = []
  const own = createOnce({ store: postgres(pool), onEvent: (event) => 'code' in event && warnings.push(event.code) })
  let logged: Promise<unknown> | undefined
  const app = express().use((_req, res, next) => {
    const end = res.end.bind(res) as (...args: unknown[]) => void
    res.end = (...args: unknown[]) => {
      void insert('session').finally(() => end(...args))
      return res
    }
    logged = new Promise((resolve) => res.once('finish', () => resolve(insert('access'))))
    next()
  })
  app.post('/orders', idempotency(own, { scope: () => 'acme', onError: ignore, required: false, ...options }), handler)
  const served = await listen(http.createServer(app))
  onTestFinished(() => served.close())
  const post = async (keyed: object = { key: randomUUID() }) => {
    const { status } = await send(served.port, { path: '/orders', body: '{}', ...keyed })
    await logged
    const { rowCount } = await pool.query("delete from written where name in ('session', 'access')")
    expect(rowCount).toBe(2)
    return status
  }
  return { post, warnings }
}

test.each<[string, number, () => Promise<unknown>, object?]>([
  ['timeoutMs', 400, () => event(signals, 'answer'), { timeoutMs: 100 }],
  ['a lost connection', 400, loseConnection],
  ['a deadlock', 400, () => pool.query("do $$ begin raise using errcode = '40P01'; end $$")],
  ['a failed COMMIT', 201, failAtCommit],
])('a handler that is cut off by %s can neither write nor read after its answer', async (_, status, cut, options) => {
  const { post } = await route(async (_req, res) => {
    leave()
    leave(read)
    await cut().catch(ignore)
    res.status(status).end()
  }, options)
  // On a busy machine the time may be over before the handler starts.
  while (branches.length === 0) expect(await post()).toBeGreaterThanOrEqual(500)
  signals.emit('answer')
  await new Promise(setImmediate)
  expect([await resume(), await written()]).toEqual([Array(2).fill(expect.stringContaining('NOT_A_TRANSACTION')), []])
})

function passSeconds(seconds: number): void {
  const now = performance.now.bind(performance)
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + seconds * 1_000)
  onTestFinished(() => clock.mockRestore())
}

test.for([{ key: randomUUID() }, {}])(
  'a timer that a 400 has left behind writes again after five seconds: %o',
  async (keyed) => {
    const { post, warnings } = await route((_req, res) => {
      leave(() => insert('early'))
      branches.push(event(signals, 'tick').then(() => insert('tick').then(() => 'sent', String)))
      res.status(400).end()
    })
    await post(keyed)
    signals.emit('resume')
    await branches[0]
    passSeconds(6)
    signals.emit('tick')
    expect([await resume(), await written()]).toEqual([[REFUSED, 'sent'], ['tick']])
    expect(warnings).not.toContain('timer-refused')
  },
)

test.for([401, 408, 500])(
  'after a %i, which a retry runs again, a timer stays refused and is reported',
  async (status) => {
    const { post, warnings } = await route((_req, res) => {
      leave()
      res.status(status).end()
    })
    await post()
    passSeconds(6)
    expect([await resume(), await written()]).toEqual([[REFUSED], []])
    expect(warnings).toContain('timer-refused')
  },
)

test.for(['atomic', 'run'] as const)('the report of a refused timer names the route in the mode %s', async (mode) => {
  const messages: string[] = []
  const note = (_: unknown, message: string) => void messages.push(message)
  const own = createOnce({ store: postgres(pool), logger: { info: note, warn: note, error: note } })
  const work = () => {
    leave()
    throw failed
  }
  const guarded = onFetch(own, { scope: () => 'acme', operation: 'POST /carts', mode }, (_, context) =>
    mode === 'atomic' ? work() : context.op.transaction('write', work),
  )
  const request = new Request('http://127.0.0.1/carts', {
    method: 'POST',
    headers: { 'idempotency-key': randomUUID() },
  })
  await guarded(request).catch(ignore)
  passSeconds(6)
  await resume()
  expect(messages).toContainEqual(expect.stringContaining('POST /carts has failed and left code behind'))
})

test('the handler of a duplicate request cannot write after its answer', async () => {
  const handler: express.RequestHandler = async (_req, res) => {
    leave()
    res
      .status(
        await insert('order').then(
          () => 201,
          () => 500,
        ),
      )
      .end()
  }
  const { post } = await route(handler, { gate: 'first-statement' })
  const same = { key: randomUUID() }
  expect([await post(same), await post(same)]).toEqual([201, 201])
  expect([await resume(), await written()]).toEqual([
    ['sent', REFUSED],
    ['late', 'order'],
  ])
})

test.each([400, 500])('the answer %i rolls back the branches that wait only for the database', async (status) => {
  const { post, warnings } = await route(async (_req, res) => {
    const items = async () => {
      for (const name of ['a', 'b', 'c']) await insert(name)
      await new Promise((resolve) => pool.query('select 1', resolve))
      return await insert('d').then(() => 'sent')
    }
    branches.push(items().catch(String))
    await Promise.all([...branches, pool.query('select 1 / 0')]).catch(() => res.status(status).end())
  })
  expect([await post(), await post({})]).toEqual([status, status])
  expect([await resume(), await written(), warnings]).toEqual([['sent', 'sent'], [], ['without-key']])
})

test('after a 409 writes are refused in every form, and reads, clean-up and outside() run', async () => {
  const ledger = createLedger(pool)
  const movements = [1n, -1n].map((amount) => ({ account: `a${amount}`, amount, currency: 'EUR' }))
  const WRITES = ["insert into written values ('late')", 'select log()']
  const OTHERS = ['select from written', "select to_char(7, '0')", 'reset all']
  const { post, warnings } = await route(async (_req, res) => {
    const [held, released] = [await pool.connect(), await pool.connect()]
    released.release()
    const onNew = (text: string) => pool.connect().then((client) => client.query(text).finally(() => client.release()))
    onTestFinished(() => held.release())
    for (const text of [...WRITES, ...OTHERS]) {
      for (const on of [pool, held, released]) leave(() => on.query(text))
      leave(() => onNew(text))
    }
    leave(() => outside(() => insert('outside')))
    leave(() => ledger.post({ id: 'late', movements }))
    res.status(409).end()
  })
  expect(await post()).toBe(409)
  expect(await resume()).toEqual([...Array(8).fill(REFUSED), ...Array(13).fill('sent'), REFUSED])
  expect([await written(), await ledger.entry('late'), warnings]).toEqual([['outside'], undefined, []])
})

test('a ledger on the plain pool posts nothing after a rollback', async () => {
  const plain = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => plain.end())
  const ledger = createLedger(plain)
  const movements = [1n, -1n].map((amount) => ({ account: `a${amount}`, amount, currency: 'EUR' }))
  await createOnce({ store: postgres(plain) }).transaction(operation(), () => {
    leave(() => ledger.post({ id: 'plain', movements }))
    return rejected('no')
  })
  expect([await resume(), await ledger.entry('plain')]).toEqual([[REFUSED], undefined])
})

/** Sends its statements as connect-pg-simple does. */
class SessionStore extends session.Store {
  get(id: string, answer: (error: unknown, data?: session.SessionData) => void): void {
    pool.query('select data from session where id = $1', [id]).then(({ rows }) => answer(null, rows[0]?.data), answer)
  }

  set(id: string, data: session.SessionData, answer: (error?: unknown) => void = ignore): void {
    const text =
      'insert into session values ($1, $2) on conflict (id) do update set data = $2, saves = session.saves + 1'
    pool.query(text, [id, data]).then(() => answer(), answer)
  }

  override readonly touch = this.set.bind(this)
  readonly destroy = ignore
}

test.for([
  { place: 'before', status: 401, bytes: 10, saves: 3 },
  { place: 'before', status: 422, bytes: 5_000, saves: 3 },
  { place: 'after', status: 409, bytes: 10, saves: 2 },
])(
  'a session store $place the guard keeps the response $status and the login',
  async ({ place, status, bytes, saves }) => {
    await pool.query('delete from session')
    const errors: unknown[] = []
    const sessions = session({ store: new SessionStore(), secret: 'secret', resave: false, saveUninitialized: false })
    const guard = idempotency(once, { scope: () => 'acme', responseBytesMax: 1_024, unstorable: 'pass' })
    const app = express()
      .post('/login', sessions, (req, res) => void res.json(Object.assign(req.session, { user: 'ann' }).user))
      .post('/me', sessions, (req, res) => void res.json(Reflect.get(req.session, 'user')))
      .post(
        '/orders',
        place === 'before' ? [sessions, guard] : [guard, sessions],
        async (_req: unknown, res: express.Response) => {
          // A body that is too large to hold ends after the rollback.
          if (!res.status(status).write('x'.repeat(bytes))) await event(res, 'drain')
          res.end()
        },
      )
      .use((error: unknown, _req: unknown, _res: unknown, _next: unknown) => void errors.push(error))
    const served = await listen(http.createServer(app))
    onTestFinished(() => served.close())
    const post = (path: string, cookie = '') =>
      fetch(`http://127.0.0.1:${served.port}${path}`, {
        method: 'POST',
        headers: { cookie, 'idempotency-key': randomUUID() },
      })
    const login = await post('/login')
    await login.text()
    const cookie = login.headers.get('set-cookie')?.split(';')[0]
    const refusal = await post('/orders', cookie)
    expect([refusal.status, (await refusal.text()).length]).toEqual([status, bytes])
    expect([await (await post('/me', cookie)).json(), errors]).toEqual(['ann', []])
    expect((await pool.query('select saves from session')).rows).toEqual([{ saves }])
  },
)

test.each<[string, () => Promise<unknown>, string[], object?]>([
  ['a write is reported', () => insert('item'), ['write-after-commit']],
  [
    'a write of a client is reported',
    () => pool.connect().then((client) => insert('item', client).finally(() => client.release())),
    ['write-after-commit'],
  ],
  ['reads and outside() are not reported', () => written().then(() => outside(() => insert('item'))), []],
  ["writes: 'none' turns the report off", () => insert('item'), [], { writes: 'none' }],
])('after a 201 the pool is plain, and %s', async (_, branch, expected, options) => {
  const { post, warnings } = await route(async (_req, res) => {
    await insert('order')
    leave(branch)
    void insert('sent in time')
    void insert('sent in time')
    res.status(201).end()
  }, options)
  await post()
  expect(warnings).toEqual([])
  const names = ['item', 'order', 'sent in time', 'sent in time']
  expect([await resume(), await written(), warnings]).toEqual([['sent'], names, expected])
})

test.each([408, 500, 503])(
  'a handler that goes on after the answer %i cannot duplicate the writes of its retry',
  async (status) => {
    const { post } = await route(async (_req, res) => {
      await insert('order')
      leave(() => insert('item'))
      res.status(branches.length === 1 ? status : 201).end()
    })
    const same = { key: randomUUID() }
    expect([await post(same), await post(same)]).toEqual([status, 201])
    expect([await resume(), await written()]).toEqual([
      [REFUSED, 'sent'],
      ['item', 'order'],
    ])
  },
)

test.each([408, 500])('after the answer %i a read is refused too', async (status) => {
  const { post } = await route((_req, res) => {
    leave(read)
    res.status(status).end()
  })
  expect([await post(), await resume(), await written()]).toEqual([status, [REFUSED], []])
})

test('a failed transaction of the application stays failed after the answer', async () => {
  const { post } = await route(async (_req, res) => {
    const client = await pool.connect()
    await client.query('begin')
    leave(() => insert('half', client).finally(() => client.release()))
    await client.query('select 1 / 0').catch(() => res.status(400).end())
  })
  await post()
  expect([await resume(), await written()]).toEqual([[expect.stringContaining('is aborted')], []])
})

test('a transaction that pool.query began before an error answer cannot write its second half', async () => {
  const { post } = await route(async (_req, res) => {
    await pool.query('begin')
    leave(() =>
      insert('half').catch(async (error: unknown) => {
        await pool.query('rollback')
        await insert('log')
        throw error
      }),
    )
    res.status(400).end()
  })
  await post()
  expect([await resume(), await written()]).toEqual([[REFUSED], []])
})
