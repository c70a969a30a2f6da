/** Jobs that finish the operations of callers who do not come back. One name serves a test as its kind and its reference. */
import { spawn } from 'node:child_process'
import { randomBytes, randomUUID } from 'node:crypto'
import { once as event } from 'node:events'
import type pg from 'pg'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import {
  createOnce,
  found,
  type LiveKindOptions,
  type LiveOnce,
  rejected,
  type Warning,
  type WorkableKind,
} from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { Latch } from '../../support/http/latch.ts'
import { programOf } from '../../support/processes/program.ts'
import { type Charge, chargeAndBook, chargeEffect } from '../../support/scenes/charge.ts'
import { chargeOf, checkout, type Steps } from '../../support/scenes/checkout.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'
import { empty } from '../../support/tables.ts'
import { answered } from './run-mode/stage.ts'

const ACT = { actor: 'ana', reason: 'ticket 812' }
const encryption = { current: 'a', keys: { a: randomBytes(32) } }

let setup: JobSetup
let once: LiveOnce<pg.PoolClient>
let name: string
let warnings: Warning[]

beforeAll(async () => {
  setup = await openJobs()
})
beforeEach(async () => {
  await empty(setup.admin)
  const heard: Warning[] = []
  warnings = heard
  name = `order-${randomUUID()}`
  once = createOnce({ store: postgres(setup.admin), onEvent: (warning) => heard.push(warning) })
})
afterAll(() => setup.close())

const pay =
  (step: string): Steps =>
  (op, charge) =>
    op.effect(step, chargeEffect(setup.at, charge))
const whole: Steps = (op, charge) => chargeAndBook(op, setup.at, charge)
const down = () => Promise.reject(new Error('down'))
const half: Steps = (op, charge) => pay('charge')(op, charge).then(down)
const define = (handler = whole, options: Partial<LiveKindOptions<pg.PoolClient, Charge, unknown>> = {}) =>
  once.define(name, { handler, ...options })
/** Charges and bookings. */
const counts = async (reference = name) => [setup.provider.count(reference), (await setup.booked(reference)).length]
const row = async () => (await setup.admin.query('select * from effectively_once.operation')).rows[0]
const warned = (code: string) => warnings.filter((one) => one.code === code).map(({ message }) => message)

/** Ends leases and backoffs, and lets a worker do all that is due. */
async function work(job: WorkableKind<pg.PoolClient>, afterMs = 60_000): Promise<void> {
  if (afterMs > 0) await setup.advance(afterMs)
  const worker = once.worker({ kinds: [job] })
  await worker.start()
  await worker.drain()
  await worker.stop()
}

async function finish(...words: string[]): Promise<string> {
  const lines: string[] = []
  const print = (line: string) => lines.push(line)
  const io = {
    out: print,
    err: print,
    env: { DATABASE_URL: setup.url },
    cwd: import.meta.dirname,
    signal: new AbortController().signal,
  }
  const code = await run(
    ['finish', (await row()).id, ...words, '--actor', 'ana', '--reason', 'ticket 812'],
    '0.0.0',
    io,
  )
  return `${code} ${lines.join('\n')}`
}
const rightJob = () => ['--job', name, '--payload', JSON.stringify(chargeOf(name))]

