/** Natural mistakes in a first checkout. Each works or names its cure, and the right program beside it gets no warning. */
import Stripe from 'stripe'
import { expect, onTestFinished, test, vi } from 'vitest'
import { providers } from '../../../src/domain/provider/index.ts'
import { createOnce, EffectRefused, type LiveOp, type Warning } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'

const JOB = { scope: 'shop', key: 'order-a', payload: null }
const AFTER_CANCEL = /directly after its cancel.*whenExists: 'replace'/
const OPEN = { id: 'pi_1', object: 'payment_intent', status: 'requires_action', client_secret: 'private' }

function shop() {
  const warnings: Warning[] = []
  const once = createOnce({ store: memory(), onEvent: (warning) => warnings.push(warning) })
  onTestFinished(() => once.close())
  const said = (code: string) => warnings.flatMap((one) => (one.code === code ? one.message : [])).join('\n')
  return { once, said }
}

/** Stripe's SDK gets this response without a network. */
function createIntent(op: LiveOp<unknown>, body: object, status = 200) {
  const httpClient = Stripe.createFetchHttpClient(() => Promise.resolve(Response.json(body, { status })))
  const stripe = new Stripe('sk_test_dummy', { host: '127.0.0.1', httpClient, maxNetworkRetries: 0, telemetry: false })
  return op.effect('charge', {
    request: { amount: 4200, currency: 'eur', confirm: true },
    call: (request, { idempotencyKey }) => stripe.paymentIntents.create(request, { idempotencyKey }),
    delivery: 'keyed',
    provider: 'stripeV1',
  })
}

async function afterBooking(status: string, then: (op: LiveOp<unknown>, intent: Stripe.PaymentIntent) => unknown) {
  const { once, said } = shop()
  const handler = async (op: LiveOp<unknown>) => {
    const intent = await createIntent(op, { ...OPEN, status })
    await op.transaction('book', () => intent.id)
    return await then(op, intent)
  }
  const kind = once.define('pay', { handler })
  await kind.start(JOB)
  await kind.signal(JOB, 'paid', true)
  await kind.run(JOB)
  return said('call-unaccounted')
}

test.for(['requires_action', 'processing'])('booking an intent that is %s points to op.waitFor', async (status) => {
  expect(await afterBooking(status, () => {})).toMatch(/is not paid.*op\.waitFor.*waits\.md/)
})

test.for([
  ['no profile', undefined],
  ['another provider', 'paypal'],
  ['a profile of the application', { ...providers.generic, name: 'gateway' }],
] as const)('booking an open intent is reported also if its call names %s', async ([, provider]) => {
  const { once, said } = shop()
  const handler = async (op: LiveOp<unknown>) => {
    const intent = await op.effect('charge', { request: null, delivery: 'keyed', provider, call: () => OPEN })
    await op.transaction('book', () => intent.id)
  }
  await once.define('pay', { handler }).run(JOB)
  expect(said('call-unaccounted')).toMatch(
    /a PaymentIntent that is not paid \(requires_action\).*Book only "succeeded"/,
  )
})

test('an intent that is paid, looked at, passed on or awaited causes no warning', async () => {
  expect(await afterBooking('succeeded', () => {})).toBe('')
  expect(await afterBooking('processing', (_op, intent) => intent.status)).toBe('')
  expect(await afterBooking('requires_action', (_op, intent) => intent.client_secret)).toBe('')
  expect(await afterBooking('requires_action', (_op, intent) => intent)).toBe('')
  expect(await afterBooking('processing', (op) => op.waitFor('paid', { timeoutMs: 60_000 }))).toBe('')
})

test.for([
  ['pi_1', 'succeeded', false],
  ['pi_1', 'processing', true],
  ['pi_2', 'succeeded', true],
] as const)('after a later call has returned %s as %s, the open pi_1 is reported: %s', async ([id, status, warns]) => {
  const look = (op: LiveOp<unknown>) =>
    op.effect('look', { request: id, delivery: 'at-least-once', call: () => ({ id, status }) })
  expect((await afterBooking('processing', (op) => look(op).then(() => {}))) !== '').toBe(warns)
})

test('an open intent causes no warning if the handler reads its status from a later call', async () => {
  const look = (op: LiveOp<unknown>) =>
    op.effect('look', { request: null, delivery: 'at-least-once', call: () => OPEN })
  expect(await afterBooking('requires_action', async (op) => (await look(op)).status)).toBe('')
})

test.for([true, false])('a failure points to op.sleep only if it directly follows a call: %s', async (polls) => {
  const { once, said } = shop()
  const fail = () => Promise.reject(new Error('not yet'))
  const kind = once.define('pay', {
    failuresMax: 2,
    backoff: { minMs: 1, maxMs: 1 },
    handler: (op) => createIntent(op, OPEN).then(() => (polls ? fail() : op.memo('rate', fail))),
  })
  await kind.start(JOB)
  await once.worker({ kinds: [kind], pollMs: 10 }).start()
  await eventually('the job is parked', () => said('job-parked') !== '')
  for (const code of ['job-failed', 'job-parked'])
    expect(/stored result of effect "charge".*op\.sleep/.test(said(code))).toBe(polls)
})

