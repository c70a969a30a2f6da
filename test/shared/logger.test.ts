/** The option `logger`, with the real pino and a real console. */
import { Console } from 'node:console'
import { readFileSync } from 'node:fs'
import { Writable } from 'node:stream'
import pg from 'pg'
import { pino } from 'pino'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce } from '../../src/index.ts'
import { describeError, ownError, withoutData } from '../../src/shared/error-name.ts'
import { log, NEEDS_PERSON } from '../../src/shared/logger.ts'
import { Reporter } from '../../src/shared/reporter.ts'
import { memory, memoryBroker } from '../../tools/testing/index.ts'
import { consoleLines } from '../support/console-lines.ts'
import { migratedDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'

const stderr = consoleLines({ withCodes: true })
const JOB = { scope: ['SECRET-tenant', 'bill'], key: 'SECRET-key-of-the-job', payload: 'SECRET-payload' }

function output() {
  const lines: string[] = []
  const stream = new Writable({
    write(chunk, _encoding, done) {
      lines.push(String(chunk))
      done()
    },
  })
  const entry = (code: string): unknown => lines.map((line) => JSON.parse(line)).find((one) => one.code === code)
  return { lines, stream, entry }
}

function fail(): never {
  const cause = new Error('SECRET\n    at SECRET (SECRET.js:1:1)')
  throw Object.assign(new RangeError(cause.message, { cause }), { code: 'E_CARD', config: { key: 'SECRET' } })
}

async function park(once: LiveOnce<unknown>, handler: () => unknown = fail): Promise<void> {
  const kind = once.define('bill', { handler: async () => void (await handler()), failuresMax: 1 })
  const worker = once.worker({ kinds: [kind], onEvent() {} })
  await kind.start(JOB)
  await worker.start()
  await worker.drain()
  await once.close()
}

test('pino gets the level, code, ids and error of a parked job, although its worker has onEvent', async () => {
  const { lines, stream, entry } = output()
  const once = createOnce({ store: memory(), logger: pino(stream) })
  await park(once)
  expect(entry('job-parked')).toMatchObject({
    level: 50,
    operationId: (await once.admin.unfinished())[0]?.id,
    kind: 'bill',
    msg: expect.stringMatching(/^Job "bill" .* is parked/),
    err: { type: 'RangeError', code: 'E_CARD', stack: expect.stringMatching(/\n {4}at fail .*logger\.test\.ts/) },
  })
  expect(lines.join()).not.toContain('SECRET')
  expect(stderr).toEqual([])
})

test('a console gets the line first, and nothing of the values that a driver quotes', async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  await pool.query('create table card (number text primary key)')
  const [out, err] = [output(), output()]
  const once = createOnce({ store: postgres(pool), logger: new Console(out.stream, err.stream) })
  await park(once, () => pool.query(`insert into card values ('SECRET'), ('SECRET')`))
  const text = err.lines.join()
  expect(text).toMatch(/^effectively-once: Job "bill" .*card_pkey.* \[job-parked\] \{\n {2}code: 'job-parked'/)
  expect(text).toContain("code: '23505'")
  expect(text + out.lines.join()).not.toContain('SECRET')
  expect(() => createOnce({ store: memory(), logger: console })).not.toThrow()
})

test.for([false, true])('with identify %s, keys, correlation ids and scopes follow that option', async (identify) => {
  const { lines, stream, entry } = output()
  const once = createOnce({ store: memory(), logger: pino(stream), identify })
  const broker = memoryBroker()
  broker.queue('all', { topics: ['#'] })
  const source = broker.source('all')
  await once.consumer({ name: 'billing', source, handle: fail, attemptsMax: 1, onEvent() {} }).start()
  await once.relay({ broker }).start()
  await once.transaction({ scope: 'SECRET-tenant', key: '1', payload: null }, ({ outbox }) =>
    outbox.add({ topic: 'paid', payload: 'SECRET-payload', orderingKey: 'SECRET-order', correlationId: 'SECRET-7' }),
  )
  const route = idempotency(once, { operation: 'POST /orders', scope: () => '', onError() {} }, () => new Response())
  await route(new Request('http://shop.test/', { method: 'POST', headers: { 'idempotency-key': 'SECRET-route' } }))
  await eventually('the quarantine', () => entry('consumer-quarantined') !== undefined)
  await park(once)
  expect(entry('consumer-quarantined')).toMatchObject({
    level: 50,
    consumer: 'billing',
    messageId: expect.any(String),
    err: { type: 'RangeError' },
    ...(identify && { key: 'SECRET-order', correlationId: 'SECRET-7' }),
  })
  expect(entry('route-error')).toMatchObject({ route: 'POST /orders', ...(identify && { key: 'SECRET-route' }) })
  expect(entry('job-parked')).toMatchObject(identify ? { key: JOB.key } : {})
  expect(entry('weak-key')).toMatchObject({
    level: 40,
    msg: expect.stringContaining(identify ? 'SECRET-tenant' : 'identify'),
  })
  expect(lines.join()).not.toContain(identify ? 'SECRET-payload' : 'SECRET')
})

test.for([false, true])('with identify %s, scopes on stderr follow that option', async (identify) => {
  const once = createOnce({ store: memory(), identify })
  await once.transaction({ scope: 'SECRET-tenant', key: '1', payload: null }, () => 1)
  expect(stderr.map((line) => line.includes('SECRET'))).toEqual([identify])
})

test.for(['handle', 'job'])('a failing %s of a listener is logged, although it has onError', async (form) => {
  const { stream, entry } = output()
  const once = createOnce({ store: memory(), logger: pino(stream) })
  const work = form === 'job' ? { job: once.define('mail', { handler: fail }) } : { handle: fail }
  const errors: unknown[] = []
  await once.listen({ mail: { topics: ['paid'], ...work } }, { onError: (error) => errors.push(error) })
  await once.transaction(JOB, ({ outbox }) => outbox.add({ topic: 'paid', payload: null }))
  await eventually('the entry', () => entry('listener-failed') !== undefined && errors.length > 0)
  await once.close()
  expect(entry('listener-failed')).toMatchObject({ level: 40, err: { code: 'E_CARD' } })
})

test('the end of a failure is info, and any thrown value can be logged', () => {
  const { lines, stream, entry } = output()
  const logger = pino(stream)
  const reporter = new Reporter({ log: (one) => log(logger, false, one) })
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  for (const [at, error] of ['SECRET', { message: 'SECRET' }, null, proxy].entries()) {
    reporter.failed('relay-broker', '100%s\ndown', String(at), { error })
  }
  reporter.recovered('relay-broker', 'up', '0')
  reporter.endTimers()
  expect(lines).toHaveLength(5)
  expect(entry('relay-broker')).toMatchObject({ level: 40, msg: '100%s down' })
  expect(entry('recovered')).toMatchObject({ level: 30, msg: 'up' })
  expect(lines.join()).not.toContain('SECRET')
})

test.for([fail, async () => fail()])(
  'a logger that fails stops no work, and stderr gets its warnings',
  async (error) => {
    const codes: string[] = []
    const logger = { info: error, warn: error, error }
    await park(createOnce({ store: memory(), logger, onEvent: ({ code }) => codes.push(code) }))
    expect(codes).toEqual(['job-parked'])
    expect(stderr).toEqual([
      expect.stringMatching(/logger of createOnce threw .* \[callback-failed\]$/),
      expect.stringMatching(/is parked.* \[job-parked\]$/),
    ])
  },
)

test('a line on stderr ends with its code, also if it is cut', () => {
  new Reporter().report('weak-key', 'x'.repeat(5_000))
  expect(stderr).toEqual([expect.stringMatching(/^effectively-once: x+\.\.\. \[weak-key\]$/)])
})

test('a logger without its methods is refused', () => {
  for (const logger of [null, 'pino', pino, { warn() {} }]) {
    expect(() => createOnce({ store: memory(), logger: logger as never })).toThrow('logger takes an object')
  }
})

test('each code that is logged as an error exists', () => {
  const page = readFileSync('docs/reference/warnings.md', 'utf8')
  expect(NEEDS_PERSON.filter((code) => !page.includes(`\`${code}\``))).toEqual([])
})

const CARD = 4111111111111111
const EMAIL = 'SECRET@example.com'

test.for<[string, (once: LiveOnce<unknown>) => unknown, string]>([
  ['a key of a map in a payload', (once) => add(once, { topic: 't', payload: { [EMAIL]: 1n } }), 'at (hidden) is a'],
  ['a number in a path', (once) => add(once, { topic: 't', payload: { [`c${CARD}`]: [1n] } }), 'at (hidden) is a'],
  ['an unknown option', (once) => add(once, { [EMAIL]: 1 }), 'unknown option (hidden)'],
  [
    'a key of a map in a result',
    (once) => once.transaction(JOB, () => ({ [EMAIL]: new Map() }) as never),
    'at (hidden),',
  ],
  ['a numeric key', (once) => once.transaction({ ...JOB, key: CARD as never }, () => 1), 'got (hidden)'],
  ['a numeric scope', (once) => once.transaction({ ...JOB, scope: CARD * 100 }, () => 1), 'got (hidden)'],
])('%s stays in the error for its caller, and is not logged or stored', async ([, mistake, words]) => {
  const { lines, stream } = output()
  const once = createOnce({ store: memory(), logger: pino(stream) })
  const error = await (mistake(once) as Promise<unknown>).catch((thrown: unknown) => thrown)
  expect((error as Error).message).toMatch(/SECRET|41111/)
  // As the build does.
  await park(once, () => Promise.reject(ownError(error as Error)))
  expect(lines.join()).toContain(words)
  expect(lines.join() + describeError(error)).not.toMatch(/SECRET|4111111111/)
})

function add(once: LiveOnce<unknown>, message: object): Promise<unknown> {
  return once.transaction(JOB, ({ outbox }) => outbox.add(message as never))
}

test('the names and small numbers of a program stay in a message', () => {
  const message = 'payload at $.items[2]["unit-price"] is a BigInt, unknown option "topik", got -1.5'
  expect(withoutData(message)).toBe(message)
})

test('the message of a TypeError from a toJSON reaches onError of a route, and no log', async () => {
  const { lines, stream, entry } = output()
  const once = createOnce({ store: memory(), logger: pino(stream) })
  const errors: unknown[] = []
  const toJSON = () => {
    throw new TypeError('SECRET')
  }
  const options = { operation: 'POST /orders', scope: () => 'acme', fingerprint: () => ({ fields: { toJSON } }) }
  const route = idempotency(once, { ...options, onError: (error) => errors.push(error) }, () => new Response())
  await route(new Request('http://shop.test/', { method: 'POST', headers: { 'idempotency-key': 'SECRET-route' } }))
  expect(errors).toMatchObject([{ message: expect.stringContaining('SECRET') }])
  expect(entry('route-error')).toMatchObject({ msg: expect.stringContaining('TypeError at shared/logger.test.ts') })
  expect(lines.join()).not.toContain('SECRET')
})
