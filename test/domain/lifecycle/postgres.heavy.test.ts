/** `once.close` and `once.health` with a database that fails, and in a process of their own. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type Warning } from '../../../src/index.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { command } from '../../support/built.ts'
import { createDatabase, type Database, migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'

const LONG = { timeout: 60_000 }

let database: Database
beforeAll(async () => {
  database = await migratedDatabase()
})
afterAll(() => database.drop())

async function scene(url = database.url) {
  const proxy = await tcpProxy({ target: { port: Number(new URL(url).port) } })
  const pool = new pg.Pool({ connectionString: proxy.through(url), idleTimeoutMillis: 0 })
  const warnings: Warning[] = []
  const once = createOnce({ store: postgres(pool), onEvent: (warning) => warnings.push(warning) })
  onTestFinished(async () => {
    await proxy.close()
    await once.close()
    await pool.end()
  })
  const worker = once.worker({ kinds: [once.define('mail', { handler() {} })], pollMs: 50 })
  const isReady = async () => (await once.health()).ready
  return { proxy, pool, once, warnings, worker, isReady }
}

test('without its database a process is not ready and a worker is not running, and both recover', async () => {
  const { proxy, once, worker, isReady } = await scene()
  await worker.start()
  await eventually('ready', isReady)
  proxy.refuse()
  proxy.cut()
  await expect
    .poll(() => worker.health(), LONG)
    .toMatchObject({ state: 'storeUnavailable', reason: 'STORE_UNAVAILABLE' })
  await expect
    .poll(() => once.health(), LONG)
    .toEqual({
      ready: false,
      reason: 'STORE_UNAVAILABLE',
      parts: [{ kind: 'worker', name: 'mail', state: 'storeUnavailable' }],
    })
  await proxy.pass()
  await eventually('the recovery', async () => worker.health().state === 'running' && (await isReady()))
})

test('a database without the tables is not ready', async () => {
  const empty = await createDatabase()
  onTestFinished(() => empty.drop())
  const { once } = await scene(empty.url)
  await eventually('the answer', async () => (await once.health()).reason === 'SCHEMA_MISSING')
})

test('a silent database gets one question for a thousand checks, and close frees its connection', async () => {
  const { proxy, pool, once } = await scene()
  await once.check()
  proxy.silence()
  const answers = await Promise.all(Array.from({ length: 1_000 }, () => once.health()))
  expect(new Set(answers.map(({ reason }) => reason))).toEqual(new Set(['STORE_UNAVAILABLE']))
  expect([pool.totalCount - pool.idleCount, pool.waitingCount]).toEqual([1, 0])
  await once.close()
  await eventually('a free pool', () => pool.totalCount === pool.idleCount)
})

test('close gives up on a part that waits for a silent database, and names it', async () => {
  const { proxy, once, warnings, worker } = await scene()
  await once.check()
  proxy.silence()
  const starting = Promise.allSettled([worker.start()])
  await once.close({ timeoutMs: 0 })
  expect(warnings.at(-1)).toMatchObject({ code: 'close-timed-out', message: expect.stringContaining('worker "mail"') })
  proxy.cut()
  await starting
})

test('a check on a dead connection gives up, and frees it for the end of the pool', async () => {
  const { proxy, pool, once } = await scene()
  await once.check()
  const dead = proxy.hold(() => true)
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const checked = Promise.allSettled([once.check()])
  try {
    await dead.met
    vi.advanceTimersByTime(15_000)
  } finally {
    vi.useRealTimers()
  }
  expect(await checked).toMatchObject([{ reason: { code: 'STORE_UNAVAILABLE' } }])
  expect(pool.totalCount).toBe(0)
})

const PROGRAM = `import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import { memoryBroker } from 'effectively-once/testing'
import pg from 'pg'
const pool = new pg.Pool({ connectionString: process.argv[1] })
const once = createOnce({ store: postgres(pool) })
const broker = memoryBroker()
for (const topic of ['first', 'last']) broker.queue(topic, { topics: [topic] })
const { promise: begun, resolve: begin } = Promise.withResolvers()
const kind = once.define('slow', {
  async handler(op) {
    begin()
    while (!(await once.health()).parts.some(({ state }) => state === 'stopping')) await new Promise(setImmediate)
    await op.transaction('add', ({ outbox }) => outbox.add({ topic: 'last', payload: null }))
  },
})
const plain = once.define('plain', { handler() {} })
await once.worker({ kinds: [kind] }).start()
await once.schedule('hourly', { kind: plain, payload: null, everyMs: 3_600_000 }).start()
await once.consumer({ name: 'billing', source: broker.source('first'), handle() {} }).start()
await once.listen({ mail: { topics: ['first'], job: plain } }, { broker, brokerTopics: [] })
await kind.start({ scope: 'shop', key: crypto.randomUUID(), payload: null })
await begun
await once.close()
console.log((await broker.source('last').depth(new AbortController().signal)).ready)
await pool.end()
console.log((await once.health()).reason)`

test('after close and the end of the pool, the process ends by itself', async () => {
  command()
  const words = ['--input-type=module', '-e', PROGRAM, database.url]
  const { stdout } = await promisify(execFile)(process.execPath, words, { timeout: 60_000 })
  expect(stdout).toBe('1\nCLOSING\n')
})