test('a timer that is started directly after its cancel throws and points to replace, and a late duplicate does not', async () => {
  const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  onTestFinished(() => clock.mockRestore())
  const release = shop().once.define('release', { handler() {} })
  const later = { delayMs: 900_000 }
  await release.start(JOB, later)
  expect(await release.start(JOB, { ...later, whenExists: 'replace' })).toBe('replaced')
  await release.cancel(JOB)
  expect(await release.start(JOB)).toBe('exists')
  for (const options of [later, { whenExists: 'replace' }, { whenExists: 'keepTime' }] as const) {
    await expect(release.start(JOB, options)).rejects.toThrow(AFTER_CANCEL)
    await expect(release.start({ ...JOB, payload: 'moved' }, options)).rejects.toThrow(AFTER_CANCEL)
  }
  clock.mockReturnValue(performance.now() + 6_000)
  expect(await release.start(JOB, later)).toBe('exists')

  // A retry of the whole move must fail again.
  await release.cancel(JOB)
  await expect(release.start(JOB, later)).rejects.toThrow(AFTER_CANCEL)
  expect(await release.start(JOB, { ...later, whenExists: 'latest' })).toBe('started')
})

test('a transaction that cancels a timer and starts it again is rolled back, so the timer stays', async () => {
  const { once } = shop()
  const release = once.define('release', { handler() {} })
  const later = { delayMs: 900_000 }
  await release.start(JOB, later)
  const moving = once.transaction({ ...JOB, key: 'move' }, async () => {
    await release.cancel(JOB)
    await release.start(JOB, later)
  })
  await expect(moving).rejects.toThrow(AFTER_CANCEL)
  expect(await release.start(JOB, { ...later, whenExists: 'replace' })).toBe('replaced')

  await once.transaction({ ...JOB, key: 'cancel' }, () => release.cancel(JOB))
  await expect(release.start(JOB, later)).rejects.toThrow(AFTER_CANCEL)
})

test('one key in two kinds is refused with the advice to give each kind its own', async () => {
  const { once } = shop()
  await once.define('pay', { handler() {} }).run(JOB)
  const ship = once.define('ship', { handler() {} })
  const cure = 'give each kind its own key'
  await expect(ship.start(JOB)).rejects.toThrow(cure)
  await expect(ship.run(JOB)).rejects.toThrow(cure)
  await expect(once.transaction({ ...JOB, key: 'request' }, () => ship.start(JOB))).rejects.toThrow(cure)
  await expect(once.transaction(JOB, () => {})).rejects.toThrow('for a new intent, create a new key')
})

test('a refusal has the id of the declined intent and none of its other fields, also in a replay', async () => {
  const { once } = shop()
  const error = { type: 'card_error', code: 'card_declined', charge: 'ch_1', payment_intent: OPEN }
  const refusals: unknown[] = []
  const pay = () =>
    once.run(JOB, async (op) => {
      await createIntent(op, { error }, 402).catch((thrown: unknown) =>
        refusals.push(thrown instanceof EffectRefused && thrown.refusal),
      )
      if (refusals.length === 1) throw new Error('down')
    })
  await pay().catch(pay)
  const refusal = { status: 402, codes: ['card_declined', 'card_error'], id: 'pi_1' }
  expect(refusals).toEqual([refusal, refusal])
})

test('parsing a plain OK names the line that works', async () => {
  const { once, said } = shop()
  const notify = (end: (response: Response) => unknown) =>
    once.run(JOB, (op) =>
      op.effect('notify', {
        request: null,
        call: () => end(new Response('OK')),
        delivery: 'at-least-once',
        patienceMs: 0,
      }),
    )
  await expect(notify((response) => response.json())).rejects.toThrow()
  expect(said('provider-failed')).toContain('return response.ok ? null : response')
  expect(await notify((response) => (response.ok ? null : response))).toMatchObject({ state: 'succeeded' })
})

test('a keep that takes a Response for its content names the cure, and stores no empty result', async () => {
  const charge = (keep: (response: Response & { id?: string }) => unknown) =>
    shop().once.run(JOB, (op) =>
      op.effect('charge', { request: null, delivery: 'keyed', call: () => Response.json(OPEN), keep }),
    )
  await expect(charge(({ id, status }) => ({ id, status }))).rejects.toThrow('await response.json()')
  expect(await charge(({ status }) => ({ status }))).toMatchObject({ value: { status: 200 } })
  expect(await charge((response) => response.json())).toMatchObject({ value: OPEN })
})
