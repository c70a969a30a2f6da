/** The second half of a stop, in which no call to a provider begins. */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { type LiveOp, rejected } from '../../../src/index.ts'
import { appOn, job } from '../lifecycle/work.cases.ts'
import { sendingKey } from './sending-key.ts'

type Op = LiveOp<unknown>
type Delivery = 'at-most-once' | 'at-least-once' | 'keyed'

const STOP = { stopTimeoutMs: 2_000 }
const SOON = { timeout: 20_000 }

/** Handlers that each want another call when half of the stop has passed. `letters` finds that moment for the others. */
function scene() {
  const calls: string[] = []
  const seen = { waiting: 0, wasAborted: undefined as boolean | undefined }
  const { promise: passed, resolve: pass } = Promise.withResolvers<void>()
  const half = () => {
    seen.waiting += 1
    return passed
  }
  const send = (op: Op, name: string, delivery: Delivery = 'at-most-once', answer?: () => Promise<unknown>) =>
    op.effect(name, {
      request: null,
      delivery,
      call: sendingKey(async () => {
        calls.push(name)
        await answer?.()
        return 'sent'
      }),
    })
  const failsOnce = (name: string, delivery: Delivery, status: number) => (op: Op) =>
    send(op, name, delivery, async () => {
      if (seen.wasAborted !== undefined) return
      await half()
      throw Object.assign(new Error('not now'), { status })
    })
  const handlers: Record<string, (op: Op) => Promise<unknown>> = {
    async letters(op) {
      if (seen.wasAborted !== undefined) {
        for (const name of calls.filter(isLetter)) await send(op, name)
        return 'sent'
      }
      void half()
      try {
        for (let n = 0; ; n++) await send(op, `letter-${n}`, 'at-most-once', () => delay(50))
      } finally {
        seen.wasAborted = op.signal.aborted
        pass()
      }
    },
    first: (op) => half().then(() => send(op, 'first')),
    repeatable: (op) => half().then(() => send(op, 'repeatable', 'at-least-once')),
    throttled: failsOnce('throttled', 'at-most-once', 429),
    keyed: failsOnce('keyed', 'keyed', 500),
    repeated: failsOnce('repeated', 'at-least-once', 500),
    catches: (op) => half().then(() => send(op, 'catches').catch(() => 'skipped')),
    rejects: (op) => half().then(() => send(op, 'rejects').catch(() => rejected('skipped'))),
    async unawaited(op) {
      await half()
      const sending = send(op, 'unawaited')
      await delay(1)
      return await sending
    },
    async compensates(op) {
      op.onRejected('refund', () => half().then(() => send(op, 'compensates')))
      return rejected('sold out')
    },
  }
  const others = () => calls.filter((name) => !isLetter(name)).toSorted()
  return { handlers: Object.entries(handlers), seen, calls, others, half, send }
}

const isLetter = (name: string) => name.startsWith('letter-')
const RETRIED = ['keyed', 'repeated', 'throttled']
const NEW = ['catches', 'compensates', 'first', 'rejects', 'repeatable', 'unawaited']
const endOf = (name: string) => (name === 'compensates' ? { state: 'rejected' } : { state: 'succeeded', value: 'sent' })

export function halfStopCases(open: () => Store<unknown> | Promise<Store<unknown>>): void {
  test('after half of its stop a worker begins no call or retry, and gives its jobs back without a failure', async () => {
    const { once } = appOn(await open())
    const { handlers, seen, calls, others } = scene()
    const jobs = handlers.map(([name, handler]) => ({
      name,
      kind: once.define(name, { handler, whenCancelled: 'end' }),
      wanted: job(),
    }))
    for (const { kind, wanted } of jobs) await kind.start(wanted)
    const worker = once.worker({ kinds: jobs.map(({ kind }) => kind), concurrency: 20, ...STOP })
    await worker.start()
    await expect.poll(() => seen.waiting, SOON).toBe(jobs.length)
    await worker.stop()
    expect([seen.wasAborted, others()]).toEqual([false, RETRIED])
    const left = await once.admin.unfinished({ states: ['processing', 'unknown', 'parked'] })
    expect(left).toMatchObject(jobs.map(() => ({ state: 'processing', failures: 0, claims: 0 })))

    for (const { name, kind, wanted } of jobs) expect(await kind.run(wanted), name).toMatchObject(endOf(name))
    expect(others()).toEqual([...NEW, ...RETRIED, ...RETRIED].toSorted())
    expect(new Set(calls.filter(isLetter)).size).toBe(calls.filter(isLetter).length)
  })

  test('after half of a stop a run or a route fails before its next call, and its retry finishes it', async () => {
    const store = await open()
    const [old, next] = [appOn(store), appOn(store)]
    const { handlers, seen, others, half, send } = scene()
    const runs = handlers.map(([name, handler]) => ({ name, handler, wanted: job() }))
    const headers = { 'idempotency-key': crypto.randomUUID() }
    const post = ({ once }: typeof old) =>
      idempotency(once, { scope: () => 'shop', operation: 'POST /', mode: 'run' }, async (_request, { op }) => {
        await half()
        return new Response(await send(op, 'route').catch(() => 'skipped'))
      })(new Request('http://127.0.0.1/', { method: 'POST', headers }))
    const ends = Promise.allSettled(runs.map(({ wanted, handler }) => old.once.run(wanted, handler)))
    const response = post(old)
    await expect.poll(() => seen.waiting, SOON).toBe(runs.length + 1)
    await old.once.stop(STOP)
    expect([seen.wasAborted, others()]).toEqual([false, RETRIED])
    expect(await ends).toMatchObject(runs.map(() => ({ reason: { code: 'LEASE_LOST', retryable: true } })))
    expect((await response).headers.has('retry-after')).toBe(true)

    for (const { name, wanted, handler } of runs)
      expect(await next.once.run(wanted, handler), name).toMatchObject(endOf(name))
    expect(await (await post(next)).text()).toBe('sent')
    expect(others()).toEqual([...NEW, ...RETRIED, ...RETRIED, 'route'].toSorted())
  })

  test('the job of `finish` completes a request that a stop has given back', async () => {
    const store = await open()
    const { handlers, seen, others, half, send } = scene()
    const checkOut = async (op: Op) => {
      await send(op, 'charge')
      await half()
      return await send(op, 'receipt')
    }
    const processOf = () => {
      const { once } = appOn(store)
      const finish = { job: once.define('checkout', { handler: checkOut }), payload: () => null }
      const options = { scope: () => 'shop', operation: 'POST /', mode: 'run', finish } as const
      return { once, route: idempotency(once, options, async (_request, { op }) => new Response(await checkOut(op))) }
    }
    const [old, next] = [processOf(), processOf()]
    const headers = { 'idempotency-key': crypto.randomUUID() }
    const response = old.route(new Request('http://127.0.0.1/', { method: 'POST', headers }))
    const ends = Promise.allSettled(handlers.slice(0, 1).map(([, letters]) => old.once.run(job(), letters)))
    await expect.poll(() => seen.waiting, SOON).toBe(2)
    await Promise.all([old.once.stop(STOP), ends])
    expect([seen.wasAborted, (await response).ok, others()]).toEqual([false, false, ['charge']])
    await next.once.work({ pollMs: 20 })
    await expect.poll(others, SOON).toEqual(['charge', 'receipt'])
  })
}
