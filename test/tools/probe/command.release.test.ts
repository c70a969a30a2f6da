/** The command's care for the database and the terminal. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import pg from 'pg'
import { expect, type TestContext, test, vi } from 'vitest'
import { command } from '../../support/built.ts'
import { eventually } from '../../support/eventually.ts'
import { COUNT, FIXED, findings, ORDERS, probed, type Stage, stage, WITH_ID } from './stage.ts'

vi.setConfig({ maxConcurrency: 8 })

const TLS = { key: readFileSync('test/support/tls/key.pem'), cert: readFileSync('test/support/tls/cert.pem') }

async function serve({ onTestFinished }: TestContext, listener: RequestListener, scheme = 'http'): Promise<string> {
  const server = scheme === 'http' ? createServer(listener) : createTlsServer(TLS, listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function heldTables({ client }: Stage): Promise<number> {
  const held = `select from pg_locks where mode = 'ShareLock' and locktype = 'relation'
    and database = (select oid from pg_database where datname = current_database())`
  return (await client.query(held)).rows.length
}

test.concurrent('a database that nothing marks as throw-away gets no request', async (context) => {
  const { url, name } = await stage(context)
  let requests = 0
  const origin = await serve(context, (_request, response) => response.end(String(++requests)))
  const { code, err } = await probed([origin, ...COUNT, '--database', url])
  expect({ code, requests }).toEqual({ code: 2, requests: 0 })
  expect(err).toContain(`add --throw-away ${name}`)
})

test.concurrent('a count cannot write, also not in a second statement', async (context) => {
  const { probe, client } = await stage(context)
  await client.query(`create function wipe() returns int language sql as 'delete from accounts returning 1'`)
  for (const count of ['select wipe()', 'select 1) a; commit; delete from accounts; select * from (select 1']) {
    const { code, err } = await probe(['http://127.0.0.1:1', '--count', count])
    expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining('Give one query that only reads') })
  }
  expect((await client.query('select from accounts')).rows).toHaveLength(1)
})

test.concurrent("a service's text reaches the terminal without secrets and control characters", async (context) => {
  const { probe } = await stage(context)
  const origin = await serve(context, ({ headers, url }, response) => {
    response.writeHead(401).end(`\u001B[2J\u009B\u202Eno ${headers.authorization?.slice(7)} ${url}\nok`)
  })
  const { code, err } = await probe([`${origin}/?token=hunter3`, '-H', 'Authorization: Bearer hunter2', ...COUNT])
  expect(code).toBe(2)
  expect(err).toContain('answered 401 ( [2J no *** /?token=*** ok)')
})

test.concurrent('a redirect is not followed', async (context) => {
  const { probe } = await stage(context)
  let requests = 0
  const location = await serve(context, (_request, response) => response.end(String(++requests)))
  const origin = await serve(context, (_request, response) => response.writeHead(307, { location }).end())
  expect((await probe([origin, ...COUNT])).err).toContain(`redirects to ${location}`)
  expect(requests).toBe(0)
})

test.concurrent('placeholders work in the URL, headers, files and counts, with PUT and a self-signed certificate', async (context) => {
  const { result, client } = await stage(context)
  const bodies = new Set<string>()
  const put: RequestListener = (request, response) => {
    const values = [request.headers['x-ref'], request.method === 'PUT' ? request.url?.slice(1) : 'wrong']
    void text(request).then(async (body) => {
      bodies.add(body)
      await client.query('insert into unique_orders (ref, cents) values ($1::uuid, $2) on conflict do nothing', values)
      response.end()
    })
  }
  const count = `select count(*) from unique_orders where ref = '{id}' and cents = {number};`
  const words = [
    '-X',
    'put',
    '-H',
    'X-Ref: {id}',
    '--data',
    '@.changeset/config.json',
    '--count',
    count,
    '--only',
    'twice',
  ]
  expect(findings(await result([`${await serve(context, put, 'https')}/{number}`, ...words]))).toEqual({})
  expect([...bodies]).toEqual([readFileSync('.changeset/config.json', 'utf8').trimEnd()])
})

test.concurrent('a body from a file of Windows arrives as UTF-8, and a file that is not text is refused', async (context) => {
  const { probe } = await stage(context)
  const cwd = mkdtempSync(join(tmpdir(), 'probe-'))
  context.onTestFinished(() => rmSync(cwd, { recursive: true }))
  const bodies: string[] = []
  const origin = await serve(context, (request, response) => {
    void text(request).then((body) => response.writeHead(401).end(String(bodies.push(body))))
  })
  const json = '{"name":\r\n"Zoë €"}'
  const utf16 = (): Buffer => Buffer.from(`\uFEFF${json}\r\n`, 'utf16le')
  const files = [utf16(), utf16().swap16(), `\uFEFF${json}`, Buffer.from(json.replace('€', '\x80'), 'latin1')]
  let err = ''
  for (const bytes of [...files, 'a=1\r\n\r\n', Buffer.alloc(8)]) {
    writeFileSync(join(cwd, 'body'), bytes)
    ;({ err } = await probe([origin, '--data', '@body', ...COUNT], { cwd }))
  }
  expect(bodies).toEqual([...files.map(() => json), 'a=1'])
  expect(err).toContain('is not text in UTF-8, UTF-16 or Windows-1252')
})

test.concurrent('writes are held behind a view, in a partitioned table with a quoted name; --bail stops there', async (context) => {
  const { start, result, client } = await stage(context)
  await client.query(`drop table orders; create schema "My Shop";
    create table "My Shop"."Or""ders" (id serial, ref text, cents int) partition by hash (ref);
    create table "My Shop".part partition of "My Shop"."Or""ders" for values with (modulus 1, remainder 0);
    create view orders as select * from "My Shop"."Or""ders"`)
  const count = 'select count(*) from orders cross join accounts'
  const probe = await result([
    `${(await start(ORDERS)).origin}/orders`,
    ...WITH_ID,
    '--count',
    count,
    '--only',
    'at-once',
    'cut',
    '--bail',
  ])
  expect(findings(probe)).toEqual({ 'at-once': 'DUPLICATE', cut: 'not run' })
  expect(probe.tests[1]?.advice).toContain('"My Shop"."Or""ders"')
})

test.concurrent('another writer stops the probe, unless the count names its own rows', async (context) => {
  const { start, probe, result, client } = await stage(context)
  const words = [`${(await start(ORDERS)).origin}/keyed`, ...WITH_ID, '--only', 'twice']
  // Each look at this view finds a greater number, like a table that others write to.
  await client.query(
    'create view busy as select (select count(*) from orders) + extract(epoch from clock_timestamp()) as n',
  )
  expect(await probe([...words, '--count', 'select n from busy'])).toMatchObject({
    code: 2,
    err: expect.stringContaining("where ref = '{id}'"),
  })
  await client.query(`create function more() returns trigger language plpgsql as
      'begin insert into orders (ref) select null from generate_series(1, new.id); return null; end';
    create trigger more after insert on orders for each row when (new.ref is not null) execute function more()`)
  expect((await probe([...words, ...COUNT])).err).toContain('different amounts')
  expect(findings(await result([...words, '--count', `select count(*) from orders where ref = '{id}'`]))).toEqual({})
})

test.concurrent('one write of another program during a test is no duplicate', async (context) => {
  const { start, result, client } = await stage(context)
  // The first two orders are those of `once`.
  await client.query(`create function other() returns trigger language plpgsql as
      'begin insert into orders default values; return null; end';
    create trigger other after insert on orders for each row when (new.id = 3) execute function other()`)
  const probe = await result([`${(await start(ORDERS)).origin}/keyed`, ...FIXED, ...COUNT, '--only', 'twice'])
  expect(probe.tests[1]).toMatchObject({ verdict: 'undecided', effects: [2] })
})

test.concurrent('a second probe with the same fixed body finds a new operation', async (context) => {
  const { start, result, client } = await stage(context)
  await client.query(`insert into unique_orders (ref) values ('order-1')`)
  const count = ['--count', 'select count(*) from unique_orders']
  const probe = await result([`${(await start(ORDERS)).origin}/unique`, ...FIXED, ...count, '--only', 'twice'])
  expect(probe).toMatchObject({ passed: true, varied: 'ref' })
})

test.concurrent('an operation that cannot be made anew is repeated, and the rest is not run', async (context) => {
  const { result, client } = await stage(context)
  const pay: RequestListener = (_request, response) =>
    void client.query('update accounts set cents = 0').then(() => response.end())
  const probe = await result([
    await serve(context, pay),
    '--count',
    'select cents from accounts',
    '--only',
    'twice,cut',
  ])
  expect(findings(probe)).toEqual({ cut: 'not run' })
  expect(probe.tests[2]?.advice).toContain('Put {id}')
})

test.concurrent.for([
  ['select', { 'at-once': 'not run', cut: 'not run' }, 'a role that may update it'],
  ['select, update', { cut: 'not run' }, 'the role that the service uses'],
] as const)(
  'a role that may only %s fails no test, and learns why some did not run',
  async ([rights, found, reason], context) => {
    const { start, result, client, url, name } = await stage(context)
    await client.query(`create role ${name} login password '${name}'; grant ${rights} on orders to ${name}`)
    const database = Object.assign(new URL(url), { username: name, password: name }).href
    const words = [...FIXED, ...COUNT, '--database', database, '--only', 'at-once,cut']
    const probe = await result([`${(await start(ORDERS)).origin}/keyed`, ...words])
    await client.query(`drop owned by ${name}; drop role ${name}`)
    expect(findings(probe)).toEqual(found)
    expect(probe.tests.at(-1)?.advice).toContain(reason)
  },
)

test.concurrent("a session that waits for another's lock survives the cut", async (context) => {
  const { start, result, client, url } = await stage(context)
  const bystander = new pg.Client({ connectionString: url }).on('error', () => {})
  await bystander.connect()
  await client.query('begin; lock table jobs')
  const waiting = bystander.query('select from jobs').then(() => 'survived', String)
  const probe = await result([`${(await start(ORDERS)).origin}/keyed`, ...FIXED, ...COUNT, '--only', 'cut'])
  await client.query('commit')
  expect(await waiting).toBe('survived')
  await bystander.end()
  expect(probe.tests[1]).toMatchObject({ verdict: 'ok', answers: [500, 201] })
})

test.concurrent('a service that a supervisor starts again is judged, and its death is reported', async (context) => {
  const { start, result } = await stage(context)
  const { origin, child } = await start(ORDERS, { FRAGILE: '1' })
  const restarted = once(child, 'exit').then(() => start(ORDERS, { PORT: new URL(origin).port }))
  const probe = await result([`${origin}/keyed`, ...FIXED, ...COUNT, '--only', 'cut', '--wait', '60'])
  await restarted
  const [, cut] = probe.tests
  expect(cut).toMatchObject({ verdict: cut?.answers.includes('refused') ? 'note' : 'ok', effects: [1] })
  // A restart that is faster than the first repeat cannot be seen.
  expect(cut?.advice?.includes('died') ?? false).toBe(cut?.answers.includes('refused'))
})

test.concurrent.for([
  ['SIGINT', 130],
  ['SIGKILL', null],
] as const)('%s during a hold leaves no lock', async ([signal, code], context) => {
  const own = await stage(context)
  const { origin } = await own.start(ORDERS)
  const words = [`${origin}/keyed`, ...FIXED, ...COUNT, '--database', own.url, '--throw-away', own.name]
  const child = spawn(process.execPath, [command(), 'probe', ...words, '--only', 'at-once,cut'])
  const [printed, exited] = [text(child.stdout), once(child, 'exit')]
  await eventually('a table is held', async () => (await heldTables(own)) > 0)
  child.kill(signal)
  expect((await exited)[0]).toBe(code)
  expect(await printed).toMatch(/^ok +once/m)
  await eventually('no table is held', async () => (await heldTables(own)) === 0)
})
