/** Wrong and right handlers after common patterns, one for each path. Prints its port. */
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, max: Number(process.env.CONNECTIONS ?? 10) })
pool.on('error', () => {})
if (process.env.FRAGILE === undefined) pool.on('connect', (client) => client.on('error', () => {}))

const one = async (db, sql, ...values) => (await db.query(sql, values)).rows[0]
const insert = (db, { ref, cents }) =>
  one(db, 'insert into orders (ref, cents) values ($1, $2) returning id', ref, cents)
const claim = (db, key, raw) =>
  one(db, 'insert into keys (key, body) values ($1, $2) on conflict do nothing returning key', key, raw)
const known = (db, key) => one(db, 'select body, answer from keys where key = $1', key)
const store = (db, key, answer) => one(db, 'update keys set answer = $2 where key = $1', key, JSON.stringify(answer))

async function transaction(work) {
  const client = await pool.connect()
  try {
    await client.query('begin')
    const answer = await work(client)
    await client.query('commit')
    return answer
  } catch (error) {
    await client.query('rollback').catch(() => {})
    throw error
  } finally {
    client.release()
  }
}

/** Key, effect and answer in one transaction. */
const keyed =
  (
    effect,
    repeat = (row, raw) => (row.body === raw ? [200, { ...JSON.parse(row.answer), replayed: true }] : [422, {}]),
  ) =>
  ({ key, raw, body }) =>
    transaction(async (tx) => {
      if (!(await claim(tx, key, raw))) return repeat(await known(tx, key), raw)
      const answer = await effect(tx, body)
      await store(tx, key, answer)
      return [201, { ...answer, at: new Date() }]
    })

async function work() {
  await transaction(async (tx) => {
    const job = await one(tx, 'select key from jobs where not done limit 1 for update skip locked')
    if (job === undefined) return
    await insert(tx, { ref: job.key })
    await one(tx, 'update jobs set done = true where key = $1', job.key)
  }).catch(() => {})
  setTimeout(() => void work(), 200)
}
if (process.env.WORKER !== undefined) void work()

/** A middleware that keeps its keys in memory, and stores the answer when the response has been sent. */
const markers = new Map()
async function storeOnFinish({ key, body, response }) {
  if (markers.has(key)) return markers.get(key) ?? [409, { title: 'A request is outstanding for this Idempotency-Key' }]
  markers.set(key, undefined)
  const answer = [201, await insert(pool, body)]
  if (!response.destroyed) response.on('finish', () => markers.set(key, answer))
  return answer
}

/** Commits each state on its own. A repeat goes on only from the states in `resumed`. */
const inSteps =
  (states, resumed) =>
  async ({ key }) => {
    const isNew = await one(pool, `insert into steps values ($1, 'new') on conflict do nothing returning ref`, key)
    const { state } = await one(pool, 'select state from steps where ref = $1', key)
    if (isNew || resumed.includes(state))
      for (const next of states) await one(pool, 'update steps set state = $2 where ref = $1', key, next)
    return [201, {}]
  }

