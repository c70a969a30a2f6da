/** Work that 0.6.0 has stored under a scope or key with a missing value, which today's code refuses for new work. */
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { idempotency, operationStatus } from '../../src/adapters/frameworks/fetch/index.ts'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, type LiveOp } from '../../src/index.ts'
import { sharedMongo } from '../support/mongodb.ts'
import { codeOf } from '../support/released-code.ts'
import { databaseForOlderReleases, upgradedMongo } from '../support/upgraded-database.ts'
import { drained, post } from './shop.ts'

const today = { createOnce, postgres, mongodb, idempotency }
type Code = typeof today
const released = await codeOf<Code>('fb2a5c3', ['mongodb', 'fetch'])

const PLACES = {
  async PostgreSQL() {
    const database = await databaseForOlderReleases()
    const pool = new pg.Pool({ connectionString: database.url })
    onTestFinished(() => pool.end().then(() => database.drop()))
    return (code: Code) => code.postgres(pool)
  },
  async MongoDB() {
    const { db } = await upgradedMongo(sharedMongo)
    return (code: Code) => code.mongodb(db, { answerTimeoutMs: 60_000 })
  },
}

type Order = { readonly tenant: string; readonly key: string }

function shopOn(once: LiveOnce<unknown>, done: string[]) {
  const naming = { key: ({ key }: Order) => key, scope: ({ tenant }: Order) => tenant }
  const noting = (name: string) =>
    once.define(name, { ...naming, handler: (_op, { key }: Order) => void done.push(`${name} ${key}`) })
  const [pack, mail, notice] = [noting('pack'), noting('mail'), noting('notice')]
  const refund = once.defineRefund('refund', {
    perTenant: true,
    handler: async (op, { id }) =>
      void (await op.effect('refund', {
        request: { id },
        facts: { amount: 100, currency: 'EUR', direction: 'refund' },
        delivery: 'keyed',
        call: () => ({ id: `re_${done.push(`refund ${id}`)}` }),
      })),
  })
  const checkout = once.define('checkout', {
    ...naming,
    whenUnused: { paid: refund },
    async handler(op, order: Order) {
      await op.transaction('hold', () => null, { undo: () => notice.add(order) })
      await op.waitFor('paid', { timeoutMs: 3_600_000 })
      await op.waitFor('approved', { timeoutMs: 3_600_000 })
      await op.startChildren('packing', pack, [order], { mayStay: true })
      await mail.add(order)
      await once.transaction(
        { scope: order.tenant, key: `${order.key}:points`, payload: null },
        () => void done.push('points'),
      )
    },
  })
  const digest = once.define('digest', {
    ...naming,
    async handleBatch({ jobs }) {
      for (const { payload } of jobs) await mail.add(payload)
    },
  })
  const kinds = [checkout, digest, refund, pack, mail, notice]
  return { checkout, digest, work: () => drained(once.worker({ kinds })) }
}

describe.each(['PostgreSQL', 'MongoDB'] as const)('on %s', (name) => {
  async function deployment() {
    const storeOf = await PLACES[name]()
    const open = (code: Code) => code.createOnce<unknown>({ store: storeOf(code), quiet: true, purge: false })
    return { old: open(released), once: open(today) }
  }

  test.for([
    ['scope', 'user:undefined', 'cart'],
    ['key', 'user:7', 'undefined'],
  ] as const)(
    'jobs with one in their %s finish, with their signals, children, cancels and refunds',
    async ([, tenant, cart]) => {
      const { old, once } = await deployment()
      const done: string[] = []
      const [before, shop] = [shopOn(old, done), shopOn(once, done)]
      const order = (key: string) => ({ tenant, key: `${cart}:${key}` })
      for (const key of ['sold', 'cancelled']) await before.checkout.add(order(key))
      await before.work()
      await before.checkout.add(order('unbegun'))
      await before.digest.startMany([order('first'), order('second')].map(before.digest.job))

      expect(await shop.checkout.add(order('sold'))).toBe('exists')
      await expect(shop.checkout.add(order('new'))).rejects.toThrow('missing value')
      for (const key of ['sold', 'cancelled', 'unbegun']) await shop.checkout.deliver(order(key), 'paid', `pi_${key}`)
      for (const key of ['sold', 'unbegun']) await shop.checkout.signal(order(key), 'approved', true)
      await shop.checkout.cancel(order('cancelled'))
      await shop.work()
      await shop.checkout.deliver(order('sold'), 'paid', 'pi_again')
      await shop.work()

      const jobs = [
        'mail first',
        'mail second',
        'mail sold',
        'mail unbegun',
        'notice cancelled',
        'pack sold',
        'pack unbegun',
      ]
      const others = ['points', 'points', 'refund pi_again', 'refund pi_cancelled']
      expect(done.sort()).toEqual([...jobs.map((job) => job.replace(' ', ` ${cart}:`)), ...others])
      expect(await once.admin.unfinished()).toEqual([])
    },
  )

  test('an operation, a request and a stream that have begun go on', async () => {
    const { old, once } = await deployment()
    const scope = 'user:undefined'
    const steps = (isDown: boolean) => async (op: LiveOp<unknown>) => {
      const charge = await op.memo('charge', () => (isDown ? 'first' : 'second'))
      if (isDown) throw new Error('down')
      return charge
    }
    const route = (code: Code, on: LiveOnce<unknown>, isDown: boolean) =>
      code.idempotency(on, { scope: () => scope, operation: 'POST /pay', mode: 'run' }, async (_request, { op }) =>
        Response.json(await steps(isDown)(op)),
      )
    const operation = { scope, key: 'order:7', payload: null }
    await expect(old.run(operation, steps(true))).rejects.toThrow('down')
    await expect(route(released, old, true)(post('/pay', 'tap-7'))).rejects.toThrow('down')
    await old.chunk({ scope, name: 'import' }, () => 1)

    expect(await once.run(operation, steps(false))).toMatchObject({ value: 'first' })
    expect(await (await route(today, once, false)(post('/pay', 'tap-7'))).json()).toBe('first')
    expect(await once.chunk({ scope, name: 'import' }, () => 2)).toMatchObject({ number: 2 })
    await once.stop()
  })

  test('a result that is stored under such a scope reaches no further caller', async () => {
    const { old, once } = await deployment()
    const scope = () => 'user:undefined'
    const route = (code: Code, on: LiveOnce<unknown>) =>
      code.idempotency(on, { scope, operation: 'POST /orders', writes: 'none' }, (_request, { operationRef }) =>
        Response.json({ operationRef, shipTo: 'home of Ann' }),
      )
    const { operationRef } = (await (await route(released, old)(post('/orders', 'tap-7'))).json()) as {
      operationRef: string
    }
    const operation = { scope: scope(), key: 'order:7', payload: null }
    await old.transaction(operation, () => 'home of Ann')

    expect((await route(today, once)(post('/orders', 'tap-7'))).status).toBe(500)
    expect(
      (await operationStatus(once, { scope })(new Request(`http://127.0.0.1/operations/${operationRef}`))).status,
    ).toBe(404)
    await expect(once.transaction(operation, () => 'home of Bob')).rejects.toThrow('missing value')
  })
})
