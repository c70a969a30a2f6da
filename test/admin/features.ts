/**
 * The ways in which a customer's marker reaches the store, for ./nothing-is-left.heavy.test.ts. A new feature is one more entry.
 *
 * All customers use the same keys, so that erasing by a key alone would take another customer's data.
 */
import { gzipSync } from 'node:zlib'
import { expect } from 'vitest'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import { engineOf } from '../../src/domain/operation/engine.ts'
import { found, type LiveOp, notApplied, type Reconciled, stillUnknown } from '../../src/index.ts'
import { ACT, drained, post } from '../support/scenes/encrypted-shop.ts'
import type { Customer } from './customer.ts'

export interface Stored {
  /** The scope that an operator gives together with the key. Default: the customer's. */
  readonly scope?: readonly string[]
  /** Sends the same again. After the erasure it must not run. */
  readonly retry?: () => Promise<unknown>
  /** Acts of an operator, after the parts have run. */
  readonly later?: () => Promise<unknown>
  /** Only a scope without a key selects it. */
  readonly hasNoKey?: true
}

type Feature = (customer: Customer, key: string) => Promise<Stored>

/** An expired key is a ULID of 2020. */
export const keyFor = (feature: string, index: number): string =>
  feature.includes('expired')
    ? `01DXF6DT00000000000000000${index}`
    : `${feature.includes('Latin-1') ? 'clé' : 'key'}-${index}`

const ignore = () => {}
const named = ({ scope, data }: Customer, key: string, more = {}) => ({ scope, key, payload: { ...data, ...more } })

async function sent(retry: () => Promise<unknown>, more: Stored = {}): Promise<Stored> {
  await retry().catch(ignore)
  return { retry, ...more }
}

const inDoubt = (customer: Customer, key: string) => () =>
  customer.once.run(named(customer, key), async (op: LiveOp<unknown>) => {
    const call = () => Promise.reject(customer.failure())
    return customer.work(await op.effect('charge', { request: customer.data, delivery: 'at-most-once', call }))
  })

/** A person's proof waits for its check. With `answer` the caller returns, and the provider then says that. */
const proven =
  (answer?: (customer: Customer) => Reconciled<unknown>): Feature =>
  async (customer, key) => {
    const { once, scope, data } = customer
    let known: Reconciled<unknown> = stillUnknown()
    const call = () => Promise.reject(customer.failure())
    const charge = { request: data, delivery: 'reconciled', patienceMs: 0, facts: { reference: data.card } } as const
    const retry = () =>
      once.run(named(customer, key), async (op) => {
        await op.effect('capture', { ...charge, call, reconcile: () => known })
        return customer.work(data)
      })
    const stored = await sent(retry)
    const proof = found({ ...data, id: `${data.card}-${key}` })
    const checked = { ...ACT, checkEvidence: true }
    expect(await once.admin.resolve({ scope, key, effect: 'capture' }, proof, checked)).toBe('resolved')
    if (answer === undefined) return stored
    known = answer(customer)
    return await sent(retry)
  }

const route =
  (mode: 'atomic' | 'run', request = post): Feature =>
  (customer, key) => {
    const options = { scope: () => customer.scope, operation: 'POST /pay', mode: mode as 'run' }
    const headers = { location: `/cards/${customer.data.card}` }
    const handle = idempotency(customer.once, options, () => Response.json(customer.work(customer.data), { headers }))
    return sent(() => handle(request(key, customer.data)), { scope: [...customer.scope, 'POST /pay'] })
  }

function compressed(key: string, body: unknown): Request {
  const request = new Request(post(key, body), { method: 'POST', body: gzipSync(JSON.stringify(body)) })
  request.headers.set('content-encoding', 'gzip')
  return request
}

const accepting =
  (mode: 'atomic' | 'run'): Feature =>
  (customer, key) => {
    const options = { scope: () => customer.scope, operation: 'POST /pay', mode: mode as 'run', statusPath: '/jobs' }
    const handle = idempotency(customer.once, options, async (_request, { accept }) =>
      Response.json(await accept(customer.kinds.pay, customer.data), { status: 202 }),
    )
    return sent(() => handle(post(key, customer.data)), { scope: [...customer.scope, 'POST /pay'] })
  }

const event =
  (more: object, send: 'post' | 'postInLatin1' = 'post'): Feature =>
  (customer, id) =>
    sent(
      async () => {
        const status = await customer[send]({ id, ...more })
        if (status >= 300) throw new Error(`the provider gets ${status}, and never stops`)
      },
      // The placeholder has another id, and only the event's type. But it is encrypted with the key that names the customer.
      { scope: [...customer.scope, 'webhook:stripe'], ...(send === 'postInLatin1' && { hasNoKey: true }) },
    )

