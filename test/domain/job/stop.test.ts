/** After `once.stop` no handler starts and no lease stays held. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { STOP_OPTIONS } from '../../../src/domain/job/options.ts'
import { WORKER_OPTIONS } from '../../../src/domain/job/worker/options.ts'
import { createOnce, type LiveOp } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { type TcpProxy, tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'

let setup: JobSetup
let proxy: TcpProxy

beforeAll(async () => {
  setup = await openJobs()
  proxy = await tcpProxy({ target: { port: Number(new URL(setup.url).port) } })
})

afterAll(async () => {
  await proxy.close()
  await setup.close()
})

const through = () => setup.once({ connectionString: proxy.through(setup.url) })
const LOST = { code: 'LEASE_LOST', retryable: true }

function operation() {
  const key = randomUUID()
  return { scope: ['stop', key], key, payload: null }
}

test('a run that is claiming when the process stops gives its lease back: its handler does not start', async () => {
  const once = through()
  const wanted = operation()
  const claim = proxy.hold('effectively-once:job.insert')
  let started = 0
  const told = expect(once.run(wanted, () => (started += 1))).rejects.toMatchObject(LOST)
  await claim.met
  const stopped = once.stop()
  claim.disarm()
  claim.release()
  await stopped
  expect(await setup.jobs(wanted.scope)).toMatchObject([
    { state: 'processing', isLeased: false, claims: 0, failures: 0 },
  ])
  await told
  expect(started).toBe(0)
  expect(await setup.once().run(wanted, () => 'elsewhere')).toMatchObject({ value: 'elsewhere', replayed: false })
})

test('by default, a route or run gets as long for its open call as a job', () => {
  const { stopTimeoutMs } = WORKER_OPTIONS.read('once.worker', { kinds: [] })
  expect(STOP_OPTIONS.read('once.stop', {})).toEqual({ stopTimeoutMs })
})

test.concurrent('a call that never ends keeps stop no longer than its bound', async ({ expect }) => {
  const once = setup.once()
  const { called, handler } = deafCharge(() => new Promise(() => {}))
  const told = expect(once.run(operation(), handler)).rejects.toMatchObject(LOST)
  await called
  await once.stop({ stopTimeoutMs: 0 })
  await told
})

test.concurrent('a claim without an answer keeps stop no longer than its bound, and no handler starts when the answer comes', async ({
  expect,
}) => {
  const once = through()
  const claim = proxy.hold('effectively-once:job.insert')
  let started = 0
  const told = expect(once.run(operation(), () => (started += 1))).rejects.toMatchObject(LOST)
  await claim.met
  await once.stop({ stopTimeoutMs: 0 })
  claim.disarm()
  claim.release()
  await told
  expect(started).toBe(0)
})

test('a run that is called after stop is refused and stores nothing', async () => {
  const once = setup.once()
  const kind = once.define('late', { handler: () => 'done' })
  const wanted = operation()
  await once.stop()
  await expect(once.run(wanted, () => 'done')).rejects.toMatchObject(LOST)
  await expect(kind.run(wanted)).rejects.toMatchObject(LOST)
  expect(await setup.jobs(wanted.scope)).toEqual([])
})

test('a run that waits for another owner gives up when its process stops', async () => {
  const [once, other] = [setup.once(), setup.once()]
  const wanted = operation()
  const { promise: ending, resolve: end } = Promise.withResolvers<void>()
  const { promise: begun, resolve: begin } = Promise.withResolvers<void>()
  const first = other.run(wanted, async () => {
    begin()
    await ending
    return 'first'
  })
  await begun
  const waiting = once.run(wanted, () => 'second', { whenInProgress: 'wait', waitMs: 3_600_000 })
  const told = expect(waiting).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
  await once.stop()
  await told
  end()
  expect(await first).toMatchObject({ value: 'first' })
})

/** A call that does not listen to its signal, and is answered a while after that has aborted. */
function deafCharge(answered: (signal: AbortSignal) => Promise<unknown>) {
  const { promise: called, resolve: call } = Promise.withResolvers<void>()
  const handler = (op: LiveOp<unknown>) =>
    op.effect('charge', {
      request: null,
      delivery: 'at-most-once',
      async call(_request, { signal }) {
        call()
        await answered(signal)
        return { id: 'ch_1' }
      },
    })
  return { called, handler }
}

const soonAfter = (signal: AbortSignal) =>
  new Promise((resolve) => signal.addEventListener('abort', () => setTimeout(resolve, 300)))

test('I11: the answer to a call that ignores its signal is stored when stop has ended', async () => {
  const once = setup.once()
  const wanted = operation()
  const { called, handler } = deafCharge(soonAfter)
  const told = expect(once.run(wanted, handler)).rejects.toMatchObject(LOST)
  await called
  await once.stop({ stopTimeoutMs: 0 })
  expect(await setup.once().run(wanted, handler)).toMatchObject({ value: { id: 'ch_1' } })
  await told
})

test('I11: the answer to a call that ignores its signal is stored when its worker has stopped', async () => {
  const once = setup.once()
  const { called, handler } = deafCharge(soonAfter)
  const kind = once.define('deaf', { handler })
  const wanted = operation()
  await kind.start(wanted)
  const worker = once.worker({ kinds: [kind], pollMs: 20, stopTimeoutMs: 0 })
  await worker.start()
  await called
  await worker.stop()
  expect(await kind.run(wanted)).toMatchObject({ value: { id: 'ch_1' } })
})

test('stop ends the runs of its own object, not those of another one with the same store', async () => {
  const store = memory()
  const [once, other] = [createOnce({ store }), createOnce({ store })]
  const running = once.run(operation(), async ({ signal }) => {
    await other.stop({ stopTimeoutMs: 0 })
    return signal.aborted
  })
  expect(await running).toMatchObject({ value: false })
})
