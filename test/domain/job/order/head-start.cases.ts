/** The head start of a single job. The cases hold on every store with jobs. */
import { expect, test } from 'vitest'
import { passTime } from '../../../../tools/testing/index.ts'
import { ACT, DOWN } from '../cancel/cancel.cases.ts'
import { workOn } from '../family/family.cases.ts'
import { addBacklog, type Mail, mailerOf, type Op, type StoreShop } from './mailer.ts'

const HOUR = { headStartMs: { hours: 1 } }
const IN_TURNS = { scope: ({ tenant = 'acme' }: Mail) => tenant, limit: { perScope: 5 } }

export function headStartCases(open: () => StoreShop): void {
  test.for<[string, object]>([
    ['no limit', {}],
    ['a limit', { limit: { concurrency: 1 } }],
    ['a shared limit', { limit: { name: 'post', concurrency: 1 } }],
    ['perScope', IN_TURNS],
  ])('under %s, a job overtakes those that became due up to its head start earlier', async ([, options]) => {
    const shop = open()
    const mails = mailerOf(shop, options)
    await mails.add({ id: 'ancient' })
    await passTime(shop.once, { hours: 2 })
    await addBacklog(mails)
    await mails.add({ id: 'urgent' }, HOUR)
    await shop.once.transaction(shop.job, () => mails.add({ id: 'first' }, { headStartMs: { days: 1 } }))
    await mails.add({ id: 'delayed' }, { headStartMs: { days: 2 }, delayMs: { minutes: 10 } })
    await workOn(shop, mails)
    expect(shop.done).toEqual(['first', 'ancient', 'urgent', ...Array(20).fill('old')])
  })

  test.for([false, true])('each job of startMany may have its own (in a transaction: %s)', async (isJoined) => {
    const shop = open()
    const mails = mailerOf(shop)
    await addBacklog(mails)
    const start = () =>
      mails.startMany([mails.job({ id: 'b' }), { ...mails.job({ id: 'a' }), headStartMs: 7_200_000 }], HOUR)
    await (isJoined ? shop.once.transaction(shop.job, start) : start())
    await workOn(shop, mails)
    expect(shop.done.slice(0, 3)).toEqual(['a', 'b', 'old'])
  })

  test('it overtakes the jobs of other kinds, but not those of other scopes', async () => {
    const shop = open()
    const [mails, bills] = [mailerOf(shop, IN_TURNS), mailerOf(shop, {}, 'bill')]
    await addBacklog(bills)
    for (const id of ['1', '2', '3']) await mails.add({ id, text: 'acme' }, HOUR)
    await mails.add({ id: 'bolt', tenant: 'bolt' }, { headStartMs: { minutes: 1 } })
    await workOn(shop, mails, bills)
    expect([shop.done.slice(0, 2).sort(), shop.done.slice(2, 5)]).toEqual([
      ['acme', 'bolt'],
      ['acme', 'acme', 'old'],
    ])
  })

  test.for([{}, IN_TURNS])('it lasts through a retry, a wait and a redrive', async (options) => {
    const shop = open()
    let failures = 2
    const handler = async (op: Op, { id, text }: Mail) => {
      shop.apply(text ?? id)
      if (id !== 'urgent') return
      if (failures-- > 0) throw DOWN
      await op.waitFor('go', { timeoutMs: { days: 1 } })
    }
    const mails = mailerOf(shop, { ...options, handler, failuresMax: 2, backoff: { minMs: 60_000, maxMs: 60_000 } })
    const job = mails.job({ id: 'urgent' })
    await mails.start(job, HOUR)
    await workOn(shop, mails)
    const makeDue = [
      () => passTime(shop.once, { minutes: 2 }),
      () => shop.once.admin.redrive({ scope: job.scope, key: job.key }, ACT),
      () => mails.signal(job, 'go', 1),
    ]
    for (const [round, act] of makeDue.entries()) {
      await mails.startMany(Array.from({ length: 12 }, (_, n) => mails.job({ id: `${round}-${n}` })))
      await act()
      shop.done.length = 0
      await workOn(shop, mails)
      expect(shop.done.indexOf('urgent')).toBe(0)
    }
  })

  test.for(['replace', 'keepTime', 'latest'] as const)(
    '%s brings its own head start, and refuse does not',
    async (whenExists) => {
      const shop = open()
      const mails = mailerOf(shop)
      await addBacklog(mails)
      await passTime(shop.once, { minutes: 1 })
      for (const id of ['raised', 'repeated']) await mails.add({ id })
      await mails.add({ id: 'lowered' }, HOUR)
      await mails.add({ id: 'raised' }, { whenExists, ...HOUR })
      await mails.add({ id: 'lowered' }, { whenExists })
      expect(await mails.add({ id: 'repeated' }, HOUR)).toBe('exists')
      await workOn(shop, mails)
      expect(shop.done.slice(0, 21)).toEqual(['raised', ...Array(20).fill('old')])
    },
  )

  test('it fills a batch first', async () => {
    const shop = open()
    const handleBatch = ({ jobs }: { jobs: readonly { payload: Mail }[] }) =>
      jobs.map(({ payload }) => shop.apply(payload.text ?? 'urgent'))
    const mails = mailerOf(shop, { handler: undefined, handleBatch, batchMax: 4 })
    await addBacklog(mails)
    for (const id of ['a', 'b', 'c']) await mails.add({ id }, HOUR)
    await workOn(shop, mails)
    expect(shop.done.slice(0, 4).sort()).toEqual(['old', 'urgent', 'urgent', 'urgent'])
  })

  test('a job with a call in doubt still goes first', async () => {
    const shop = open()
    let calls = 0
    const call = () => (calls++ === 0 ? Promise.reject(DOWN) : shop.apply('charge'))
    const order = shop.define(shop.order(undefined, { call }), { backoff: { minMs: 60_000, maxMs: 60_000 } })
    await order.start(shop.job)
    await workOn(shop, order)
    await passTime(shop.once, { minutes: 10 })
    const mails = mailerOf(shop)
    await mails.add({ id: 'urgent' }, HOUR)
    await shop.store.jobs.moveDoubtAhead({ kind: order.name, version: 1, afterMs: 0, overdueMs: 1_000, limit: 10 })
    await workOn(shop, mails, order)
    expect(shop.done).toEqual(['charge', 'ship', 'urgent'])
  })
}