const message =
  (topic: string, more = {}, act?: 'redriveMessages' | 'discardMessages'): Feature =>
  async (customer, key) => {
    const { once } = customer
    const made = { ...customer.message(topic, more), ...(topic === 'asked' ? { replyTo: 'replies' } : {}) }
    await once.transaction(named(customer, key), ({ outbox }) => outbox.add(made))
    const later = async () => {
      const { inbox, outbox } = await once.admin.quarantined()
      const entries = inbox.filter(({ messageId }) => messageId === made.id).map(({ id }) => id)
      const isUnsent = outbox.some(({ id }) => id === made.id)
      if (act !== undefined) await once.admin[act](isUnsent ? { outbox: [made.id] } : { inbox: entries }, ACT)
    }
    return { later }
  }

/** A host passes one message to `receive`, or several to `receiveAll`. */
const received =
  (type: 'packed' | 'sent', ...bodies: readonly object[]): Feature =>
  async (customer) => {
    const messages = bodies.map((more) => {
      const { id, orderingKey, headers, payload: body } = customer.message(type, more)
      return { id, type, orderingKey, headers, body }
    })
    const [only] = messages
    const receive = () =>
      only !== undefined && messages.length === 1 ? customer.inbox.receive(only) : customer.inbox.receiveAll(messages)
    await receive()
    // A discarded message leaves no mark, so its next delivery is new.
    return type === 'packed' ? {} : { retry: receive }
  }

const FAILS = { fails: true }
const ODD = { number: 2n ** 53n + 1n, name: '\ud83c' }
const TOO_LARGE = { filling: 'x'.repeat(2_000) }

const booking = (customer: Customer, key: string, more: object) => () =>
  customer.once.run(named(customer, key), (op) => customer.book(op, { ...customer.data, ...more }))

/** Text and numbers that are not stored as they arrive. One test takes them all. */
export const ENCODINGS: Readonly<Record<string, Feature>> = {
  'compressed request': route('atomic', compressed),
  'compressed request in steps': route('run', compressed),
  'webhook in Latin-1': event({}, 'postInLatin1'),
  'parked webhook in Latin-1': event(FAILS, 'postInLatin1'),
  'parked job with a BigInt and half an emoji': (customer, key) =>
    sent(() =>
      customer.kinds.mail.start(named(customer, key, { ...ODD, body: { ...customer.data, ...FAILS } }) as never),
    ),
  'quarantined message with a BigInt and half an emoji': message('billed', { ...ODD, ...FAILS }),
}

/** Cancel, compensation, `startMany` and batches. One test takes them all, so that no sample misses them. */
export const JOB_CONTROLS: Readonly<Record<string, Feature>> = {
  'compensated job': (customer, key) => sent(() => customer.kinds.book.start(named(customer, key))),
  'job that is parked in its compensation': (customer, key) =>
    sent(() => customer.kinds.book.start(named(customer, key, { failsToRefund: true }))),
  'run that is abandoned in its compensation': (customer, key) => sent(booking(customer, key, { failsToRefund: true })),
  async 'cancelled job that has a compensation'(customer, key) {
    const stored = await sent(() => customer.kinds.book.run(named(customer, key, FAILS)))
    await customer.kinds.book.cancel({ scope: customer.scope, key })
    return stored
  },
  async 'cancelled run that has a compensation'(customer, key) {
    const stored = await sent(booking(customer, key, FAILS))
    await customer.once.admin.cancel({ scope: customer.scope, key }, ACT)
    return stored
  },
  'jobs of startMany'(customer, key) {
    const jobs = [named(customer, key), { ...named(customer, `${key}-later`), delayMs: 100 * 86_400_000 }]
    return sent(() => customer.kinds.pay.startMany(jobs), { hasNoKey: true })
  },
  async 'events that sleep behind a failing one'(customer, key) {
    const messages = [{}, FAILS, {}, {}].map((more) => customer.message(`stocked-${customer.id}`, more))
    await customer.once.transaction(named(customer, key), ({ outbox }) => outbox.add(messages))
    return {}
  },
}

/** @param begin - After `start` the signal is early; `run` takes the job to its wait. */
const signalled =
  (begin: 'start' | 'run', payload: object, signals: Readonly<Record<string, object>>): Feature =>
  (customer, key) =>
    sent(async () => {
      const { collect } = customer.ownKinds
      await collect[begin](named(customer, key, payload)).catch(ignore)
      for (const [name, more] of Object.entries(signals)) {
        await collect.signal({ scope: customer.scope, key }, name, { ...customer.data, ...more })
      }
    })

