/** Each failure of the database: its error names the server, the cause and a next step that fits this cause. */
import { randomBytes } from 'node:crypto'
import { once as event } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, createServer, type LookupFunction, Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import express from 'express'
import pg from 'pg'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { idempotency, onceOf } from '../../../../src/adapters/frameworks/express/index.ts'
import { type PostgresOptions, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, OnceError } from '../../../../src/index.ts'
import { freePort } from '../../../../tools/services/postgres.ts'
import { migratedDatabase } from '../../../support/database.ts'

const database = await migratedDatabase()
const admin = new pg.Pool({ connectionString: database.url })
const { host, pathname, password } = new URL(database.url)
const SERVER = `PostgreSQL at ${host}, database ${pathname.slice(1)}`
const unique = () => `u${randomBytes(6).toString('hex')}`

afterAll(async () => {
  await admin.end()
  await database.drop()
})

function open(change: Partial<URL>, options: PostgresOptions = {}, config: pg.PoolConfig = {}) {
  const pool = new pg.Pool({ connectionString: Object.assign(new URL(database.url), change).href, ...config })
  // Not awaited: a pool that is still connecting ends when its server is closed.
  onTestFinished(() => void pool.end().catch(() => {}))
  return { pool, once: createOnce({ store: postgres(pool, options), quiet: true }) }
}

function order(once: LiveOnce<pg.PoolClient>): Promise<unknown> {
  return once.transaction({ scope: 'shop', key: unique(), payload: null }, ({ outbox }) => {
    return outbox.add({ topic: 'order.created.v1', payload: null })
  })
}

async function fails(call: Promise<unknown>, code: string, ...parts: string[]): Promise<OnceError> {
  const error = (await call.catch((thrown: unknown) => thrown)) as OnceError
  expect(error).toBeInstanceOf(OnceError)
  for (const part of parts) expect(error.message).toContain(part)
  const json = JSON.stringify(error)
  expect(JSON.parse(json)).toMatchObject({ code, message: error.message, retryable: error.retryable })
  expect(json).not.toContain(password)
  expect(json).not.toContain('same key')
  return error
}

async function role(attributes = ''): Promise<string> {
  const name = unique()
  await admin.query(`create role ${name} login password '${password}' ${attributes}`)
  onTestFinished(async () => void (await admin.query(`drop owned by ${name}; drop role ${name}`)))
  return name
}

