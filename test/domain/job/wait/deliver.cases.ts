/** A delivered payment is used, refunded once, or listed. The cases hold on every store. */
import { expect, test } from 'vitest'
import { encodeSignal } from '../../../../src/domain/job/step/signal-value-and-answers.ts'
import { receiverOf } from '../../../../src/domain/job/wait/receivers.ts'
import { send } from '../../../../src/domain/job/wait/send-signal.ts'
import { engineOf } from '../../../../src/domain/operation/engine.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import { type LiveOp, notApplied, rejected } from '../../../../src/index.ts'
import { passTime } from '../../../../tools/testing/pass-time.ts'
import { eventually } from '../../../support/eventually.ts'
import { orderOf, type Refund, refundOf, workAll } from '../../payment/refund-shop.ts'
import { ACT, DOWN, ENDS_EARLY, Gate, type Shop } from '../cancel/cancel.cases.ts'
import { call, inOrder, listed, MONEY, MONEY_BACK, undo } from '../ending/left.cases.ts'
import { DAY_MS, event } from './wait.cases.ts'

type Op = LiveOp<unknown>

const wait = (op: Op) => op.waitFor('paid', { timeoutMs: DAY_MS })
const sell = async (op: Op) => ((await wait(op)).timedOut ? rejected('UNPAID') : 'sold')
const nap = (op: Op) => op.sleep('nap', DAY_MS)
const reject = () => rejected('NO')

const HANDLERS = {
  sells: sell,
  async 'opens A'(op: Op, refund: Refund) {
    await op.effect('open', { ...MONEY, request: null, delivery: 'keyed', call: () => ({ id: 'A' }), undo: refund })
    return await sell(op)
  },
  'opens without undo': inOrder(call('open', MONEY), sell),
  async 'opens A at least once'(op: Op, refund: Refund) {
    await op.effect('open', { request: null, delivery: 'at-least-once', call: () => ({ id: 'A' }), undo: refund })
    return await sell(op)
  },
  'naps first': inOrder(nap, sell),
  'never waits': nap,
  'always sells': wait,
  'always rejects': inOrder(wait, reject),
  'refunds by itself': inOrder(wait, undo('refund', call('refund', MONEY_BACK)), reject),
  'refunds in a step': inOrder(wait, call('refund', MONEY_BACK), reject),
  'makes an undeclared call first': inOrder(call('x'), wait, reject),
  'makes an undeclared call': inOrder(wait, call('x'), reject),
  'makes an undeclared call, and naps': inOrder(wait, call('x'), nap),
  'compensates with an undeclared call': inOrder(undo('back', call('x')), wait, reject),
  'has an undeclared call refused': inOrder(wait, call('x', { call: () => Response.json({}, { status: 400 }) })),
  'sends two mails': inOrder(wait, call('x', { mayStay: true }), call('y', { delivery: 'at-least-once' }), reject),
  'mails about the refund': inOrder(undo('mail', call('refund-mail', { mayStay: true })), sell),
  'rejects later': inOrder(wait, nap, reject),
}

/** Their compensation comes before their first step. */
const EARLY: readonly string[] = ['compensates with an undeclared call', 'mails about the refund']

