/** "Was I charged twice?" has one answer, on each store and from each side of an order. */
import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Store } from '../../src/contracts/store/store.ts'
import { identify } from '../../src/domain/operation/identity.ts'
import {
  type CallFacts,
  createOnce,
  type EncryptionKeys,
  found,
  type LiveOp,
  rejected,
  unpaid,
} from '../../src/index.ts'
import type { StoreHarness } from '../../tools/conformance/store/harness.ts'
import { actReads } from '../../tools/console/acts/index.ts'
import { FOR_VIEWERS } from '../../tools/console/for-viewers.ts'
import { stateReads } from '../../tools/console/reads/index.ts'
import { workAll } from '../domain/payment/refund-shop.ts'
import { memoryHarness } from '../support/harnesses/memory.ts'
import { sharedMongo } from '../support/mongodb.ts'
import { keyOf } from '../support/scenes/card.ts'
import { ANN } from './orders.ts'
import { pay } from './search/orders.ts'
import { searchedStores } from './search/stores.ts'

const MODES = [
  ['plain', undefined],
  ['encrypted', { current: 'a', keys: { a: keyOf(1) } }],
] as const
const TWICE = 'order-1 was charged twice: 12.50 EUR and 12.50 EUR. No refund was found.'

function call(op: LiveOp<unknown>, name: string, facts: Partial<CallFacts>, result: unknown = { id: randomUUID() }) {
  const all = { amount: 1250, currency: 'EUR', reference: 'order-1', direction: 'in', ...facts } as CallFacts
  return op.effect(name, { request: null, delivery: 'at-most-once', facts: all, call: () => result })
}

