/** Access, limits and failures, which are the same in every host. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { gzipSync } from 'node:zlib'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { JSON_BYTES_MAX } from '../../../tools/console/body.ts'
import { pageFiles } from '../../../tools/console/files.ts'
import { operatorConsole } from '../../../tools/console/index.ts'
import { UPLOADS_MAX } from '../../../tools/console/questions.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { pay } from '../../admin/search/orders.ts'
import { createDatabase, migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { ask, FROM_PAGE, listening, send } from '../../support/http/console.ts'

const ANN = { name: 'ann', role: 'operator' } as const

async function served(store: object = memory(), authorize: () => unknown = () => ANN) {
  const warnings: string[] = []
  const once = createOnce({ store: store as never, onEvent: (event) => warnings.push(JSON.stringify(event)) })
  const operations = operatorConsole(once, { authorize: authorize as never })
  return { once, warnings, operations, url: await listening(operations) }
}

async function poolOn(making: typeof createDatabase) {
  const database = await making()
  const proxy = await tcpProxy({ target: { port: Number(new URL(database.url).port) } })
  const pool = new pg.Pool({ connectionString: proxy.through(database.url) }).on('error', () => {})
  onTestFinished(() => proxy.close().then(() => database.drop()))
  return { pool, proxy }
}

test('the console does not start without authorize', () => {
  const once = createOnce({ store: memory() })
  for (const options of [undefined, {}]) expect(() => operatorConsole(once, options as never)).toThrow(TypeError)
})

test.for([
  ['true', (): boolean => true],
  ['an unknown role', () => ({ name: 'ann', role: 'admin' })],
  ['an empty name', () => ({ name: '', role: 'viewer' })],
  ['an error', () => Promise.reject(new Error('hunter2'))],
] as const)('an authorize that gives %s denies the request and is reported', async ([, authorize]) => {
  const { url, warnings } = await served(memory(), authorize)
  expect((await send(url)).statusCode).toBe(403)
  expect(warnings).toEqual([expect.stringMatching(/^(?!.*hunter2).*console-authorize/)])
})

test('a viewer gets only a name and a role back, and may not act, run or upload', async () => {
  const { url } = await served(memory(), () => ({ name: 'bob', role: 'viewer', password: 'hunter2' }))
  expect(Object.keys(await ask(url, 'session')).join()).toBe('status,name,role,version,uploadBytesMax,flags')
  for (const name of ['operationData', 'messageData', 'preview', 'act', 'bulk', 'columns', 'compare']) {
    expect(await ask(url, name)).toMatchObject({ status: 403, kind: 'forbidden' })
  }
})

test('a viewer finds an order without its facts, also right after an operator has searched', async () => {
  let person: object = ANN
  const { url, once } = await served(memory(), () => person)
  const id = await pay(once, 'order-7', { id: 'ch_7' })
  const search = () => ask(url, 'search', { text: 'ch_7' })
  expect(await search()).toMatchObject({ hits: [{ calls: [{ reference: 'order-7', amount: '12.50' }] }] })
  person = { name: 'bob', role: 'viewer' }
  const seen = await search()
  expect(seen).toMatchObject({ hits: [{ id }] })
  expect(JSON.stringify(seen)).not.toMatch(/order-7|12\.50/)
})

test('a viewer sees a listed call without its amount and reference', async () => {
  let person: object = ANN
  const { url, once } = await served(memory(), () => person)
  const facts = { reference: 'invoice-7', amount: 1_250, currency: 'EUR', direction: 'in' } as const
  const order = once.define('order', {
    key: (id: string) => id,
    async handler(op) {
      await op.effect('charge', { request: null, facts, delivery: 'at-most-once', call: () => null })
      await op.sleep('pause', 3_600_000)
    },
  })
  const worker = await once.work()
  onTestFinished(() => worker.stop())
  await order.add('o-1').then(() => worker.drain())
  await order.cancel('o-1').then(() => worker.drain())
  const [call] = await once.admin.unaccounted()
  const showsFacts = async () => {
    const answers = [await ask(url, 'unaccounted'), await ask(url, 'story', { id: call?.id })]
    return answers.map((answer) =>
      [/charge/, /invoice-7|12\.50|"amount"/].map((words) => words.test(JSON.stringify(answer))),
    )
  }
  expect(await showsFacts()).toEqual([
    [true, true],
    [true, true],
  ])
  person = { name: 'bob', role: 'viewer' }
  expect(await showsFacts()).toEqual([
    [true, false],
    [true, false],
  ])
})

test('an unknown option is refused by its name, without its value', async () => {
  const { once } = await served()
  const options = { authorize: () => ANN, password: 'hunter2' }
  expect(() => operatorConsole(once, options)).toThrow(/^(?!.*hunter2).*password/)
})

test('the flags for commands name a schema that is not the default', async () => {
  const { url } = await served(postgres(new pg.Pool({ host: '127.0.0.1', port: 1 }), { schema: 'tenant_7' }))
  expect(await ask(url, 'session')).toMatchObject({ flags: '--schema tenant_7' })
})

test.for([
  ['story', { messageId: '' }, /^This address names no/],
  ['story', { id: 'abc' }, /^This is not the id/],
  ['items', { filter: { of: 'inbox' }, after: 'x' }, /^The place in this list/],
  ['items', { filter: { of: 'inbox', cause: 'x' } }, /^The link or the input is not valid: cause/],
  ['audit', { after: 'x' }, /^The place in this list/],
  ['search', { text: 'acme', after: 'x' }, /^The place in this list/],
] as const)('%s explains the damaged link %j to the reader of the page', async ([name, given, words]) => {
  const { url } = await served(memory())
  expect(await ask(url, name, given)).toMatchObject({ kind: 'invalid', message: expect.stringMatching(words) })
})

test('a question needs a POST with the header and a known origin', async () => {
  const { url } = await served()
  const proxied = { 'sec-fetch-site': undefined, origin: 'http://staff.test' }
  expect((await send(`${url}?ask=session`, FROM_PAGE)).statusCode).toBe(403)
  for (const headers of [{ 'effectively-once-console': undefined }, { 'sec-fetch-site': undefined }, proxied]) {
    expect(await ask(url, 'session', {}, headers)).toMatchObject({ status: 403 })
  }
  expect(await ask(url, 'session', {}, { ...proxied, 'x-forwarded-host': 'staff.test, inner' })).toMatchObject(ANN)
})

test('malformed, oversized and unknown questions are invalid', async () => {
  const { url } = await served()
  const large = { text: 'x'.repeat(JSON_BYTES_MAX) }
  const answers = [ask(url, 'session', '{'), ask(url, 'session', 'null'), ask(url, 'constructor')]
  answers.push(ask(url, 'session', large), ask(url, 'session', large, { 'transfer-encoding': 'chunked' }))
  for (const answer of await Promise.all(answers)) expect(answer).toMatchObject({ status: 400, kind: 'invalid' })
  expect((await send(`${url}?file=../package.json`)).statusCode).toBe(404)
})

test('a few uploads run at a time, and one that is cut off frees its place', async () => {
  const { url, warnings } = await served()
  const line = `${JSON.stringify({ options: {}, isCut: false })}\n`
  const left = new AbortController()
  const stall = async () => {
    const body = new ReadableStream({ start: (stream) => stream.enqueue(Buffer.from(line)) })
    await fetch(`${url}?ask=columns`, {
      method: 'POST',
      headers: FROM_PAGE,
      body,
      duplex: 'half',
      signal: left.signal,
    })
  }
  const stalled = Array.from({ length: UPLOADS_MAX + 1 }, () => stall().catch(() => {}))
  await Promise.race(stalled)
  expect(await ask(url, 'columns', line)).toMatchObject({ message: expect.stringContaining('already') })
  left.abort()
  await eventually('there is room', async () => (await ask(url, 'columns', `${line}id\n`))['status'] === 200)
  expect(warnings).toEqual([])
})

test('what a store lacks is absent, and an unknown error shows nothing of itself', async () => {
  const lacking = await served({ ...memory(), inspector: undefined })
  expect(await ask(lacking.url, 'audit')).toMatchObject({ status: 404, kind: 'absent' })
  const { url, warnings } = await served({ ...memory(), inspector: () => Promise.reject(new Error('hunter2')) })
  const failure = await ask(url, 'audit')
  expect(failure).toMatchObject({ status: 500, kind: 'failed' })
  expect(JSON.stringify([failure, warnings])).toMatch(/^(?!.*hunter2).*"code\\":\\"console-failed/)
})

test('a database without tables names migrate', async () => {
  const { url } = await served(postgres((await poolOn(createDatabase)).pool))
  expect(await ask(url, 'audit')).toMatchObject({ kind: 'failed', message: expect.stringContaining('migrate') })
})

test('a database that is silent or gone is unavailable until it returns', async () => {
  const { pool, proxy } = await poolOn(migratedDatabase)
  const { url } = await served(postgres(pool))
  expect(await ask(url, 'audit')).toMatchObject({ status: 200 })
  proxy.silence()
  expect(await ask(url, 'audit', { actor: 'ann' })).toMatchObject({ status: 503, kind: 'unavailable' })
  proxy.refuse()
  proxy.cut()
  expect(await ask(url, 'audit', { actor: 'bob' })).toMatchObject({ status: 503, kind: 'unavailable' })
  await proxy.pass()
  await eventually('it answers', async () => (await ask(url, 'audit', { actor: 'ann' }))['status'] === 200)
})

test('an act is in the next read, with the name of the person, even if the request around it rolls back', async () => {
  const pool = guardedPool((await poolOn(migratedDatabase)).pool)
  const { once, operations, url } = await served(postgres(pool))
  const job = { scope: 'shop', key: 'order-1' }
  await once.define('mail', { handler() {} }).start({ ...job, payload: null })
  const id = (await once.admin.show(job))?.id
  expect(await ask(url, 'audit')).toMatchObject({ entries: [] })
  const guarded = await listening((request, response) => {
    const work = async () => {
      operations(request, response)
      await new Promise((_, reject) => response.on('finish', () => reject(new Error('rolled back'))))
    }
    once.transaction({ scope: 'shop', key: 'request-1', payload: null }, work).catch(() => {})
  })
  const { version } = await ask(url, 'preview', { act: { act: 'cancel', id } })
  const act = { act: { act: 'cancel', id }, reason: 'test', ticket: 'a'.repeat(32), version }
  expect(await ask(guarded, 'act', act)).toMatchObject({ isDone: true })
  expect(await ask(url, 'audit')).toMatchObject({ entries: [{ actor: 'ann' }] })
})

test('authorize runs in the context of its request, and a shared read does not', async () => {
  const context = new AsyncLocalStorage<string>()
  const seen: unknown[] = []
  const store = { ...memory(), inspector: async () => void seen.push(context.getStore()) }
  const { operations } = await served(store, () => seen.push(context.getStore()) && ANN)
  await ask(await listening((request, response) => context.run('request', operations, request, response)), 'audit')
  expect(seen).toEqual(['request', undefined])
})

test('the files of the page have at most 100 kB gzipped', async () => {
  const sizes = Object.values(await pageFiles()).map((file) => gzipSync(file).length)
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThanOrEqual(100_000)
})
