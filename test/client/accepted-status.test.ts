import { afterEach, expect, test } from 'vitest'
import { createOperation, memoryStorage, type RetryBudget, retryBudget } from '../../src/client/index.ts'
import { answer, jumpingClock, problem, repeatable, reset, type Scripted, type Step, scripted } from './scripted.ts'

const open: Scripted[] = []
afterEach(async () => {
  await Promise.all(open.splice(0).map((server) => server.close()))
})

async function scene(steps: readonly Step[], deadlineMs?: number, budget: RetryBudget = retryBudget()) {
  const clock = jumpingClock()
  const server = await scripted(steps, clock)
  open.push(server)
  const storage = memoryStorage()
  const attemptHeaders = () => ({ authorization: 'Bearer t' })
  const options = { url: `${server.url}/orders`, body: 'x', storage, attemptHeaders, deadlineMs }
  return { server, storage, send: createOperation({ ...options, ...repeatable(clock), budget }) }
}

const ref = 'r-1'
const accepted = (headers: Record<string, string> = {}): Step =>
  answer(202, { operation_ref: ref, state: 'in-progress' }, { location: '/operations/r-1', ...headers })
const state = (name: string, more: Record<string, unknown> = {}, headers: Record<string, string> = {}): Step =>
  answer(200, { operation_ref: ref, state: name, ...more }, headers)
const sent = (server: Scripted) => server.arrived.map(({ method, path }) => `${method} ${path}`)

const POST = 'POST /orders'
const GET = 'GET /operations/r-1'

test('R10: 202 is followed to its status resource until that is decided, not before Retry-After', async () => {
  const { server, send, storage } = await scene([
    accepted({ 'retry-after': '2' }),
    state('in-progress', {}, { 'retry-after': '3' }),
    reset,
    answer(503, {}, { 'retry-after': '4' }),
    state('in-progress'),
    state('completed', { result: { orderId: 7 } }),
  ])
  const result = await send()
  expect(result).toMatchObject({ state: 'completed', attempts: 1 })
  expect(result.state === 'completed' && (await result.response.json())).toEqual({ orderId: 7 })
  expect(sent(server)).toEqual([POST, GET, GET, GET, GET, GET])
  const times = server.arrived.map(({ at }) => at)
  const minimums = [2_000, 3_000, 0, 4_000, 1_000]
  minimums.forEach((minimum, index) => {
    expect((times[index + 1] ?? 0) - (times[index] ?? 0)).toBeGreaterThanOrEqual(minimum)
  })
  expect(server.arrived.every(({ headers }) => headers['authorization'] === 'Bearer t')).toBe(true)
  expect(server.arrived.slice(1).every(({ headers }) => headers['idempotency-key'] === undefined)).toBe(true)
  expect(await storage.entries()).toEqual([])
})

test('a result with status, headers and body is the stored answer, whether success or refusal', async () => {
  const json = { 'content-type': 'application/json', location: '/orders/7' }
  const yes = { status: 201, headers: json, body: { orderId: 7 } }
  const { send } = await scene([accepted(), state('completed', { result: yes })])
  const created = await send()
  expect(created).toMatchObject({ state: 'completed', response: { status: 201 } })
  expect(created.state === 'completed' && created.response.headers.get('location')).toBe('/orders/7')
  expect(created.state === 'completed' && (await created.response.json())).toEqual({ orderId: 7 })

  const bytes = { status: 200, headers: { 'content-type': 'application/pdf' }, body_base64: 'AP+A' }
  const { send: binary } = await scene([accepted(), state('completed', { result: bytes })])
  const pdf = await binary()
  expect(pdf.state === 'completed' && [...new Uint8Array(await pdf.response.arrayBuffer())]).toEqual([0, 255, 128])

  const no = { status: 402, headers: json, body: { reason: 'credit' } }
  const { send: refusing, storage } = await scene([accepted(), state('completed', { result: no })])
  expect(await refusing()).toMatchObject({ state: 'refused', status: 402, safeNewKey: true })
  expect(await storage.entries()).toEqual([])

  const none = { status: 204, headers: {} }
  const { send: empty } = await scene([accepted(), state('completed', { result: none })])
  expect(await empty()).toMatchObject({ state: 'completed', response: { status: 204, body: null } })
})

test('completed without its result: the operation sent again gives the stored answer', async () => {
  const replay = answer(201, { orderId: 7 }, { 'idempotent-replayed': 'true' })
  const { server, send } = await scene([accepted(), state('completed'), replay])
  expect(await send()).toMatchObject({ state: 'completed', replayed: true, response: { status: 201 } })
  expect(sent(server)).toEqual([POST, GET, POST])
  expect(server.arrived[2]?.headers['idempotency-key']).toBe(server.arrived[0]?.headers['idempotency-key'])
})

test('the operation is sent again with its key if the status resource does not know it', async () => {
  const { server, send } = await scene([
    accepted(),
    state('not-found'),
    accepted(),
    answer(404, { operation_ref: ref, state: 'not-found' }),
    answer(201),
  ])
  expect(await send()).toMatchObject({ state: 'completed', attempts: 3 })
  expect(sent(server)).toEqual([POST, GET, POST, GET, POST])
  expect(new Set(server.arrived.map(({ headers }) => headers['idempotency-key'] ?? 'none')).size).toBe(2)
})

test('an unknown outcome in the status resource is unknown, and the operation stays stored', async () => {
  const { send, storage } = await scene([accepted(), state('unknown')])
  expect(await send()).toMatchObject({ state: 'unknown', reason: 'outcome-unknown' })
  expect(await storage.entries()).toHaveLength(1)
})