/** Waits, signals and pauses. One test takes them all. */
/** Only the scope selects children without a key. */
const gathering =
  (more: object): Feature =>
  (customer, key) =>
    sent(() => customer.ownKinds.gather.start(named(customer, key, more)), { hasNoKey: true })

export const WAITS: Readonly<Record<string, Feature>> = {
  'waiting job': signalled('run', {}, {}),
  'delivered signal': signalled('run', {}, { paid: {} }),
  'early signal, and one that no wait reads': signalled('start', {}, { paid: {}, shipped: {} }),
  'signal after the time-out': signalled('run', { waitMs: 0 }, { paid: {} }),
  'signal of a sleeping job': signalled('run', { sleepMs: 100 * 86_400_000 }, { paid: {} }),
  'signal of a parked job': signalled('run', {}, { paid: FAILS }),
  async 'signal of a job that is cancelled before its wait'(customer, key) {
    const stored = await signalled('start', {}, { paid: {} })(customer, key)
    await customer.ownKinds.collect.cancel({ scope: customer.scope, key })
    return stored
  },
  async 'signal of an operator'(customer, key) {
    const retry = () => customer.once.admin.signal({ scope: customer.scope, key }, 'paid', customer.data, ACT)
    await signalled('run', {}, {})(customer, key)
    expect(await retry()).toBe('delivered')
    return { retry }
  },
  async 'signal of a paused job'(customer, key) {
    const { remind } = customer.ownKinds
    await remind.run(named(customer, key)).catch(ignore)
    await customer.once.admin.pause({ kind: remind.name }, ACT)
    return await sent(() => remind.signal({ scope: customer.scope, key }, 'paid', customer.data))
  },
  async 'jobs in a batch'(customer, key) {
    const jobs = [key, `${key}-2`].map((one) => named(customer, one))
    return await sent(() => customer.ownKinds.count.startMany(jobs), { hasNoKey: true })
  },
  'parent of children': gathering({}),
  'parent of parked children': gathering(FAILS),
  'scope that a Retry-After holds': gathering({ isThrottled: true }),
  async 'event of a paused listener'(customer, key) {
    // The pause ends while the operator waits for the event.
    await customer.once.admin.pause({ listener: `stock-${customer.id}` }, { ...ACT, forMs: 1_800_000 })
    return await message(`stocked-${customer.id}`)(customer, key)
  },
}