describe('the job of a route', () => {
  test('I1, I3: finishes the order of a process that was killed during the charge', async () => {
    const given = JSON.stringify({ url: setup.url, at: setup.at, name })
    const child = spawn(process.execPath, [await programOf('checkout.ts'), given], { stdio: 'inherit' })
    expect(await event(child, 'exit')).toEqual([null, 'SIGKILL'])
    expect(await counts()).toEqual([1, 0])
    // Without reconcile, only the same provider key prevents a second charge.
    await work(define((op, charge) => chargeAndBook(op, setup.at, charge, { reconcile: undefined })))
    expect(await counts()).toEqual([1, 1])
    const late = await checkout(once, down)(name)
    const [booking] = await setup.booked(name)
    expect([late.status, await late.json()]).toEqual([201, { charge: booking?.charge, booking: booking?.id }])
    expect((await row()).payload).toBeNull()
  })

  test.each(['keyed', 'at-least-once'] as const)(
    'I11: does not repeat an at-most-once call as %s',
    async (delivery) => {
      let calls = 0
      const call = () => Promise.reject(Object.assign(new Error(`no answer ${++calls}`), { status: 500 }))
      const job = define((op) => op.effect('charge', { request: null, call, delivery }))
      await checkout(once, (op) => op.effect('charge', { request: null, call, delivery: 'at-most-once' }))(name)
      await finish(...rightJob())
      await work(job)
      expect([calls, warned('finish-steps-differ')]).toEqual([1, [expect.stringContaining('delivery at-most-once')]])
    },
  )

  test('does not lock the customer out after it has failed too often', async () => {
    const job = define(half, { failuresMax: 1 })
    await checkout(once, half, job)(name)
    await work(job)
    expect(await once.admin.unfinished()).toMatchObject([{ dueInMs: null }])
    expect((await checkout(once, whole, job)(name)).status).toBe(201)
    expect([await counts(), warned('finish-given-up').length, warned('job-failed')]).toEqual([[1, 1], 1, []])
  })

  test('does not delay an earlier retry, even at a route that no longer names it', async () => {
    await checkout(once, half, define())(name)
    expect((await checkout(once, whole)(name)).status).toBe(201)
    expect(await counts()).toEqual([1, 1])
  })

  test('I5: keeps a retry out while it has the lease, and is fenced after it lost the lease', async () => {
    const latch = new Latch()
    const job = define((op, charge) => latch.wait().then(() => whole(op, charge)), { leaseMs: 600_000 })
    await checkout(once, half, job)(name)
    await setup.advance(60_000)
    const worker = once.worker({ kinds: [job], concurrency: 1 })
    await worker.start()
    await latch.reached
    const post = checkout(setup.once(), whole)
    expect((await post(name)).status).toBe(409)
    expect(await finish(...rightJob())).toMatch(/^1 .*busy/)
    await setup.advance(700_000)
    const first = await (await post(name)).text()
    latch.open()
    await worker.stop()
    expect([await (await post(name)).text(), await counts()]).toEqual([first, [1, 1]])
  })

  test('I1, I3: races with retries, and each order has one charge, one booking and one response', async () => {
    const by =
      (who: string): Steps =>
      async (op, charge) => ({ who, order: await whole(op, charge) })
    const job = define(by('job'))
    const references = Array.from({ length: 12 }, (_, at) => `${name}-${at}`)
    await Promise.all(references.map(checkout(once, half, job)))
    await setup.advance(60_000)
    const post = checkout(setup.once(), by('route'), job, { whenInProgress: 'wait', waitMs: 60_000 })
    const retries = references.toReversed().map(async (reference) => {
      const [one, other] = await Promise.all([post(reference), post(reference)])
      expect([one.status, await one.text(), await counts(reference)]).toEqual([201, await other.text(), [1, 1]])
    })
    await Promise.all([work(job, 0), ...retries])
  })

  test.each<[string, Steps, boolean]>([
    ['another name', pay('pay'), false],
    ['another name in any order', pay('pay'), true],
    ['another request', (op) => whole(op, chargeOf('other')), false],
    ['a booking first', (op) => op.transaction('book', () => 1), true],
    ['no steps', async () => 'done', false],
    ['a result after the error', (op) => op.memo('charge', () => 1).catch(() => 'done'), false],
    [
      'a fallback after the error',
      (op, charge) => op.memo('charge', () => 1).catch(() => pay('pay')(op, charge)),
      false,
    ],
  ])('I1: with %s it stops and warns, and a retry still finishes the order', async (_case, steps, unordered) => {
    const job = define(steps, { unordered, failuresMax: 1 })
    await checkout(once, half, job)(name)
    await work(job)
    expect(await counts()).toEqual([1, 0])
    expect(warned('finish-steps-differ')).toEqual([
      expect.stringMatching(/"charge".* finish [\da-f-]{36} --job order-/),
    ])
    expect(await once.admin.unfinished()).toMatchObject([{ key: `key-${name}`, reason: 'STEP_CHANGED', dueInMs: null }])
    expect((await checkout(once, whole, job)(name)).status).toBe(201)
    expect(await counts()).toEqual([1, 1])
  })

  test('stops at other steps although it has failures left', async () => {
    const job = define(pay('pay'), { failuresMax: 5 })
    await checkout(once, half, job)(name)
    await work(job)
    expect(await once.admin.unfinished()).toMatchObject([{ reason: 'STEP_CHANGED', dueInMs: null }])
  })

  test('I1: an unordered retry does not repeat a charge that the job made under another name', async () => {
    const reserved =
      (rest: Steps): Steps =>
      (op, charge) =>
        op.transaction('reserve', () => 1).then(() => rest(op, charge))
    const job = define(reserved(half))
    await checkout(once, reserved(down), job)(name)
    await work(job)
    await checkout(once, reserved(pay('pay')), job, { run: { unordered: true } })(name)
    expect(await counts()).toEqual([1, 0])
  })

  test('may start a new step in parallel with the stored ones', async () => {
    const job = define((op, charge) => Promise.all([op.memo('new', () => 1), whole(op, charge)]), { unordered: true })
    await checkout(once, half, job)(name)
    await work(job)
    expect(await counts()).toEqual([1, 1])
  })

  test('does not begin a request that failed before its first step', async () => {
    const job = define()
    await checkout(once, down, job)(name)
    warnings.length = 0
    await work(job)
    expect([await counts(), await once.admin.unfinished(), warnings]).toEqual([[0, 0], [], []])
    expect(await finish(...rightJob())).toMatch(/^1 .*notBegun/)
  })

  test('does not continue a request that the handler refused, but a refused retry does not cancel it', async () => {
    const job = define()
    const forbidden = checkout(
      once,
      (op, charge) => pay('charge')(op, charge).then(() => new Response(null, { status: 403 })),
      job,
    )
    expect((await forbidden(name)).status).toBe(403)
    await work(job)
    expect(await counts()).toEqual([1, 0])
    await checkout(once, half, job)(name)
    await forbidden(name)
    await work(job)
    expect(await counts()).toEqual([1, 1])
  })

  test.each<[string, Steps, number, string, string | null]>([
    ['rejected', async () => rejected({ why: 'sold out' }), 422, '{"why":"sold out"}', null],
    ['nothing', async () => {}, 201, '', null],
    [
      'a Response',
      async () => new Response('see', { status: 303, headers: { location: '/7', 'set-cookie': 'a=b' } }),
      303,
      'see',
      '/7',
    ],
    [
      'a refused call',
      (op) => op.effect('ship', { request: 1, delivery: 'keyed', call: () => Promise.reject(answered(402)) }),
      402,
      '{"message":"Another service refused the request."}',
      null,
    ],
  ])('ends with %s, and the retry gets that as a response', async (_case, end, ...expected) => {
    const job = define((op, charge) => pay('charge')(op, charge).then(() => end(op, charge)))
    const post = checkout(once, half, job)
    await post(name)
    await work(job)
    const late = await post(name)
    expect([late.status, await late.text(), late.headers.get('location')]).toEqual(expected)
    expect(late.headers.has('set-cookie')).toBe(false)
  })

  test('warns if a provider refuses a call after the charge', async () => {
    const ship = { request: 1, delivery: 'keyed', call: () => Promise.reject(answered(400)) } as const
    const job = define((op, charge) => whole(op, charge).then(() => op.effect('ship', ship)))
    await checkout(once, half, job)(name)
    await work(job)
    expect(warned('effect-refused')).toEqual([expect.stringContaining('effect "ship"')])
  })

  test('T5: never stores a 503', async () => {
    const job = define((op, charge) => whole(op, charge).then(() => new Response(null, { status: 503 })))
    await checkout(once, half, job)(name)
    await work(job)
    expect((await checkout(once, whole, job)(name)).status).toBe(201)
  })

  test('T3: stores its outcome by the options of the route', async () => {
    const job = define(whole, { retentionMs: 1_000 })
    const post = checkout(once, half, job, { keepResponse: false, authorizeReplay: () => true })
    await post(name)
    await work(job)
    await setup.advance(60_000)
    expect((await post(name)).status).toBe(409)
    expect(await row()).toMatchObject({ response: null, outcome: expect.stringContaining('"restricted":true') })
  })

  test('is left out with a warning if its payload cannot be made', async () => {
    const job = define()
    const post = checkout(once, whole, job, { finish: { job, payload: () => ({ at: new Date() }) } })
    expect((await post(name)).status).toBe(201)
    expect(warned('finish-payload-failed')).toEqual([expect.stringContaining('POST /checkout')])
  })

  test('is left out with a warning if its payload would have a rounded integer', async () => {
    const finish = { job: define(), payload: (_request: Request, body: { json(): unknown }) => body.json() }
    const options = { scope: () => 'acme', operation: 'POST /credit', mode: 'run' as const, finish }
    const route = idempotency(once, options, () => new Response(null, { status: 500 }))
    const init = { method: 'POST', headers: { 'idempotency-key': name }, body: '{"account":9007199254740993}' }
    await route(new Request('http://127.0.0.1/credit', init))
    expect((await row()).kind).toBeNull()
    expect(warned('finish-payload-failed')).toEqual([expect.stringContaining('POST /credit')])
  })

  test('must fit the route, or the route does not start', () => {
    expect(() => checkout(once, whole, { name, version: 1 })).toThrow('finish.job takes a kind from once.define()')
    expect(() => checkout(once, whole, define(), { mode: 'atomic' })).toThrow("finish needs mode: 'run'")
    expect(() => checkout(once, whole, define(), { run: { version: 2 } })).toThrow('same version')
    expect(() => checkout(once, whole, define(), { encryption })).toThrow('same encryption')
  })
})

