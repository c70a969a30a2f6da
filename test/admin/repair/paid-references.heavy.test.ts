/** A redrive does not charge a reference that another operation has paid. */
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Store } from '../../../src/contracts/store/store.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { createOnce, type EncryptionKeys } from '../../../src/index.ts'
import { performers, runs } from '../../../tools/console/acts/index.ts'
import { workAll } from '../../domain/payment/refund-shop.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { keyOf } from '../../support/scenes/card.ts'
import { onPostgres } from '../../support/scenes/list.ts'
import { ANN } from '../orders.ts'
import { searchedStores } from '../search/stores.ts'

const REFUSED = { of: 'operations', cause: 'refused', kind: 'pay' } as const
const KINDS = [
  ['rejected', {}],
  ['parked', { whenRefused: 'park' }],
] as const
const KEYS = { current: 'a', keys: { a: keyOf(1) } }

/** The provider refuses each charge of `refuse`, and does not answer those of `lose`. The key of a job is its order, a slash and a number. */
function shopOn(store: Store<unknown>, options: object = {}, encryption?: EncryptionKeys) {
  const once = createOnce({ store, quiet: true, purge: false, encryption })
  onTestFinished(() => once.close())
  const charged: string[] = []
  let answer: 'charge' | 'refuse' | 'lose' = 'charge'
  const money = { amount: 1250, currency: 'EUR' }
  const kind = once.define('pay', {
    ...options,
    key: (key: string) => key,
    handler(op, key) {
      const [reference = ''] = key.split('/')
      function call() {
        if (answer === 'refuse') return new Response('{}', { status: 400 })
        const id = `ch_${charged.push(reference)}`
        if (answer === 'lose') throw new Error('connection reset')
        return { id }
      }
      return op.effect('charge', {
        request: null,
        delivery: 'at-most-once',
        facts: { ...money, reference, direction: 'in' },
        call,
      })
    },
  })
  const refunds = once.defineRefund('refund', {
    handler: (op, { id }) =>
      op.effect('refund', {
        request: id,
        delivery: 'at-most-once',
        facts: { ...money, direction: 'refund' },
        call: () => null,
      }),
  })
  const work = () => workAll({ once })
  const adding =
    (given: typeof answer) =>
    async (...keys: string[]) => {
      answer = given
      for (const key of keys) await kind.add(key)
      await work()
      answer = 'charge'
    }
  const [refuse, pay, lose] = [adding('refuse'), adding('charge'), adding('lose')]
  return { store, admin: once.admin, charged, refunds, work, refuse, pay, lose }
}

const idOf = (key: string) => identify('pay', key).id

describe.each(searchedStores(sharedMongo))('on %s', (_name, harness) => {
  async function open(options?: object, encryption?: EncryptionKeys) {
    const opened = await harness.open()
    onTestFinished(() => opened.close())
    return shopOn(opened.store, options, encryption)
  }

  test.for<[string, object, EncryptionKeys?]>([
    ['rejected', {}],
    ['parked and encrypted', { whenRefused: 'park' }, KEYS],
  ])('a refused job that is %s needs an override', async ([, options, keys]) => {
    const { admin, charged, refuse, pay, work } = await open(options, keys)
    await refuse('a/1', 'b/1')
    await pay('a/2')
    expect(await admin.redrive({ id: idOf('a/1') }, ANN)).toBe('needsOverride')
    const dryRun = await admin.bulk('redrive', REFUSED, { ...ANN, dryRun: true })
    expect(dryRun).toMatchObject({ total: 1, paid: 1, message: expect.stringContaining(idOf('a/1')) })
    await admin.bulk('redrive', REFUSED, ANN)
    await work()
    expect(charged).toEqual(['a', 'b'])

    await admin.bulk('redrive', REFUSED, { ...ANN, override: true })
    await work()
    expect(charged).toEqual(['a', 'b', 'a'])
    expect((await admin.audit({ subject: idOf('a/1') }))[0]?.text).toContain('override')
  })

  test.for(KINDS)('of two %s jobs for one reference, only one is redriven', async ([, options]) => {
    const { admin, charged, refuse, work } = await open(options)
    await refuse('a/1', 'a/2', 'b/1', 'b/2')
    expect(await admin.redrive({ id: idOf('a/1') }, ANN)).toBe('redriven')
    expect(await admin.redrive({ id: idOf('a/2') }, ANN)).toBe('needsOverride')
    expect(await admin.bulk('redrive', REFUSED, ANN)).toMatchObject({ done: 1, paid: 2 })
    await work()
    expect(charged.toSorted()).toEqual(['a', 'b'])
  })

  test("a refused call's own row in a statement counts as a payment", async () => {
    const { admin, refuse } = await open()
    await refuse('a/1')
    await admin.accountForRows(
      { id: idOf('a/1'), effect: 'charge', rows: 1, row: { id: 'ch_9', amount: '12.50' } },
      ANN,
    )
    expect(await admin.redrive({ id: idOf('a/1') }, ANN)).toBe('needsOverride')
  })

  test('a charge in doubt counts as a payment', async () => {
    const { admin, refuse, lose } = await open()
    await refuse('a/1')
    await lose('a/2')
    expect(await admin.redrive({ id: idOf('a/1') }, ANN)).toBe('needsOverride')
  })

  test.for(KINDS)('a process without the keys does not guess for a %s job', async ([, options]) => {
    const { store, refuse } = await open(options, KEYS)
    await refuse('a/1')
    const { admin } = shopOn(store)
    expect(await admin.redrive({ id: idOf('a/1') }, ANN)).toBe('needsOverride')
    const report = await admin.bulk('redrive', REFUSED, ANN)
    expect(report).toMatchObject({ done: 0, paid: 1, message: expect.stringContaining('--config') })
    expect(await admin.redrive({ id: idOf('a/1') }, { ...ANN, override: true })).toBe('redriven')
  })

  test('a reference whose payment was refunded needs none', async () => {
    const { admin, refunds, refuse, pay, work } = await open()
    await refuse('a/1')
    await pay('a/2')
    await refunds.add({ id: 'ch_1' })
    await work()
    expect(await admin.redrive({ id: idOf('a/1') }, ANN)).toBe('redriven')
  })
})

test('the command and the console object, and take the override', async (context) => {
  const { store, cli } = await onPostgres(context)
  const { admin, refuse, pay } = shopOn(store)
  await refuse('a/1', 'b/1')
  await pay('a/2', 'b/2')
  const by = ['--actor', 'ann', '--reason', 'ticket 7']
  expect(await cli('redrive', idOf('a/1'), ...by)).toEqual({ code: 1, out: expect.stringContaining('--override') })
  expect((await cli('redrive', '--refused', '--kind', 'pay', '--dry-run', ...by)).out).toContain('2 would charge')
  expect(await cli('redrive', idOf('a/1'), '--override', ...by)).toMatchObject({ code: 0 })

  const asking = { admin, person: { name: 'ann', role: 'operator' }, signal: new AbortController().signal } as const
  const preview = await performers().preview(asking, { act: { act: 'redrive', id: idOf('b/1') } })
  expect(preview).toMatchObject({ objections: [expect.stringContaining('has paid')], override: 'override' })
  const bulk = (override: boolean) =>
    runs.bulk(asking, { act: 'redrive', filter: REFUSED, reason: 'fixed', override }, () => {})
  expect([await bulk(false), await bulk(true)]).toMatchObject([{ done: 0, paid: 1 }, { done: 1 }])
})