/** The job, the acts after its start, and the end. A and B deliver these payments. */
const STORIES: readonly (readonly [keyof typeof HANDLERS, string, string])[] = [
  ['sells', 'A A work A', 'succeeded'],
  ['sells', 'work A B work B', 'succeeded, refunds B'],
  ['sells', 'work day A A', 'rejected, refunds A'],
  ['sells', 'A cancel', 'rejected, refunds A'],
  ['sells', 'cancel A', 'rejected, refunds A'],
  ['sells', 'work cancel A work A', 'rejected, refunds A'],
  ['sells', 'work resolve A', 'rejected, refunds A'],
  ['sells', 'work signalA work A', 'succeeded'],
  ['sells', 'A work erase B', 'succeeded, throws erased'],
  ['sells', 'work day A work erase A', 'rejected, refunds A'],
  ['opens A', 'work day', 'rejected, refunds A'],
  ['opens A', 'work addA work day A', 'rejected, refunds A'],
  ['opens A', 'work B cancel work A', 'rejected, refunds A, refunds B'],
  ['opens A', 'work resolve A', 'rejected, throws listed, lists open resolved'],
  ['opens A', 'work resolve account A', 'rejected, throws listed'],
  ['opens A', 'work resolve addA account A work A', 'rejected, refunds A'],
  ['opens A at least once', 'work resolve A', 'rejected, throws listed, lists open resolved'],
  ['opens A at least once', 'work A work', 'succeeded'],
  ['opens A at least once', 'work day', 'rejected, refunds A'],
  ['opens A at least once', 'work cancel work A', 'rejected, refunds A'],
  ['opens without undo', 'work day A', 'rejected, refunds A'],
  ['opens without undo', 'work cancel work account A', 'rejected, throws listed'],
  ['naps first', 'work A cancel work A', 'rejected, refunds A'],
  ['naps first', 'work A resolve A', 'rejected, lists paid#signal signal'],
  ['never waits', 'work A day', 'succeeded, lists paid#signal signal'],
  ['never waits', 'work day A', 'succeeded, throws succeeded'],
  ['always sells', 'work day A', 'succeeded, throws succeeded'],
  ['always rejects', 'work A', 'rejected, refunds A'],
  ['always rejects', 'work signalText work A', 'rejected, throws disputed, lists paid#signal signal'],
  ['refunds by itself', 'work A work A', 'rejected, lists paid#signal signal'],
  ['refunds in a step', 'work A work A', 'rejected, lists paid#signal signal'],
  ['makes an undeclared call first', 'work A work A', 'rejected, refunds A'],
  ['makes an undeclared call', 'work A work A', 'rejected, lists paid#signal signal'],
  ['makes an undeclared call', 'work day A', 'rejected, refunds A'],
  ['makes an undeclared call, and naps', 'A work cancel', 'rejected, lists paid#signal signal, lists x cancelled'],
  ['compensates with an undeclared call', 'work A work A', 'rejected, lists paid#signal signal'],
  ['compensates with an undeclared call', 'work day A', 'rejected, refunds A'],
  ['has an undeclared call refused', 'work A work A', 'rejected, refunds A'],
  ['sends two mails', 'work A work A', 'rejected, refunds A'],
  ['mails about the refund', 'work day A', 'rejected, refunds A'],
  ['rejects later', 'work day A', 'processing, throws timedOut'],
  ['rejects later', 'work day A day A', 'rejected, throws timedOut, refunds A'],
  ['rejects later', 'work day cancel A', 'rejected, refunds A'],
  ['rejects later', 'work day resolve A', 'rejected, refunds A'],
]

