/** The claims about stored trace contexts that hold on every store. */
import { randomBytes, randomUUID } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import type { OnceOptions } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { eventually } from '../../support/eventually.ts'
import { activeTrace, inRequest, running, startSdk, tracedOnce } from './sdk.ts'

const post = () =>
  new Request('http://shop.test/orders', { method: 'POST', headers: { 'idempotency-key': randomUUID() } })

export function storedClaims<Tx>(store: () => Store<Tx>): void {
  function shop(options: Partial<OnceOptions<Tx>> = {}) {
    startSdk()
    const once = tracedOnce(store(), options)
    const scope = randomUUID()
    const seen: Record<string, string | undefined> = {}
    const pay = once.define(`pay-${scope}`, {
      handler(_op, payload: string) {
        seen[payload] = activeTrace()
      },
    })
    const job = (payload: string, key = `order-${payload}`) => ({ scope, key, payload })
    const operation = () => ({ scope, key: randomUUID(), payload: null })
    const worked = async (count: number) => {
      await running(once.worker({ kinds: [pay], pollMs: 50 }))
      await eventually('the jobs have run', () => Object.keys(seen).length === count)
      return seen
    }
    return { once, pay, job, operation, worked }
  }

  test('a job runs in the trace that started it, in whichever way it was started', async () => {
    const { once, pay, job, operation, worked } = shop()
    const options = { scope: () => 'shop', operation: 'POST /orders', statusPath: '/operations' }
    const accepting = idempotency(once, options, async (_, { accept }) =>
      Response.json(await accept(pay, 'accept'), { status: 202 }),
    )
    const [start, beside, many] = await Promise.all([
      inRequest(() => pay.start(job('start'))),
      inRequest(() => pay.start(job('beside'))),
      inRequest(() => pay.startMany([job('many'), job('more')])),
    ])
    const expected = {
      start,
      beside,
      many,
      more: many,
      startIn: await inRequest(() => once.transaction(operation(), ({ tx }) => pay.startIn(tx, job('startIn')))),
      joined: await inRequest(() => once.transaction(operation(), () => pay.start(job('joined')))),
      latest: await inRequest(() => pay.start(job('latest'), { whenExists: 'latest' })),
      accept: await inRequest(() => accepting(post())),
    }
    expect(await worked(8)).toEqual(expected)
  })

  test('a second start in another trace is a plain repeat, and a replacement moves the job to its own trace', async () => {
    const { pay, job, worked } = shop()
    const kept = await inRequest(() => pay.start(job('kept')))
    await inRequest(async () => expect(await pay.start(job('kept'))).toBe('exists'))
    await inRequest(() => pay.start(job('old', 'order-7')))
    const newer = await inRequest(() => pay.start(job('newer', 'order-7'), { whenExists: 'replace' }))
    expect(await worked(2)).toEqual({ kept, newer })
  })

  test('an encrypted event keeps its trace to a consumer, a listener and the job of a listener', async () => {
    const encryption = { current: 'k1', keys: { k1: randomBytes(32) } }
    const { once, operation } = shop({ encryption })
    const seen: Record<string, string | undefined> = {}
    const see = (name: string) => () => {
      seen[name] = activeTrace()
    }
    const broker = memoryBroker()
    broker.queue('billing', { topics: ['order.paid'] })
    const job = once.define('mail', { handler: see('job') })
    const listeners = await once.listen(
      { sales: { topics: ['order.paid'], handle: see('listener') }, mail: { topics: ['order.paid'], job } },
      { broker, brokerTopics: ['order.paid'] },
    )
    onTestFinished(() => listeners.stop())
    await running(once.consumer({ name: 'billing', source: broker.source('billing'), handle: see('consumer') }))
    const trace = await inRequest(() =>
      once.transaction(operation(), ({ outbox }) => outbox.add({ topic: 'order.paid', payload: {} })),
    )
    await eventually('all have the event', () => Object.keys(seen).length === 3)
    expect(seen).toEqual({ consumer: trace, listener: trace, job: trace })
  })
}
