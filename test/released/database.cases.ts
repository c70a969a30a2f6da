/** Today's code replays or finishes the work in a release's database, on PostgreSQL and MongoDB. */
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { idempotency, operationStatus, webhook } from '../../src/adapters/frameworks/fetch/index.ts'
import { custom, github, stripe } from '../../src/adapters/webhooks/index.ts'
import { createOnce, found, type LiveOnce, type LiveOp, type SchedulerEvent } from '../../src/index.ts'
import { memoryBroker } from '../../tools/testing/index.ts'
import { givenUpCases, sharedLimitCases } from './bounded-work.cases.ts'
import { controlCases } from './controls.cases.ts'
import { endingCases, openCallCases } from './endings.cases.ts'
import { familyAndMoneyCases } from './family-and-money.cases.ts'
import { jobCases } from './jobs.cases.ts'
import { keptEventCases, keptMessageCases } from './kept-events.cases.ts'
import { longLivedCases } from './long-lived.cases.ts'
import { detailsCase, messageCases } from './messages.cases.ts'
import { operatorCases } from './operator.cases.ts'
import { outputCases } from './output.cases.ts'
import { readerCases } from './readers.cases.ts'
import {
  ACT,
  again,
  brokerWith,
  consumed,
  continued,
  drained,
  duplicate,
  keys,
  type Loaded,
  operation,
  PAID,
  post,
  received,
  relayed,
  scope,
  TOMBSTONES,
} from './shop.ts'
import { valueCases } from './values.cases.ts'
import { waitCases } from './waits.cases.ts'