async function portOf(serve: (socket: Socket) => void): Promise<string> {
  const sockets: Socket[] = []
  const server = createServer((socket) => {
    sockets.push(socket.on('error', () => {}))
    serve(socket)
  })
  await event(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return String((server.address() as AddressInfo).port)
}

test.each<[string, Partial<URL>, string, string]>([
  ['a mistyped database', { pathname: '/shpo' }, 'database "shpo" does not exist', 'Correct the name of the database'],
  ['a wrong password', { password: `${password}x` }, 'password authentication failed', 'Correct the password'],
  ['a missing password', { password: '' }, 'password', 'The server requires a password'],
  ['a server without TLS', { search: '?sslmode=verify-full' }, 'does not support SSL', 'Turn on TLS'],
  ['a missing certificate', { search: '?sslrootcert=missing.pem' }, 'cannot be read', 'Correct the path'],
])('%s is named with its remedy', async (_name, change, words, hint) => {
  await fails(order(open(change).once), 'STORE_UNAVAILABLE', host, words, hint)
})

test('a dead port is named', async () => {
  const port = String(await freePort())
  await fails(order(open({ port }).once), 'STORE_UNAVAILABLE', `127.0.0.1:${port}`, 'refused', 'Start PostgreSQL')
})

test('an unknown host is named', async () => {
  // The test has its own resolver, so no query leaves the machine.
  const lookup: LookupFunction = (_name, _options, done) =>
    void setImmediate(() => done(Object.assign(new Error('getaddrinfo'), { code: 'ENOTFOUND' }), ''))
  const stream = () => {
    const socket = new Socket()
    const connect = socket.connect.bind(socket)
    return Object.assign(socket, { connect: (port: number, name: string) => connect({ port, host: name, lookup }) })
  }
  const { once } = open({ hostname: 'db.invalid' }, {}, { stream })
  await fails(order(once), 'STORE_UNAVAILABLE', 'at db.invalid:', 'Correct the host name')
})

test('the words of the server are left out if they may quote a password that cut the connection string', async () => {
  const { once } = open({ pathname: `/${password}@${host}` })
  await fails(order(once), 'STORE_UNAVAILABLE', 'percent code')
})

test('a certificate of an unknown authority points to sslrootcert', async () => {
  const [cert, key] = ['cert', 'key'].map((name) => readFileSync(`test/support/tls/${name}.pem`))
  const port = await portOf((socket) =>
    socket.once('data', () => {
      socket.write('S')
      new TLSSocket(socket, { isServer: true, cert, key }).on('error', () => {})
    }),
  )
  const { once } = open({ port, search: '?sslmode=verify-full' })
  await fails(order(once), 'STORE_UNAVAILABLE', port, 'self-signed certificate', 'sslrootcert')
})

test('too many connections point to the limit', async () => {
  const { once } = open({ username: await role('connection limit 0') })
  await fails(order(once), 'STORE_UNAVAILABLE', SERVER, 'too many connections', 'max_connections')
})

test('a server that accepts and never answers is not taken for an exhausted pool, also by callers in line', async () => {
  const { once } = open({ port: await portOf(() => {}) }, { acquireTimeoutMs: 50 }, { max: 1 })
  const [first, ...inLine] = [1, 2, 3].map(() => order(once).catch((error: unknown) => error))
  await fails(Promise.resolve(first), 'STORE_UNAVAILABLE', 'no answer within 50 ms', 'firewall')
  for (const error of inLine) expect(await error).toMatchObject({ hint: expect.stringContaining('firewall') })
})

test('an exhausted pool is not taken for a server that is down', async () => {
  const { once, pool } = open({}, { acquireTimeoutMs: 50 }, { max: 1 })
  const client = await pool.connect()
  onTestFinished(() => client.release())
  await fails(order(once), 'STORE_UNAVAILABLE', SERVER, 'in use (max: 1)', 'release()')
})

test('a pool that has ended points to the order of the shutdown', async () => {
  const { once, pool } = open({})
  await pool.end()
  await fails(order(once), 'STORE_UNAVAILABLE', SERVER, '`pool.end()` last')
})

test('missing and outdated tables are named with the command for their schema', async () => {
  const { once, pool } = open({}, { schema: 'other' })
  await fails(order(once), 'SCHEMA_MISSING', `missing in ${SERVER}`, 'migrate --schema other')
  await once.migrate()
  await admin.query('drop table other.outbox cascade')
  await fails(order(once), 'SCHEMA_MISSING', SERVER, '"other.outbox" does not exist')
  await admin.query('delete from other.migration where version > 5')
  await fails(postgres(pool, { schema: 'other' }).check(), 'SCHEMA_MISSING', `outdated in ${SERVER}`, 'lacks 0006')
})

test('missing rights are cured by the GRANT statements of the error, which are those of the manual', async () => {
  const username = await role()
  const { once } = open({ username })
  const { hint } = await fails(
    order(once),
    'SCHEMA_MISSING',
    SERVER,
    `Role ${username}`,
    'permission denied for schema',
  )
  const grants = hint.slice(hint.indexOf('GRANT'))
  const documented = readFileSync('examples/snippets/grants.sql', 'utf8').match(/^grant.*/gm)
  expect(grants.toLowerCase().replaceAll(`"${username}"`, 'shop_app')).toBe(documented?.join(' '))
  await admin.query(grants)
  await order(once)
  await admin.query(`revoke insert on effectively_once.outbox from ${username}`)
  await fails(order(once), 'SCHEMA_MISSING', 'permission denied for table outbox')
})

test.each([
  ['connect', `connect on database ${pathname.slice(1)}`, 'STORE_UNAVAILABLE'],
  ['call functions', 'execute on all functions in schema effectively_once', 'SCHEMA_MISSING'],
])('a role that may not %s is cured by the GRANT of the error', async (_name, right, code) => {
  const { once } = open({ username: await role('in role pg_read_all_data, pg_write_all_data') })
  await admin.query(`revoke ${right} from public`)
  onTestFinished(async () => void (await admin.query(`grant ${right} to public`)))
  const { hint } = await fails(order(once), code, SERVER, 'permission denied')
  await admin.query(hint.slice(hint.indexOf('GRANT')))
  await order(once)
})

test('a read-only database points to the setting', async () => {
  const { once } = open({}, {}, { options: '-c default_transaction_read_only=on' })
  await fails(order(once), 'REPLICA_REFUSED', SERVER, 'default_transaction_read_only')
  await fails(once.migrate(), 'REPLICA_REFUSED', SERVER, 'connectionString')
})

test('a full disk is named, without the text that a trigger has raised', async () => {
  await admin.query(`
    create function no_room() returns trigger language plpgsql as
      $$ begin raise '${password}' using errcode = '53100'; end $$;
    create trigger no_room before insert on effectively_once.operation execute function no_room()`)
  onTestFinished(async () => void (await admin.query('drop function no_room cascade')))
  const running = open({}).once.run({ scope: 'shop', key: unique(), payload: null }, () => null)
  await fails(running, 'STORE_UNAVAILABLE', SERVER, '53100', 'The disk of the database server is full')
})

test.each<[string, () => Promise<Partial<URL>>]>([
  ['a mistyped database', async () => ({ pathname: '/shpo' })],
  ['missing rights', async () => ({ username: await role() })],
])('the response of a route shows nothing of %s', async (_name, change) => {
  const guard = idempotency(open(await change()).once, { scope: () => 'ada' })
  const server = express()
    .post('/orders', guard, (_request, response) => void response.json({}))
    .listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await event(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/orders`
  const response = await fetch(url, { method: 'POST', headers: { 'idempotency-key': unique() } })
  expect(response.status).toBeGreaterThanOrEqual(500)
  expect(await response.text()).not.toMatch(/PostgreSQL|127\.0|shpo|GRANT|effectively_once|denied/)
})

test("the framework's error page is replaced if it quotes the store's error for a step", async () => {
  const username = await role('in role pg_read_all_data')
  await admin.query(`grant all on effectively_once.operation, effectively_once.route to ${username}`)
  const { once } = open({ username })
  const server = express()
    .post('/steps', idempotency(once, { scope: () => 'ada', mode: 'run' }), (request, response, next) => {
      onceOf(once, request)
        .op.memo('price', () => 1)
        .then((price) => response.json(price), next)
    })
    .listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await event(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/steps`
  const response = await fetch(url, { method: 'POST', headers: { 'idempotency-key': unique() } })
  expect(response.status).toBe(500)
  expect(await response.text()).not.toMatch(/PostgreSQL|GRANT/)
})
