/** The claims of `once.admin.jobs`, and of the scope in filters, for any store. */
import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { createOnce, found, type JobsFilter, type ListedJob } from '../../../src/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { eventually } from '../../support/eventually.ts'
import { ANN, unknownOrder } from '../orders.ts'

const HOUR_MS = 3_600_000

async function openShop(harness: StoreHarness, isEncrypted = false) {
  const opened = await harness.open()
  const encryption = isEncrypted ? { current: 'a', keys: { a: randomBytes(32) } } : undefined
  const once = createOnce({ store: opened.store, quiet: true, purge: false, encryption })
  const { promise: held, resolve: release } = Promise.withResolvers<void>()
  onTestFinished(async () => {
    release()
    await once.close()
    await opened.close()
  })
  const pay = once.define('pay', {
    backoff: { minMs: HOUR_MS, maxMs: HOUR_MS },
    async handler(op, fate: string): Promise<unknown> {
      if (fate === 'running') await held
      if (fate === 'retrying') throw new Error('a bug')
      const status = { unknown: 500, rejected: 400 }[fate]
      return await op.effect('charge', {
        request: null,
        delivery: 'at-most-once',
        facts: { reference: `order-${fate}` },
        call: () => (status === undefined ? { id: 'ch_1' } : new Response(null, { status })),
      })
    },
  })
  const broken = once.define('broken', {
    failuresMax: 1,
    handler: (_op, _payload: null) => Promise.reject(new Error('a bug')),
  })
  const mail = once.define('mail', { handler: (_op, _payload: null) => null })
  async function all(filter: JobsFilter): Promise<ListedJob[]> {
    const { jobs, after } = await once.admin.jobs(filter)
    return [...jobs, ...(after === undefined ? [] : await all({ ...filter, after }))]
  }
  const until = (state: ListedJob['state'], count = 1) =>
    eventually(`${count} are ${state}`, async () => (await all({ state })).length === count)
  const work = () => once.worker({ kinds: [pay, broken], pollMs: 10 }).start()
  const keys = async (filter: JobsFilter) => (await all(filter)).map(({ key }) => key ?? '')
  return { opened, once, pay, broken, mail, all, keys, until, work }
}