/** @param minor - Of the release: 3 for 0.3.0. */
export function databaseCases(minor: number, loaded: () => Loaded): void {
  const isFirstRelease = minor === 1
  let once: LiveOnce<unknown>
  let sealed: LiveOnce<unknown>
  beforeAll(() => {
    once = loaded().once
    sealed = loaded().sealed
  })

  test('an outcome is replayed', async () => {
    const outcome = await once.transaction(operation('order', { cents: 4200 }), again)
    expect(outcome).toMatchObject({ replayed: true, value: { orderId: 7 } })
  })

  test('a response is replayed, and the reference in it still finds the operation', async () => {
    const route = idempotency(once, { scope, operation: 'POST /orders', statusPath: '/operations' }, again)
    const response = await route(post('/orders', 'key of the order'))
    expect([response.status, response.headers.get('location')]).toEqual([201, '/orders/7'])
    const { operationRef } = (await response.json()) as { operationRef: string }
    const status = await operationStatus(once, { scope })(new Request(`http://shop.test/operations/${operationRef}`))
    expect(await status.json()).toMatchObject({ state: 'completed' })
  })

  test('a worker continues a half-done job after its steps', async () => {
    expect(await continued(once, 'pay')).toEqual(PAID)
  })

  test('an unknown effect is not called again, and takes the result that an operator found', async () => {
    const send = () =>
      once.run(operation('letter'), (op) =>
        op.effect('post', { request: { to: 'Ada' }, delivery: 'at-most-once', call: again }),
      )
    await expect(send()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await once.admin.resolve({ scope: ['shop', 'letter'], key: 'key of letter', effect: 'post' }, found('posted'), ACT)
    expect(await send()).toMatchObject({ value: 'posted' })
  })

  test('a consumer skips a marked message, and gets the waiting and the quarantined one', async () => {
    expect(await consumed(once, 'billing')).toEqual([{ id: 'quarantined' }, { id: 'waiting' }])
  })

  test('the relay publishes every stored message, and routes by the stored subscriptions', async () => {
    const tombstones = minor < 4 ? [] : TOMBSTONES
    const expected = {
      ...Object.fromEntries(tombstones.map((topic) => [topic, null])),
      pending: { orderId: 7 },
      parked: { n: 1 },
      quarantined: { text: 'too large for the broker' },
      ...(!isFirstRelease && { encrypted: { card: '4242' }, 'at-most-once': { ms: 412 } }),
    }
    const broker = memoryBroker()
    broker.queue('all', { topics: Object.keys(expected) })
    const { outbox } = await sealed.admin.quarantined()
    await sealed.admin.redriveMessages({ outbox: outbox.map(({ id }) => id) }, ACT)
    expect(await relayed(sealed, broker)).toEqual(tombstones)
    const messages = await received(broker, 'all')
    expect(messages).toHaveLength(Object.keys(expected).length)
    expect(Object.fromEntries(messages.map(({ type, body }) => [type, body]))).toEqual(expected)
    expect(messages.find(({ type }) => type === 'pending')).toMatchObject({
      orderingKey: 'order-7',
      headers: { tenant: 'acme' },
    })
    if (isFirstRelease) return

    // The relay has already emptied the outbox, so only the stored subscription can have kept this message.
    const heard: unknown[] = []
    const listeners = await sealed.listen(
      { sales: { topics: ['pending'], handle: ({ message }) => void heard.push(message.body) } },
      { broker, brokerTopics: [] },
    )
    await listeners.drain()
    await listeners.stop()
    expect(heard).toEqual([{ orderId: 7 }])
  })

  test('a schedule continues from its last tick', async () => {
    const first = await new Promise<SchedulerEvent>((onEvent, reject) => {
      const kind = once.define('count', { handler() {} })
      const times = { everyMs: 1_000, catchUp: 'all', catchUpMaxMs: 60_000 } as const
      const schedule = once.schedule('count', { ...times, kind, payload: null, onEvent })
      onTestFinished(() => schedule.stop())
      schedule.start().catch(reject)
    })
    // A new schedule would begin with one tick. The last tick is stored as text, so it is ahead of a clock that is set back.
    if (first.event === 'ticked') expect(first.ticks.length).toBeGreaterThan(1)
    else expect(first.event).toBe('clockSetBack')
  })

  test('an import continues after its checkpoint', async () => {
    const next = once.chunk<{ after: number }>({ scope: 'shop', name: 'import' }, ({ position }) => ({
      after: (position?.after ?? 0) + 1,
    }))
    expect(await next).toEqual({ advanced: true, number: 2, position: { after: 101 } })
  })

  if (isFirstRelease) return

  test('an encrypted outcome is replayed, and its digests name the field that differs', async () => {
    const pay = (sentAt: number) => sealed.transaction(operation('card', { card: '4242', sentAt }), again)
    expect(await pay(1)).toMatchObject({ value: { card: '4242' } })
    await expect(pay(2)).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED', differences: ['sentAt'] })
  })

  test('an erased operation does not run again', async () => {
    await expect(once.transaction(operation('erased'), again)).rejects.toMatchObject({ code: 'ERASED' })
  })

  test('a job with encrypted text of version 2 is continued', async () => {
    expect(await continued(sealed, 'pay-2')).toEqual(PAID)
  })

  test('a consumer gets encrypted messages that wait or are in quarantine', async () => {
    expect(await consumed(sealed, 'sealed')).toEqual([{ id: 'quarantined' }, { id: 'waiting' }])
  })

  test('a duplicate request gets the stored result of the consumer', async () => {
    const broker = memoryBroker()
    broker.queue('replies', { topics: [] })
    broker.queue('tickets', { topics: [] }).push({ ...duplicate(), replyTo: 'replies' })
    await drained(
      once.consumer({ name: 'tickets', source: broker.source('tickets'), replies: true, handle: () => 'new' }),
    )
    expect(await received(broker, 'replies')).toMatchObject([{ body: { ticket: 7 } }])
  })

  test('a job finishes an unfinished request, and a retry gets its result', async () => {
    const job = once.define('checkout', {
      handler: (op, cart: object) => op.effect('charge', { request: cart, delivery: 'keyed', call: again }),
    })
    await drained(once.worker({ kinds: [job] }))
    const finish = { job, payload: () => ({}), status: 201 }
    const route = idempotency(once, { scope, operation: 'POST /checkout', mode: 'run', finish }, again)
    const response = await route(post('/checkout', 'key of the checkout'))
    expect([response.status, await response.json()]).toEqual([201, PAID.charge])
  })

  test('a repeated form gets its cookies', async () => {
    // The encrypted cookies hold the time of the process that stored them, and count for one minute.
    vi.setSystemTime(loaded().writtenAt)
    onTestFinished(() => void vi.useRealTimers())
    const route = idempotency(once, { scope, operation: 'POST /form', form: true }, again)
    const body = new URLSearchParams({ idempotency_key: '6f1c2a9e-41d7-4b0a-9c55-0e8d7b3a2f64' })
    const response = await route(new Request('http://shop.test/form', { method: 'POST', body }))
    expect([response.status, response.headers.getSetCookie()]).toEqual([303, ['session=s-1']])
  })

  test('a parked webhook event is applied after a redrive', async () => {
    const applied: unknown[] = []
    const route = webhook(
      once,
      { from: stripe({ secrets: 'whsec_test' }), failuresMax: 1 },
      { 'invoice.paid': ({ id, payload }) => void applied.push([id, payload.data.object]) },
    )
    const parked = (await once.admin.unfinished()).filter(({ kind }) => kind === route.parked.name)
    for (const { id } of parked) await once.admin.redrive({ id }, ACT)
    await drained(once.worker({ kinds: [route.parked] }))
    expect(applied).toEqual([['evt_1', { id: 'in_1' }]])
  })

  if (minor === 2) return

  describe.each(['', '-sealed'])('jobs%s', (suffix) => {
    const by = () => (suffix === '' ? once : sealed)

    test('a continued job gets the failure that it had caught', async () => {
      const seen: unknown[] = []
      const handler = async (op: LiveOp<unknown>) => {
        seen.push(await op.transaction('seat', again).catch(({ code }) => code), await op.memo('number', again))
      }
      await drained(by().worker({ kinds: [by().define(`caught${suffix}`, { handler })] }))
      expect(seen).toEqual(['TAKEN', 17])
    })

    test.for([
      ['compensating', 'sold out'],
      ['cancelled', { code: 'CANCELLED' }],
    ] as const)('a %s job refunds once, and keeps its rejection', async ([name, rejection]) => {
      const refunded: unknown[] = []
      const kind = by().define(name + suffix, {
        async handler(op) {
          const charge = await op.effect('charge', { request: { cents: 4200 }, delivery: 'keyed', call: again })
          op.onRejected('refund', () => void refunded.push(charge))
          return 'booked'
        },
      })
      await drained(by().worker({ kinds: [kind] }))
      expect(await kind.run(operation(name + suffix))).toMatchObject({ state: 'rejected', rejection })
      expect(refunded).toEqual([PAID.charge])
    })
  })

  test('a job gets its long integer exactly', async () => {
    const seen: unknown[] = []
    await drained(
      once.worker({ kinds: [once.define('exact', { handler: (_op, job: object) => void seen.push(job) })] }),
    )
    expect(seen).toEqual([{ id: 2n ** 53n + 1n }])
  })

  test('a compressed request is replayed to a plain retry', async () => {
    const route = idempotency(once, { scope, operation: 'POST /zipped' }, again)
    expect((await route(post('/zipped', 'key of the zipped order'))).status).toBe(201)
  })

  test('an event is a repeat, and its placeholder hides no other event', async () => {
    const seen: unknown[] = []
    const from = custom({ name: 'bank', signature: 'none', id: ({ payload }) => payload.name })
    const route = webhook(once, { from, writes: 'none' }, ({ id }) => void seen.push(id))
    const headers = { 'content-type': 'application/json; charset=iso-8859-1' }
    for (const name of ['Müller', 'Möller']) {
      const body = Buffer.from(JSON.stringify({ name }), 'latin1')
      expect((await route(new Request('http://shop.test/bank', { method: 'POST', headers, body }))).status).toBe(200)
    }
    expect(seen).toEqual(['Möller'])
  })

  test.for(['applied', 'parked'])('the %s event is noticed if another sender uses its id', async (id) => {
    const isNoticed = async (secrets: string) => {
      const warned: string[] = []
      const own = createOnce({ store: loaded().store, onEvent: ({ code }) => warned.push(code) })
      onTestFinished(() => own.stop())
      const from = github({ secrets })
      const route = webhook(own, { from, failuresMax: 1, onError() {} }, again)
      const response = await route(new Request('http://shop.test/hook', from.sign({ id }, { id, type: 'push' })))
      expect(response.status).toBe(id === 'applied' ? 200 : 202)
      return warned.includes('webhook-shared-scope')
    }
    expect([await isNoticed('the first secret'), await isNoticed('another secret')]).toEqual([false, true])
  })

  test('a CloudEvent with its data in another order is a duplicate', async () => {
    const payload = JSON.stringify({
      specversion: '1.0',
      id: 'e-1',
      source: 'shop',
      type: 'paid',
      data: { b: 2, a: 1 },
    })
    const broker = brokerWith('cloud', {
      ...duplicate(),
      id: 'e-1',
      contentType: 'application/cloudevents+json',
      payload,
    })
    expect(await received(broker, 'cloud', once)).toEqual([])
    expect((await once.admin.quarantined()).inbox.map(({ consumer }) => consumer)).not.toContain('cloud')
  })

  test('a partition is suspected if its killed owner began at the same position', async () => {
    const log = brokerWith('log').source('log')
    const suspected: unknown[] = []
    const subscribe: typeof log.subscribe = async (options, ...rest) => {
      for (const part of ['0', '1']) suspected.push(await options.onPart?.(part, '41'))
      return log.subscribe(options, ...rest)
    }
    await drained(once.consumer({ name: 'log', source: { ...log, name: 'log', subscribe }, handle: again }))
    expect(suspected).toEqual([true, false])
  })

  test('a rejection is replayed', async () => {
    expect(await once.transaction(operation('refused'), again)).toMatchObject({ rejection: 'sold out' })
  })

  jobCases(loaded)
  messageCases(loaded)
  if (minor >= 4) casesSince040(loaded)
  describe.each(minor >= 5 ? ['', '-sealed'] : [])('long-lived work%s', (suffix) => {
    longLivedCases(() => loaded()[suffix === '' ? 'once' : 'sealed'], suffix)
  })
  describe.each(minor >= 6 ? ['', '-sealed'] : [])('families, money and doubt%s', (suffix) => {
    familyAndMoneyCases(() => loaded()[suffix === '' ? 'once' : 'sealed'], suffix)
  })
  if (minor >= 7) casesSince070(loaded)
  // They stand last, because they expect that the other cases have accounted for their calls.
  operatorCases(loaded, `0.${minor}.0`)
}

function casesSince040(loaded: () => Loaded): void {
  describe.each(['', '-sealed'])('work%s', (suffix) => {
    const by = () => loaded()[suffix === '' ? 'once' : 'sealed']
    waitCases(by, suffix)
    endingCases(by, suffix)
    valueCases(by, suffix)
  })
  openCallCases(loaded)
  controlCases(loaded)
  detailsCase(loaded)
  readerCases(loaded)
}

function casesSince070(loaded: () => Loaded): void {
  describe.each(['', '-sealed'])('output, given-up calls and kept events%s', (suffix) => {
    const by = () => loaded()[suffix === '' ? 'once' : 'sealed']
    outputCases(by, suffix)
    givenUpCases(by, suffix)
    keptEventCases(by, suffix)
  })
  sharedLimitCases(loaded)
  keptMessageCases(loaded)
}

/** On MongoDB since 0.4.0. */
export function ownEncryptionCase(loaded: () => Loaded): void {
  test('jobs with encrypted text of version 1 are replayed and continued', async () => {
    // The shared `once` has plain kinds.
    const once = createOnce({ store: loaded().store, quiet: true })
    const receipt = once.define('receipt', { encryption: keys(1), handler: again })
    expect(await receipt.run(operation('receipt'))).toMatchObject({ value: 'secret' })
    expect(await continued(once, 'pay-1', { encryption: keys(1) })).toEqual(PAID)
  })
}