describe('an operator', () => {
  test('I16: names a job, corrects its name, and is audited without the payload', async () => {
    const post = checkout(once, half)
    await post(name)
    expect(await once.admin.unfinished()).toMatchObject([{ key: `key-${name}`, kind: null }])
    expect(await finish('--job', name)).toMatch(/^1 .*Add --payload/)
    expect(await finish(...rightJob(), '--status', 'none')).toMatch(/^1 .*wrongStatus/)
    expect(await finish('--job', name, '--payload', '{')).toMatch(/^2 .*takes JSON/)
    expect(await finish(...rightJob(), '--job', 'chekout')).toMatch(/^0 queued\n.*after these steps: charge/)
    expect(await finish('--job', name)).toMatch(/^0 queued, in place of job chekout/)
    // The route has no keys, so the job must not use its own.
    await work(define(whole, { encryption }), 0)
    expect([(await post(name)).status, await counts()]).toEqual([200, [1, 1]])
    expect(await finish(...rightJob())).toMatch(/^1 .*already finished/)
    const { rows } = await setup.admin.query('select * from effectively_once.audit where subject = $1', [
      (await row()).id,
    ])
    expect(rows).toMatchObject([ACT, ACT])
    expect(JSON.stringify(rows)).not.toContain('keyed')
  })

  test('finishes a parked once.run, whose caller then gets the value', async () => {
    const operation = { scope: 'acme', key: name }
    const call = () => once.run({ ...operation, payload: 1 }, (op) => half(op, chargeOf(name)), { failuresMax: 1 })
    await expect(call()).rejects.toThrow('down')
    expect(await once.admin.unfinished()).toMatchObject([{ key: name, state: 'parked' }])
    await once.admin.finish(operation, { job: name, payload: chargeOf(name) }, ACT)
    await work(
      define((op, charge) => whole(op, charge).then(() => op.key)),
      0,
    )
    expect(await call()).toEqual({ state: 'succeeded', value: name, replayed: true })
    expect((await row()).payload).toBeNull()
  })

  test('supplies the status and the key that an earlier release did not store', async () => {
    const post = checkout(once, half)
    await post(name)
    await setup.admin.query('update effectively_once.operation set payload = null')
    const job = define((op, charge) => whole(op, charge).then(() => op.key), { failuresMax: 1 })
    expect(await finish(...rightJob())).toMatch(/^1 .*--status 201/)
    expect(await finish(...rightJob(), '--status', '201')).toMatch(/^0 /)
    await work(job, 0)
    expect(warnings.at(-1)?.message).toContain('with --key')
    expect(await finish('--job', name, '--key', 'other')).toMatch(/^1 .*wrongKey/)
    await finish('--job', name, '--key', `key-${name}`)
    await work(job, 0)
    const late = await post(name)
    expect([late.status, await late.json(), await counts()]).toEqual([201, `key-${name}`, [1, 1]])
  })

  test('cannot reopen an operation that was just resolved', async () => {
    await checkout(once, half)(name)
    expect(await once.admin.resolve({ id: (await row()).id }, found(1), ACT)).toBe('resolved')
    const before = await row()
    expect(await finish(...rightJob())).toMatch(/^1 .*decided/)
    expect(await row()).toEqual(before)
  })

  test('cannot give an ordinary job to another kind', async () => {
    await expect(define(half).run({ scope: 'acme', key: name, payload: chargeOf(name) })).rejects.toThrow('down')
    expect(await finish(...rightJob())).toMatch(/^1 .*isJob/)
  })
})

test.each(['route', 'operator'])('T2: key, payload and response stay encrypted if the %s names the job', async (by) => {
  const strict = { encryption: { ...encryption, refusePlain: true } }
  const job = define(whole, strict)
  const post = checkout(once, half, by === 'route' ? job : undefined, strict)
  await post(name)
  expect((await row()).payload).not.toContain(name)
  if (by === 'operator') {
    expect(await finish(...rightJob())).toMatch(/^1 .*keysMissing/)
    await once.admin.finish({ id: (await row()).id }, { job: name, payload: chargeOf(name), status: 201 }, ACT)
    expect((await row()).payload).not.toContain(name)
  }
  await work(define(whole, { encryption: null }))
  expect(await row()).toMatchObject({ reason: 'SECRET_MISSING' })
  await work(job)
  expect(String((await row()).response)).not.toContain('booking')
  expect([(await post(name)).status, await counts()]).toEqual([201, [1, 1]])
})