export function jobsCases(harness: StoreHarness): void {
  test('each job is listed under its state, and no other operation is', async () => {
    const { once, pay, broken, mail, all, keys, until, work } = await openShop(harness)
    await unknownOrder(once)
    await once.transaction({ scope: 'acme', key: 'no-job', payload: null }, () => 1)
    const fates = ['retrying', 'unknown', 'succeeded', 'rejected', 'running'] as const
    for (const key of fates) await pay.start({ scope: 'acme', key, payload: key })
    await pay.start({ scope: 'acme', key: 'delayed', payload: '' }, { delayMs: 9 * HOUR_MS })
    await broken.start({ scope: 'acme', key: 'parked', payload: null })
    await mail.start({ scope: 'acme', key: 'due', payload: null })
    await work()
    for (const state of ['parked', ...fates] as const) await until(state)
    for (const state of ['due', 'running', 'retrying', 'delayed', 'unknown', 'parked'] as const)
      expect(await all({ state })).toMatchObject([{ state, key: state, scope: '["acme"]' }])
    expect(await all({ state: 'succeeded' })).toMatchObject([
      { kind: 'pay', key: null, reference: 'order-succeeded', dueAtMs: null },
    ])
    expect((await keys({ kind: 'pay' })).sort()).toEqual(['delayed', 'retrying', 'running'])
    expect((await once.admin.jobs()).kinds).toEqual(['mail', 'pay'])

    const { id = '' } = (await all({ state: 'parked' }))[0] ?? {}
    await once.admin.resolve({ id, wholeOperation: true }, found(1), ANN)
    expect(await all({ state: 'parked' })).toEqual([])
    expect(await all({ state: 'succeeded', kind: 'broken' })).toMatchObject([{ id }])
  })

  test('pages have each job once, by due time across kinds, also if jobs share that time', async () => {
    const { pay, mail, keys, all, work, until } = await openShop(harness)
    const many = Array.from({ length: 7 }, (_, at) => ({ scope: 'acme', key: `k${at}` }))
    await mail.startMany(many.map((job) => ({ ...job, payload: null, delayMs: 2 * HOUR_MS })))
    await pay.start({ scope: 'acme', key: 'last', payload: '' }, { delayMs: 3 * HOUR_MS })
    await pay.start({ scope: 'acme', key: 'a "first\\ one', payload: 'x'.repeat(9_000) }, { delayMs: HOUR_MS })
    const listed = await keys({ state: 'delayed', limit: 2 })
    expect([listed.shift(), listed.pop()]).toEqual(['a "first\\ one', 'last'])
    expect(listed.sort()).toEqual(many.map(({ key }) => key))

    await pay.startMany(many.map((job) => ({ ...job, scope: 'globex', payload: '' })))
    await work()
    await until('succeeded', 7)
    expect(await all({ state: 'succeeded', limit: 2 })).toEqual(await all({ state: 'succeeded' }))
  })

  test('a redrive runs a delayed job now; erasure removes its reference, and expiry the job', async () => {
    const { opened, once, pay, all, until, work } = await openShop(harness)
    await pay.start({ scope: 'acme', key: 'later', payload: '7' }, { delayMs: 5 * HOUR_MS })
    const { id, dueAtMs, createdAtMs } = (await all({}))[0] ?? expect.unreachable()
    expect(Math.round((Number(dueAtMs) - createdAtMs) / HOUR_MS)).toBe(5)
    await once.admin.redrive({ id }, ANN)
    await work()
    await until('succeeded')
    await once.admin.erase({ scope: 'acme' }, ANN)
    expect(await all({ state: 'succeeded' })).toMatchObject([{ id, key: null, reference: null }])
    await opened.advance(9_000 * HOUR_MS)
    expect(await all({ state: 'succeeded' })).toEqual([])
  })

  test('an encrypted job shows its reference, and not its key', async () => {
    const { pay, all, until, work } = await openShop(harness, true)
    await pay.start({ scope: 'acme', key: 'secret', payload: 'unknown' })
    await work()
    await until('unknown')
    expect(await all({ state: 'unknown' })).toMatchObject([{ key: null, reference: 'order-unknown' }])
  })

  test('a scope selects whole first parts, in lists and in acts on many', async () => {
    const { once, pay, keys, until, work } = await openShop(harness)
    for (const scope of [['acme'], ['acme', 'eu'], ['acme-2'], ['eu', 'acme']])
      await pay.start({ scope, key: scope.join(), payload: 'rejected' })
    expect((await keys({ scope: 'acme' })).sort()).toEqual(['acme', 'acme,eu'])
    expect((await once.admin.matching({ of: 'operations', waiting: true, scope: ['acme', 'eu'] })).items).toHaveLength(
      1,
    )
    await work()
    await until('rejected', 4)
    expect(await once.admin.accountForAll({ refused: 'pay', scope: 'acme' }, ANN)).toMatchObject({ done: 2 })
    const filter = { of: 'operations', cause: 'refused', kind: 'pay', scope: 'eu' } as const
    expect(await once.admin.bulk('redrive', filter, ANN)).toMatchObject({ total: 1, done: 1 })
  })
}

export function boundCases(harness: StoreHarness): void {
  test('more delayed jobs than one page reads hide no due job, and the next page skips none', async () => {
    const { once, mail, pay, keys } = await openShop(harness)
    const job = (scope: string, key: string, days: number) => ({
      scope,
      key,
      payload: null,
      delayMs: days * 86_400_000,
    })
    for (let batch = 0; batch < 11; batch += 1)
      await mail.startMany(Array.from({ length: 1_000 }, (_, at) => job('globex', `${batch}-${at}`, 1)))
    await mail.startMany([job('acme', 'now', 0), job('acme', 'later', 2)])
    await pay.start({ scope: 'acme', key: 'last', payload: '' }, { delayMs: 3 * 86_400_000 })
    expect(await once.admin.jobs({ state: 'due' })).toEqual({
      jobs: [expect.objectContaining({ key: 'now' })],
      kinds: ['mail', 'pay'],
    })
    expect(await keys({ scope: 'acme' })).toEqual(['now', 'later', 'last'])
  })
}