const routes = {
  // Right.
  '/keyed': keyed(insert),
  '/withdraw': keyed((tx, { cents }) => one(tx, 'update accounts set cents = cents - $1 returning cents', cents)),
  async '/unique'({ body }) {
    const sql = 'insert into unique_orders (ref, cents) values ($1, $2) on conflict do nothing returning id'
    const made = await one(pool, sql, body.ref, body.cents)
    return made ? [201, made] : [409, { error: 'exists' }]
  },
  '/webhook': ({ body }) =>
    transaction(async (tx) =>
      (await claim(tx, body.ref)) ? [200, await insert(tx, body)] : [200, { duplicate: true }],
    ),
  async '/lease'({ key, raw, body }) {
    const take = `insert into keys (key, body, until) values ($1, $2, now() + $3::interval) on conflict (key)
      do update set until = excluded.until where keys.answer is null and keys.until < now() returning key`
    const seconds = process.env.LEASE ?? '2'
    if (!(await one(pool, take, key, raw, seconds))) {
      const row = await known(pool, key)
      if (row.body !== raw) return [422, {}]
      return row.answer
        ? [201, JSON.parse(row.answer)]
        : [Number(process.env.BUSY ?? 409), {}, process.env.SILENT ? {} : { 'retry-after': seconds }]
    }
    return transaction(async (tx) => {
      const { answer } = await one(tx, 'select answer from keys where key = $1 for update', key)
      if (answer) return [201, JSON.parse(answer)]
      const order = await insert(tx, body)
      await store(tx, key, order)
      return [201, order]
    })
  },
  async '/queue'({ body }) {
    await one(pool, 'insert into jobs (key) values ($1) on conflict do nothing', body.ref)
    return [202, {}]
  },
  // A sweeper would finish the events whose attempt has failed.
  async '/inbox'({ body }) {
    const sql = `insert into keys (key, until) values ($1, now() + '1 minute') on conflict do nothing returning key`
    if (await one(pool, sql, body.ref)) await insert(pool, body)
    return [200, {}]
  },
  '/graphql': (request) =>
    keyed((tx, { variables }) => insert(tx, variables))(request).then(
      ([status, data]) => [200, status === 422 ? { errors: [{ message: 'key reused' }] } : { data }],
      () => [200, { data: null, errors: [{ message: 'internal' }] }],
    ),
  '/not-ok': keyed(insert, (row, raw) => [200, row.body === raw ? JSON.parse(row.answer) : { ok: false }]),
  async '/releases'({ key, body }) {
    if (!(await claim(pool, key))) return [409, {}]
    try {
      await transaction(async (tx) => store(tx, key, await insert(tx, body)))
      return [201, {}]
    } catch (error) {
      await one(pool, 'delete from keys where key = $1', key)
      throw error
    }
  },

  async '/five-only'(request) {
    return (await one(pool, 'select from orders offset 4')) && !(await known(pool, request.key))
      ? [402, {}]
      : routes['/keyed'](request)
  },

  '/resumes': inSteps(['confirmed'], ['new']),

  // Wrong.
  '/on-finish': storeOnFinish,
  '/on-finish-202': (request) => storeOnFinish(request).then(([status, body]) => [status === 409 ? 202 : status, body]),
  '/all-exist': (request) => routes['/unhandled'](request).catch(() => [409, { error: 'exists' }]),
  '/pending': inSteps(['confirmed'], []),
  '/third-write': inSteps(['paid', 'confirmed'], ['new']),
  '/blames-client': (request) => keyed(insert)(request).catch(() => [400, {}]),
  '/refuses-repeat': keyed(insert, () => [400, {}]),
  '/refuses-ref': (request) => routes['/unhandled'](request).catch(() => [422, {}]),
  async '/reads-first'({ key, body }) {
    if (await known(pool, key)) return [201, {}]
    await transaction(async (tx) => (await insert(tx, body)) && claim(tx, key))
    return [201, {}]
  },
  // Its provider fails for the third operation.
  async '/provider'({ key, body }) {
    if (!(await claim(pool, key))) return [201, {}]
    if ((await one(pool, 'select count(*) = 3 as fails from keys')).fails) return [502, {}]
    await insert(pool, body)
    return [201, {}]
  },
  '/plain': async ({ body }) => [201, await insert(pool, body)],
  '/orders': async ({ body }) => [
    201,
    (await one(pool, 'select id from orders where ref = $1', body.ref)) ?? (await insert(pool, body)),
  ],
  '/no-hash': keyed(insert, (row) => [201, JSON.parse(row.answer)]),
  '/no-answer': keyed(insert, (row, raw) => (row.body === raw ? [200, { duplicate: true }] : [422, {}])),
  '/unhandled': async ({ body }) => [
    201,
    await one(pool, 'insert into unique_orders (ref) values ($1) returning id', body.ref),
  ],
  async '/claim'({ key, body }) {
    if (!(await claim(pool, key))) return (await known(pool, key)).answer ? [201, {}] : [409, { error: 'in progress' }]
    await store(pool, key, await insert(pool, body))
    return [201, {}]
  },
  // Like Go's database/sql, which sends a statement three times if its connection breaks.
  async '/key-first'({ key, body }) {
    const write = () => insert(pool, body)
    if (await claim(pool, key)) await write().catch(write).catch(write)
    return [201, {}]
  },
  '/keeps-error': (request) =>
    keyed(insert, () => [500, {}])(request).catch(async () => {
      await one(pool, 'insert into keys (key, until) values ($1, now())', request.key)
      return [500, {}]
    }),
  async '/key-last'({ key, body }) {
    if (await known(pool, key)) return [201, {}]
    await insert(pool, body)
    await claim(pool, key)
    return [201, {}]
  },
  async '/answer-first'({ body }) {
    if (await claim(pool, body.ref)) void sleep(50).then(() => insert(pool, body).catch(() => {}))
    return [202, {}]
  },
  async '/halves'({ body }) {
    if (await transaction(async (tx) => (await claim(tx, body.ref)) && insert(tx, body)))
      await one(pool, 'insert into unique_orders (ref) values ($1)', body.ref)
    return [201, {}]
  },
  async '/forgets'({ key, body, gone }) {
    if (await known(pool, key)) return [201, {}]
    await insert(pool, body)
    if (!gone()) await claim(pool, key)
    return [201, {}]
  },
  '/hangs': keyed(insert, () => new Promise(() => {})),
}

/** With OUTAGE=n, every nth request gets 502: before its handler, or with LATE after it. */
let requests = 0

async function handle(request, response) {
  const raw = await text(request)
  const fails = ++requests % Number(process.env.OUTAGE) === 0
  if (fails && process.env.LATE === undefined) return void response.writeHead(502).end()
  try {
    const body = raw.startsWith('{') ? JSON.parse(raw) : Object.fromEntries(new URLSearchParams(raw))
    const gone = () => response.destroyed
    const [status, answer, headers] = await routes[request.url]({
      key: request.headers['idempotency-key'],
      raw,
      body,
      gone,
      response,
    })
    response.writeHead(fails ? 502 : status, headers).end(JSON.stringify(answer))
  } catch {
    response.writeHead(500).end()
  }
}

const server = createServer((request, response) => void handle(request, response))
server.listen(Number(process.env.PORT ?? 0), '127.0.0.1', () => console.log(server.address().port))