test('still running at the deadline: pending, and a later call goes on', async () => {
  const running = Array.from({ length: 30 }, () => state('in-progress', {}, { 'retry-after': '2' }))
  const { send, storage, server } = await scene([accepted(), ...running], 10_000)
  expect(await send()).toMatchObject({ state: 'gaveUp', reason: 'deadline', attempts: 1 })
  expect(await storage.entries()).toHaveLength(1)
  expect(server.arrived.length).toBeLessThan(8)
})

test('polling while the service works costs no retry budget', async () => {
  const running = Array.from({ length: 40 }, () => state('in-progress', {}, { 'retry-after': '1' }))
  const done = state('completed', { result: {} })
  const { send } = await scene([accepted(), ...running, done], 100_000, retryBudget({ tokens: 0 }))
  expect((await send()).state).toBe('completed')

  const busy = Array.from({ length: 40 }, () => problem(409, { code: 'OPERATION_IN_PROGRESS' }, { 'retry-after': '1' }))
  const { send: waiting } = await scene([...busy, answer(201)], 100_000, retryBudget({ tokens: 0 }))
  expect((await waiting()).state).toBe('completed')
})

test('the status resource needs fresh credentials too', async () => {
  const { send } = await scene([accepted(), problem(401, {})])
  expect(await send()).toMatchObject({ state: 'gaveUp', reason: 'login' })
})

test('a Location of the service itself is not a status resource: the 202 is the answer', async () => {
  for (const step of [answer(200, { job: 5, state: 'completed' }), answer(404), answer(200, 'text')]) {
    const { server, send } = await scene([answer(202, { job: 5 }, { location: '/jobs/5' }), step])
    const result = await send()
    expect(result).toMatchObject({ state: 'completed', response: { status: 202 } })
    expect(result.state === 'completed' && (await result.response.json())).toEqual({ job: 5 })
    expect(sent(server)).toEqual([POST, 'GET /jobs/5'])
  }
})

test('a Location on another origin is never polled, so that it sees no credentials', async () => {
  const other = await scripted([])
  open.push(other)
  for (const location of [`${other.url}/operations/r-1`, '//evil.invalid/x', 'http://[broken']) {
    const { server, send } = await scene([accepted({ location }), answer(201)])
    expect(await send()).toMatchObject({ state: 'completed', attempts: 2 })
    expect(sent(server)).toEqual([POST, POST])
  }
  expect(other.arrived).toEqual([])
})

const RECORDED = { 'idempotency-recorded': 'true' }

test('R56: the recorded 202 of a job is followed to the result of that job', async () => {
  const result = { status: 200, headers: {}, body: { rows: 3 } }
  const { server, send } = await scene([accepted(RECORDED), state('in-progress'), state('completed', { result })])
  const ended = await send()
  expect(ended.state === 'completed' && (await ended.response.json())).toEqual({ rows: 3 })
  expect(sent(server)).toEqual([POST, GET, GET])
})

test('R56: if the status of a finished job has no result, its recorded 202 is not the answer', async () => {
  const { server, send } = await scene([accepted(RECORDED), state('completed')])
  expect(await send()).toMatchObject({ state: 'unknown', reason: 'result-unavailable' })
  expect(sent(server)).toEqual([POST, GET])
})

test('R56: if the status has that 202 as its result, a recorded 202 is the answer', async () => {
  const body = { operation_ref: ref, state: 'in-progress' }
  const result = { status: 202, headers: { location: '/operations/r-1' }, body }
  const { server, send } = await scene([accepted(RECORDED), state('completed', { result })])
  expect(await send()).toMatchObject({ state: 'completed', response: { status: 202 } })
  expect(sent(server)).toEqual([POST, GET])
})

test('R56: a job that was resolved as not applied is refused, although its 202 is recorded', async () => {
  const { send } = await scene([accepted(RECORDED), problem(409, { code: 'NOT_APPLIED' })])
  expect(await send()).toMatchObject({ state: 'refused', problem: { code: 'NOT_APPLIED' }, safeNewKey: true })
})

test.each([
  ['is forbidden', answer(403), 'login'],
  ['is a login page', answer(200, 'Sign in', { 'content-type': 'text/html' }), 'login'],
  ['has no route', answer(404), 'fault'],
  ['does not know the job', answer(404, { operation_ref: ref, state: 'not-found' }), 'fault'],
])('R56: if the status %s, the job is not called completed, and a later call gets its end', async (_, step, reason) => {
  const declined = state('completed', { result: { status: 402, headers: {} } })
  const { send } = await scene([accepted(RECORDED), step, accepted(RECORDED), declined])
  expect(await send()).toMatchObject({ state: 'gaveUp', reason })
  expect(await send()).toMatchObject({ state: 'refused', status: 402 })
})

test('R55: an operation is not sent again after the retention that the service has stated', async () => {
  const headers = { 'idempotency-retention': '5', 'retry-after': '1' }
  const later = answer(503, {}, { 'retry-after': '10' })
  const { server, send } = await scene([problem(503, { code: 'COMMIT_UNRESOLVED' }, headers), later])
  expect(await send()).toMatchObject({ state: 'unknown', reason: 'lifetime' })
  expect(sent(server)).toEqual([POST, POST])
})

test('R55: a short retention does not end the questions to a status resource', async () => {
  const first = accepted({ 'idempotency-retention': '1', 'retry-after': '5' })
  const { send } = await scene([first, state('completed', { result: 7 })])
  expect(await send()).toMatchObject({ state: 'completed' })
})

test('R53: an answer that is no longer stored has the resource', async () => {
  const { send } = await scene([problem(409, { code: 'RESULT_UNAVAILABLE', resource: '/orders/7' })])
  expect(await send()).toMatchObject({ state: 'unknown', problem: { resource: '/orders/7' } })
})