describe.each([...searchedStores(sharedMongo), ['memory', memoryHarness] as [string, StoreHarness]])(
  'on %s',
  (name, harness) => {
    async function open(encryption?: EncryptionKeys) {
      const opened = await harness.open()
      const store: Store<unknown> = opened.store
      const once = createOnce({ store, quiet: true, purge: false, encryption })
      onTestFinished(() => once.close().then(() => opened.close()))
      async function run(handler: (op: LiveOp<unknown>) => Promise<unknown>) {
        const key = randomUUID()
        await once.run({ scope: 'acme', key, payload: null }, async (op) => void (await handler(op))).catch(() => {})
        return identify('acme', key).id
      }
      const summaries = async (id: string) => (await once.admin.money([id])).map(({ summary }) => summary)
      return { opened, once, admin: once.admin, run, summaries }
    }

    test.for(MODES)('search and timeline name the second charge, and no other tenant: %s', async ([, keys]) => {
      const { once, admin, summaries } = await open(keys)
      const first = await pay(once, 'order-1', { id: 'ch_1' })
      const other = await pay(once, 'order-1', { id: 'ch_2' }, 'globex')
      expect(await summaries(first)).toEqual(['order-1 was charged once: 12.50 EUR. No refund was found.'])
      const second = await pay(once, 'order-1', { id: 'ch_3' })

      const story = await actReads.story(admin, { id: second })
      const hits = await stateReads().search(admin, { text: 'ACME Order-1' })
      expect([story, ...hits.hits].map(({ money }) => money?.map(({ summary }) => summary))).toEqual(
        Array(3).fill([TWICE]),
      )
      expect(story.money[0]?.calls.map(({ providerId }) => providerId).sort()).toEqual(['ch_1', 'ch_3'])
      expect((await admin.money([other]))[0]?.isRepeated).toBe(false)
      const seen = JSON.stringify([FOR_VIEWERS.story(story), FOR_VIEWERS.search(hits)])
      expect(seen).toContain('The order was charged twice.')
      expect(seen).not.toMatch(/12\.50|EUR|order-1|ch_\d/)
      await admin.erase({ scope: 'acme' }, ANN)
      expect(await summaries(first)).toEqual([])
    })

    test('a deposit with its rest, two refunds and an unpaid attempt are no repeat', async () => {
      const { opened, admin, run, summaries } = await open()
      await run((op) => call(op, 'deposit', { amount: 200 }))
      // Calls of one millisecond have no order.
      await opened.advance(1_000)
      await run((op) => call(op, 'charge', {}, { id: 'pi_1', object: 'payment_intent', status: 'requires_action' }))
      const id = await run((op) => call(op, 'charge', {}))
      for (const amount of [100, 100]) await run((op) => call(op, 'refund', { amount, direction: 'refund' }))
      expect(await summaries(id)).toEqual([
        'order-1 was charged in 2 parts: 2.00 EUR and 12.50 EUR. One payment may have stayed unpaid: 12.50 EUR. 2 refunds took effect: 1.00 EUR and 1.00 EUR.',
      ])
      expect((await admin.find('order-1')).hits.flatMap(({ calls = [] }) => calls).some((one) => one.isRepeated)).toBe(
        false,
      )
    })

    test('a refused charge that took effect counts once, also after a person has accounted for it', async () => {
      const { admin, run, summaries } = await open()
      const id = await run((op) => call(op, 'charge', {}, new Response(null, { status: 402 })))
      expect(await summaries(id)).toEqual(['order-1 was not charged.'])
      const providerKey = (await admin.show({ id }))?.steps[0]?.providerKey ?? ''
      await admin.resolve({ providerKey }, found({ id: 'ch_1' }), ANN)
      expect(await summaries(id)).toEqual([
        expect.stringMatching(/^order-1 was charged once: 12.50 EUR.*waits for a person/),
      ])
      expect((await admin.find('order-1')).hits[0]?.calls).toMatchObject([{ state: 'refused', result: 'applied' }])
      expect(await stateReads().unaccounted(admin, {})).toMatchObject([{ order: 'order-1, 12.50 EUR' }])

      await admin.accountFor({ providerKey }, ANN)
      await admin.undo({ account: { providerKey } }, ANN)
      await admin.accountFor({ providerKey }, ANN)
      expect(await summaries(id)).toEqual([expect.stringMatching(/^order-1 was charged once.*has accounted/)])
      const acts = (await admin.timeline({ id })).entries.flatMap(
        ({ text }) => /accounted for|took back/.exec(text) ?? [],
      )
      expect(acts).toEqual(['accounted for', 'took back', 'accounted for'])
    })

    test('a call without a reference says that other charges cannot be found', async () => {
      const { run, summaries } = await open()
      expect(await summaries(await run((op) => call(op, 'charge', { reference: undefined })))).toEqual([
        expect.stringMatching(/^The order was charged once.*other charges for it cannot be found\.$/),
      ])
    })

    test.for(MODES)('a payment page is no charge, and its payment counts once: %s', async ([, keys]) => {
      const { opened, once, admin, summaries } = await open(keys)
      const refund = once.defineRefund('refund', {
        handler: (op, { id }) =>
          id.startsWith('cs_')
            ? unpaid()
            : call(op, 'refund', { reference: 'return', direction: 'refund' }, { id: `re_${id}` }),
      })
      const checkout = once.define('checkout', {
        key: (order: string) => order,
        whenUnused: { paid: refund },
        async handler(op, order) {
          const facts = { amount: 1250, currency: 'EUR', reference: order, direction: 'in' } as const
          const page = { request: null, delivery: 'at-most-once', facts, call: () => ({ id: `cs_${order}` }) } as const
          await op.effect('open', { ...page, undo: refund })
          return (await op.waitFor('paid', { timeoutMs: 60_000 })).timedOut ? rejected('UNPAID') : null
        },
      })
      const orders = ['paid', 'abandoned', 'late']
      for (const order of orders) await checkout.add(order)
      await workAll({ once })
      await checkout.deliver('paid', 'paid', 'pi_paid')
      await opened.advance(120_000)
      await workAll({ once })
      await checkout.deliver('late', 'paid', 'pi_late')
      await workAll({ once })
      const all = async () =>
        (await Promise.all(orders.map((order) => summaries(identify('checkout', order).id)))).flat()
      expect(await all()).toEqual([
        'paid was charged once: 12.50 EUR. No refund was found.',
        'abandoned was not charged.',
        'late was charged once: 12.50 EUR. One refund took effect: 12.50 EUR.',
      ])

      await expect(refund.failed({ id: 'pi_late' }, 're_other')).rejects.toThrow('has not stored this failed refund')
      const failed = () => refund.failed({ id: 'pi_late' }, 're_pi_late')
      const rolledBack = once.transaction({ scope: 'hook', key: randomUUID(), payload: null }, () =>
        failed().then(() => Promise.reject(new Error('later'))),
      )
      await expect(rolledBack).rejects.toThrow('later')
      expect(await admin.unaccounted()).toEqual([])
      await failed()
      expect(await admin.unaccounted()).toMatchObject([{ effect: 'refund', cause: 'failed' }])
      await admin.accountFor({ id: identify('refund', 'pi_late').id }, ANN)
      await failed()
      expect([await admin.unaccounted(), (await all())[2]]).toEqual([[], expect.stringContaining('One refund failed')])
    })

    test('a charge before the wait for a payment by hand counts when its job has succeeded', async () => {
      const { once, summaries } = await open()
      const refund = once.defineRefund('refund', { handler() {} })
      const billing = once.define('bill', {
        key: (invoice: string) => invoice,
        whenUnused: { paid: refund },
        async handler(op, invoice) {
          await call(op, 'charge', { reference: invoice }, { id: `ch_${invoice}` })
          const paid = await op.waitFor<{ id: string }>('paid', { timeoutMs: 0 })
          if (!paid.timedOut) await op.transaction('book', async () => void (await refund.add(paid.value)))
        },
      })
      for (const invoice of ['plain', 'both']) await billing.add(invoice)
      await billing.deliver('both', 'paid', 'pi_by_hand')
      await workAll({ once })
      expect(await summaries(identify('bill', 'plain').id)).toEqual([
        'plain was charged once: 12.50 EUR. No refund was found.',
      ])
      if (name !== 'memory')
        expect((await summaries(identify('bill', 'both').id)).join()).toContain('both was charged twice')
    })

    // That store compares no statements, and cannot list the kinds of its jobs.
    if (name === 'memory') return

    test('the accounting for an expired call does not count for a new one with the same key', async () => {
      const { opened, once, admin, summaries } = await open()
      const order = { scope: 'acme', key: 'order-7f3a', payload: null }
      const { id } = identify(order.scope, order.key)
      await once.run(order, (op) => call(op, 'charge', {}))
      await admin.accountForRows({ id, effect: 'charge', rows: 2 }, ANN)
      await opened.advance(400 * 86_400_000)
      await admin.purge()
      await once.run(order, (op) => call(op, 'charge', {}))
      expect(await summaries(id)).toEqual(['order-1 was charged once: 12.50 EUR. No refund was found.'])
    })

    test("a statement's second row counts until its accounting is undone", async () => {
      const { once, admin, summaries } = await open()
      const id = await pay(once, 'order-1', { id: 'ch_1' })
      await admin.accountForRows({ id, effect: 'charge', rows: 2 }, ANN)
      expect(await summaries(id)).toEqual([expect.stringMatching(/^order-1 was charged twice.*has accounted/)])
      await admin.accountForRows({ id, effect: 'charge', rows: null }, ANN)
      expect(await summaries(id)).toEqual(['order-1 was charged once: 12.50 EUR. No refund was found.'])
    })

    test.for(MODES)(
      'an accounted fee is no charge, and an accounted charge is found by its id: %s',
      async ([, keys]) => {
        const { once, admin, summaries } = await open(keys)
        const id = await pay(once, 'order-1', { id: 'ch_1' })
        const row = (providerId: string, amount: string) => ({ id: providerId, amount, currency: 'EUR' })
        await admin.accountForRows({ id, effect: 'charge', rows: 2, row: row('fee_1', '0.35') }, ANN)
        expect(await summaries(id)).toEqual([
          expect.stringMatching(/^order-1 was charged once: 12.50 EUR\. .*: 0.35 EUR/),
        ])
        await admin.accountForRows({ id, effect: 'charge', rows: 3, row: row('ch_2', '12.50') }, ANN)
        const [hit] = (await admin.find('ch_2')).hits
        expect(hit?.money?.[0]?.summary).toMatch(/^order-1 was charged twice: 12.50 EUR and 12.50 EUR/)
      },
    )

    test('an accounted row with a greater amount is a further charge', async () => {
      const { once, admin, summaries } = await open()
      const id = await pay(once, 'order-1', { id: 'ch_1' })
      const row = { id: 'ch_2', amount: '14.00', currency: 'EUR' }
      await admin.accountForRows({ id, effect: 'charge', rows: 2, row }, ANN)
      expect(await summaries(id)).toEqual([expect.stringContaining('was charged twice: 12.50 EUR and 14.00 EUR')])
    })

    test('the answer says so if a call may have been a charge, beside a delivered payment', async () => {
      const { once, summaries } = await open()
      const refund = once.defineRefund('refund', { handler: () => null })
      const bill = once.define('bill', {
        key: (key: string) => key,
        whenUnused: { paid: refund },
        async handler(op) {
          await call(op, 'charge', {}, { id: 'ch_1' })
          await op.waitFor('paid', { timeoutMs: 0, keepOpen: false })
          await op.waitFor('shipped', { timeoutMs: 3_600_000 })
        },
      })
      await bill.add('one')
      await bill.deliver('one', 'paid', 'pi_1')
      await workAll({ once })
      expect(await summaries(identify('bill', 'one').id)).toEqual([expect.stringContaining('there is one more')])
    })

    const CHECKOUTS = MODES.flatMap((mode) =>
      (['at-least-once', 'keyed'] as const).map((one) => [one, ...mode] as const),
    )

    test.for(CHECKOUTS)(
      'an opened payment counts only after its signal or its refund: %s, %s',
      async ([delivery, , keys]) => {
        const { opened, once, admin, summaries } = await open(keys)
        const refund = once.defineRefund('payment.refund', {
          async handler(op, { id }) {
            await op.effect('look', { request: id, delivery: 'at-least-once', call: () => null })
            if (id === 'pi_late') await call(op, 'refund', { reference: id, direction: 'refund' })
          },
        })
        const checkout = once.define('checkout', {
          key: ({ payment }: { order: string; payment: string }) => `cart-${payment}`,
          whenUnused: { paid: refund },
          async handler(op, { order, payment }) {
            const facts = { amount: 1250, currency: 'EUR', reference: order, direction: 'in' } as const
            await op.effect('open', { request: null, delivery, facts, call: () => ({ id: payment }), undo: refund })
            const paid = await op.waitFor('paid', { timeoutMs: 60_000 })
            return paid.timedOut ? rejected('UNPAID') : null
          },
        })
        const work = async () => {
          const worker = once.worker({ kinds: [checkout, refund] })
          await worker.start()
          await worker.drain()
          await worker.stop()
        }
        const summaryOf = (payment: string) => summaries(identify('checkout', `cart-${payment}`).id)
        await checkout.add({ order: 'order-1', payment: 'pi_abandoned' })
        await checkout.add({ order: 'order-1', payment: 'pi_paid' })
        await checkout.add({ order: 'order-2', payment: 'pi_late' })
        await work()
        const OPEN = 'One payment may have stayed unpaid: 12.50 EUR.'
        expect(await summaryOf('pi_late')).toEqual([`order-2 may have been charged. ${OPEN}`])

        await checkout.deliver('cart-pi_paid', 'paid', 'pi_paid')
        await opened.advance(120_000)
        await work()
        await work()
        expect(await summaryOf('pi_paid')).toEqual([
          `order-1 was charged once: 12.50 EUR. ${OPEN} No refund was found.`,
        ])
        expect(await summaryOf('pi_late')).toEqual([
          'order-2 was charged once: 12.50 EUR. One refund took effect: 12.50 EUR.',
        ])
        expect(await admin.unaccounted()).toEqual([])
      },
    )

    test.for(MODES)('a late and a second payment count while their refunds wait: %s', async ([, keys]) => {
      const { opened, once, summaries } = await open(keys)
      const refund = once.defineRefund('payment.refund', { handler() {} })
      const checkout = once.define('checkout', {
        key: (order: string) => order,
        whenUnused: { paid: refund },
        async handler(op, order) {
          const facts = { amount: 1250, currency: 'EUR', reference: order, direction: 'in' } as const
          const opens = {
            request: null,
            delivery: 'at-least-once',
            facts,
            call: () => ({ id: `pi_${order}` }),
          } as const
          await op.effect('open', { ...opens, undo: refund })
          return (await op.waitFor('paid', { timeoutMs: 60_000 })).timedOut ? rejected('UNPAID') : null
        },
      })
      await Promise.all([checkout.add('late'), checkout.add('twice')])
      const worker = once.worker({ kinds: [checkout] })
      await worker.start()
      await worker.drain()
      await checkout.deliver('twice', 'paid', 'pi_twice')
      await opened.advance(120_000)
      await worker.drain()
      await checkout.deliver('late', 'paid', 'pi_late')
      await checkout.deliver('twice', 'paid', 'pi_second')
      const WAITS = 'The job payment.refund has not finished for a payment, and may still refund it.'
      expect(await summaries(identify('checkout', 'late').id)).toEqual([`late was charged once: 12.50 EUR. ${WAITS}`])
      expect(await summaries(identify('checkout', 'twice').id)).toEqual([
        `twice was charged twice: 12.50 EUR. ${WAITS}`,
      ])
    })

    test.for(MODES)('a payment counts although its job sleeps afterwards: %s', async ([, keys]) => {
      const { opened, once, summaries } = await open(keys)
      const renewal = once.define('renewal', {
        key: (plan: string) => plan,
        async handler(op) {
          for (const id of ['pi_1', 'pi_2']) {
            await call(op, 'charge', { reference: `order-${id}` }, { id })
            await op.sleep('rest', 60_000)
          }
        },
      })
      await renewal.add('basic')
      const worker = once.worker({ kinds: [renewal] })
      await worker.start()
      await worker.drain()
      await opened.advance(120_000)
      await worker.drain()
      expect((await summaries(identify('renewal', 'basic').id)).sort()).toEqual([
        'order-pi_1 was charged once: 12.50 EUR. No refund was found.',
        'order-pi_2 was charged once: 12.50 EUR. No refund was found.',
      ])
    })

    test('the entry of a listed payment names the refund that its handler has added', async () => {
      const { once, admin } = await open()
      const refund = once.defineRefund('charge.refund', {
        handler: (op, { id }) => call(op, 'refund', { reference: id, direction: 'refund' }),
      })
      const order = { scope: 'acme', key: 'order-7f3a', payload: null }
      await once.run(order, (op) => call(op, 'charge', {}, { id: 'ch_1' }).then(() => rejected('SOLD_OUT')))
      const orders = async () => (await stateReads().unaccounted(admin, {})).map((entry) => entry.order)
      expect(await orders()).toEqual(['order-7f3a, order-1, 12.50 EUR'])
      await refund.run(refund.job({ id: 'ch_1' }))
      expect(await orders()).toEqual(['order-7f3a, order-1, 12.50 EUR, has a refund in another job'])
    })

    test.for(MODES)('a later refund job is on the timeline of its payment: %s', async ([, keys]) => {
      const { once, admin, summaries } = await open(keys)
      const id = await pay(once, 'order-1', { id: 'ch_1' })
      await pay(once, 'order-2', { id: 'ch_2' })
      const refund = once.defineRefund('charge.refund', {
        handler: (op, payment) => call(op, 'refund', { reference: `refund-${payment.id}`, direction: 'refund' }),
      })
      await Promise.all([refund.add({ id: 'ch_1' }), refund.add({ id: 'ch_2' })])
      const jobsIn = async () =>
        (await admin.timeline({ id })).entries.filter(({ part, event }) => part === 'job' && event === 'started')
      expect(await jobsIn()).toMatchObject([{ name: 'charge.refund' }])
      expect(await summaries(id)).toEqual([expect.stringContaining('charge.refund has not finished')])
      const worker = once.worker({ kinds: [refund] })
      await worker.start()
      await worker.drain()
      expect(await summaries(id)).toEqual(['order-1 was charged once: 12.50 EUR. One refund took effect: 12.50 EUR.'])
      expect(await jobsIn()).toHaveLength(1)
      await pay(once, 'order-1', { id: 'ch_3' })
      expect(await summaries(id)).toEqual([expect.stringMatching(/charged twice.*Money went back for ch_1\.$/)])
    })
  },
)