export function deliverCases(open: () => Shop): void {
  async function started(handler: (op: Op, refund: Refund) => unknown, more: object = {}) {
    const shop = open()
    shop.name.scope = `shop-${shop.name.key}`
    const refund = refundOf(shop)
    const kind = orderOf(shop, (op) => handler(op, refund), { whenUnused: { paid: refund }, ...more })
    await kind.add(null)
    return { shop, refund, kind, key: shop.name.key }
  }

  test.for(STORIES)('a job that %s, after "%s": %s', async ([handler, story, end]) => {
    const { shop, refund, kind, key } = await started(HANDLERS[handler], EARLY.includes(handler) ? ENDS_EARLY : {})
    const { admin } = shop.once
    const thrown: string[] = []
    const pay = (id: string) =>
      kind.deliver(key, 'paid', id).catch((error) => thrown.push(`throws ${/\((\w+)\)/.exec(error)?.[1] ?? error}`))
    const acts: Record<string, () => unknown> = {
      A: () => pay('A'),
      B: () => pay('B'),
      addA: () => refund.add({ id: 'A' }),
      work: () => workAll(shop),
      day: () => passTime(shop.once, DAY_MS).then(() => workAll(shop)),
      cancel: () => kind.cancel(key),
      resolve: () => admin.resolve(shop.name, notApplied(), ACT),
      async account() {
        const { id } = (await admin.show(shop.name)) ?? {}
        for (const entry of await admin.unaccounted({ limit: 1_000 }))
          if (entry.id === id) await admin.accountFor({ providerKey: entry.providerKey }, ACT)
      },
      signalA: () => admin.signal(shop.name, 'paid', { id: 'A', by: 'phone' }, ACT),
      // Release 0.7.0 lets an operator send any value.
      signalText() {
        const engine = engineOf('test', shop.once)
        const { id } = identify(shop.name.scope, shop.name.key)
        const { ring } = receiverOf(engine, kind.name) ?? {}
        return send(engine, { id, kind: kind.name, ring, name: 'paid', act: ACT, text: encodeSignal('by phone', true) })
      },
      async erase() {
        for (const scope of [shop.name.scope, refund.name]) await admin.erase({ scope }, ACT)
      },
    }
    for (const act of story.split(' ')) await (acts[act] as () => unknown)()
    await workAll(shop)
    const refunds = shop.done.toSorted().map((id) => `refunds ${id}`)
    const lists = (await listed(shop)).map((entry) => `lists ${entry}`)
    expect([(await admin.show(shop.name))?.state, ...thrown, ...refunds, ...lists].join(', ')).toBe(end)
  })

  test.for([
    ['before its wait', reject],
    ['after its time-out', inOrder((op) => op.waitFor('paid', { timeoutMs: 0 }), reject)],
  ] as const)('a payment is refunded if it arrives while a job compensates %s', async ([, rest]) => {
    const gate = new Gate()
    const { shop, kind, key } = await started(
      inOrder((op) => op.onRejected('slow', () => gate.pass()), rest),
      ENDS_EARLY,
    )
    const working = workAll(shop)
    await gate.reached
    await kind.deliver(key, 'paid', 'A').finally(gate.open)
    await working
    expect([shop.done, await listed(shop)]).toEqual([['A'], []])
  })

  test('a payment and its refund roll back with the transaction of the sender', async () => {
    const { shop, kind, key } = await started(sell)
    await workAll(shop)
    const twoPayments = async (tx: unknown) => {
      for (const id of ['B', 'C']) await kind.deliverIn(tx, key, 'paid', id)
    }
    const afterCancel = () => kind.cancel(key).then(() => kind.deliver(key, 'paid', 'A'))
    for (const work of [twoPayments, afterCancel]) {
      const sending = shop.once.transaction(event(), ({ tx }) => work(tx).then(() => Promise.reject(DOWN)))
      await expect(sending).rejects.toBe(DOWN)
    }
    await kind.deliver(key, 'paid', 'A')
    await workAll(shop)
    expect([(await kind.run(kind.job(null))).value, shop.done]).toEqual(['sold', []])
  })

  test('a deliver without await commits its refund with the transaction', async () => {
    const { shop, kind, key } = await started(sell)
    await kind.cancel(key)
    await shop.once.transaction(event(), () => void kind.deliver(key, 'paid', 7))
    await workAll(shop)
    expect([shop.done, shop.warnings]).toEqual([['7'], []])
  })

  test('a webhook that still signals a numeric id is told that deliver has sent the same payment', async () => {
    const { shop, kind, key } = await started(sell)
    await kind.deliver(key, 'paid', 7)
    await kind.deliver(key, 'paid', '7')
    expect(await orderOf(shop, sell).signal(key, 'paid', { id: 7 })).toBe('repeated')
  })

  test('a listener adds a job and delivers its payments once, although its first attempt fails', async () => {
    const shop = open()
    const { key } = shop.name
    const kind = orderOf(shop, sell, { whenUnused: { paid: refundOf(shop) } })
    let attempts = 0
    async function handle() {
      await kind.add(null)
      for (const id of attempts++ === 0 ? ['C', 'D'] : ['A', 'B']) await kind.deliver(key, 'paid', id)
      if (attempts === 1) throw DOWN
    }
    const listeners = await shop.once.listen({ [`paid-${key}`]: { topics: [key], handle } })
    await shop.once.transaction(event(), ({ outbox }) => outbox.add({ topic: key, payload: 1 }).then(() => {}))
    await eventually('the second attempt', () => attempts > 1)
    await listeners.drain()
    await listeners.stop()
    await workAll(shop)
    expect([(await kind.run(kind.job(null))).value, shop.done]).toEqual(['sold', ['B']])
  })

  test('a refused job does not run again, because its payment would be refunded', async () => {
    const { shop } = await started(call('ask', { call: () => Response.json({}, { status: 400 }) }))
    await workAll(shop)
    expect(await shop.once.admin.redrive(shop.name, ACT)).not.toBe('redriven')
  })

  test('two tenants with one id get a refund each, and `add` reaches both', async () => {
    const shop = open()
    const refund = refundOf(shop, { perTenant: true })
    const kind = shop.once.define(`order-${shop.name.key}`, {
      key: () => 1,
      scope: (tenant: string) => tenant,
      whenUnused: { paid: refund },
      handler: reject,
    })
    for (const tenant of ['acme', 'globex']) await kind.add(tenant)
    await kind.deliver({ tenant: 'acme', key: 1 }, 'paid', 'A')
    await workAll(shop)
    await kind.deliver({ tenant: 'globex', key: 1 }, 'paid', 'A')
    await workAll(shop)
    for (const tenant of ['acme', 'globex']) expect(await refund.add({ id: 'A', tenant })).toBe('exists')
    expect(shop.done).toEqual(['A of acme', 'A of globex'])
  })
}