export const FEATURES: Readonly<Record<string, Feature>> = {
  ...WAITS,
  ...JOB_CONTROLS,
  ...ENCODINGS,
  transaction: (customer, key) => sent(() => customer.once.transaction(named(customer, key), () => customer.data)),
  route: route('atomic'),
  'route in steps': route('run'),
  'route that accepts a job': accepting('atomic'),
  'route in steps that accepts a job': accepting('run'),
  run: (customer, key) => sent(() => customer.once.run(named(customer, key), (op) => customer.pay(op, customer.data))),
  'abandoned run': (customer, key) =>
    sent(() => customer.once.run(named(customer, key), (op) => customer.pay(op, { ...customer.data, ...FAILS }))),
  'caught step': (customer, key) =>
    sent(() =>
      customer.once.run(named(customer, key), async (op) => {
        await op.transaction('seat', () => Promise.reject(customer.failure())).catch(ignore)
        return await customer.pay(op, customer.data)
      }),
    ),
  'call in doubt': (customer, key) => sent(inDoubt(customer, key)),
  'proof that waits for its check': proven(),
  'proof that the provider confirms': proven(({ data }) => found(data)),
  'proof that the provider contradicts': proven(({ data }) => found({ id: data.card })),
  async 'counted repeats'(customer, key) {
    const { once, scope, data } = customer
    const send = (more = {}) => once.transaction(named(customer, key, more), () => data)
    for (const more of [{}, {}, { other: data.card }]) await send(more).catch(ignore)
    // A timeline writes the counts first.
    await once.admin.timeline({ id: (await once.admin.show({ scope, key }))?.id ?? '' })
    return { retry: send }
  },
  async 'provisional outcome'(customer, key) {
    const stored = await sent(inDoubt(customer, key))
    await customer.once.admin.resolve({ scope: customer.scope, key, wholeOperation: true }, found(customer.data), ACT)
    return stored
  },
  async 'unaccounted call'(customer, key) {
    const { once, scope, data } = customer
    const stored = await sent(inDoubt(customer, key))
    const providerKey = (await once.admin.show({ scope, key }))?.steps[0]?.providerKey ?? ''
    await once.admin.resolve({ scope, key, wholeOperation: true, final: true }, notApplied(), ACT)
    await once.admin.resolve({ providerKey }, found(data), ACT)
    return stored
  },
  async 'run that a job finishes'(customer, key) {
    const { once, scope, data } = customer
    const stored = await sent(() => once.run(named(customer, key), (op) => customer.pay(op, { ...data, ...FAILS })))
    await once.admin.finish({ scope, key }, { job: 'index', payload: data }, ACT)
    return stored
  },
  'expired key': (customer, key) =>
    sent(() => customer.once.transaction(named(customer, key), () => customer.data, { whenExpired: 'keep' })),
  job: (customer, key) => sent(() => customer.kinds.pay.start(named(customer, key))),
  'delayed job': (customer, key) =>
    sent(() => customer.kinds.pay.start(named(customer, key), { delayMs: 100 * 86_400_000 })),
  async 'cancelled job'(customer, key) {
    const stored = await sent(() => customer.kinds.pay.run(named(customer, key, FAILS)))
    await customer.kinds.pay.cancel({ scope: customer.scope, key })
    return stored
  },
  'parked job': (customer, key) => sent(() => customer.kinds.pay.run(named(customer, key, FAILS))),
  async 'job that guarded work starts'(customer, key) {
    const start = () => customer.kinds.pay.start(named(customer, key))
    await customer.once.transaction({ scope: [...customer.scope, 'cart'], key, payload: null }, start)
    return { retry: start, hasNoKey: true }
  },
  async 'runs of a latest job'(customer, key) {
    const { index } = customer.kinds
    for (let run = 1; run <= 4; run++) {
      await index.start(named(customer, key, { run }), { whenExists: 'latest' })
      if (run < 4) await drained(customer.once.worker({ kinds: [index], pollMs: 20 }))
    }
    return {}
  },
  async stream({ once, scope, data }, name) {
    await once.chunk({ scope, name }, () => data)
    return { hasNoKey: true, retry: () => once.chunk({ scope, name }, () => data) }
  },
  webhook: event({}),
  'webhook of an account': event({ account: 'acct_1' }),
  'parked webhook': event(FAILS),
  'parked webhook of an account': event({ ...FAILS, account: 'acct_1' }),
  'old webhook': event({ created: 1_600_000_000 }),
  message: message('paid'),
  'message that cannot be published': message('paid', TOO_LARGE),
  'unpublished message, redriven': message('paid', TOO_LARGE, 'redriveMessages'),
  'unpublished message, discarded': message('paid', TOO_LARGE, 'discardMessages'),
  async 'message that is read and sent again'(customer, key) {
    const { once } = customer
    const made = customer.message('sold', {})
    await once.transaction(named(customer, key), ({ outbox }) => outbox.add(made))
    const later = async () => {
      if (engineOf('the test', once).store.history === undefined) return
      await once.admin.message({ id: made.id })
      await once.admin.resend({ ids: [made.id] }, { ...ACT, override: true })
    }
    return { later }
  },
  'message without a handler': message('unheard'),
  'quarantined message': message('billed', FAILS),
  'quarantined message, redriven': message('billed', FAILS, 'redriveMessages'),
  'quarantined message, discarded': message('billed', FAILS, 'discardMessages'),
  'result of a consumer': message('asked'),
  'message that an inbox quarantines': received('packed', FAILS),
  'messages that wait in an inbox': received('sent', {}, FAILS, {}),
  listener: message('sold'),
  'failing listener': message('sold', FAILS),
  async 'failing listener, discarded while it waits'(customer, key) {
    const made = customer.message('sold', FAILS)
    await customer.once.transaction(named(customer, key), ({ outbox }) => outbox.add(made))
    const filter = { of: 'inbox', waiting: true, messageIds: [made.id] } as const
    // The memory store has no `bulk`.
    return {
      later: () =>
        customer.once.admin.bulk('discard', filter, ACT).catch((error) => expect(error.message).toMatch(/"memory"/)),
    }
  },
  async 'quarantined message, redriven by a filter'(customer, key) {
    const made = customer.message('billed', FAILS)
    await customer.once.transaction(named(customer, key), ({ outbox }) => outbox.add(made))
    return { later: () => customer.once.admin.bulk('redrive', { of: 'inbox', messageIds: [made.id] }, ACT) }
  },
  'job of a listener': message('mailed'),
  'parked job of a listener': message('mailed', FAILS),
}
