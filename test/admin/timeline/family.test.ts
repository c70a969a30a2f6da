/** The timeline, `show` and the console's story tell a family. */
import { expect, type TestContext, test } from 'vitest'
import { identify } from '../../../src/domain/operation/identity.ts'
import { rejected } from '../../../src/index.ts'
import { story } from '../../../tools/console/acts/story.ts'
import { ACT, DOWN, Shop } from '../../domain/job/cancel/cancel.cases.ts'
import { call, idOf } from '../../domain/job/ending/left.cases.ts'
import { numbers, partOf, UNTIL } from '../../domain/job/family/family.cases.ts'
import { orderOf, refundOf, workAll } from '../../domain/payment/refund-shop.ts'
import { onPostgres } from '../../support/scenes/list.ts'

const idOfJob = ({ scope, key }: { scope: unknown; key: string }) => identify(scope as string, key).id

async function scene(context: TestContext) {
  const { store, cli } = await onPostgres(context)
  const shop = new Shop(store)
  const starts = async (id: string) => {
    const { entries } = await shop.once.admin.timeline({ id })
    const texts = entries.filter(({ part, event }) => part === 'job' && event === 'started').map(({ text }) => text)
    return texts.map((text) => text.replaceAll(`-${shop.name.key}`, '').replace(/, with the id \S+/, '.'))
  }
  return { shop, cli, starts, admin: shop.once.admin }
}

test('a finished parent leads to its parked children, also from a child and from its own parent', async (context) => {
  const { shop, cli, admin } = await scene(context)
  const part = partOf(shop, 'part', (_op, at) => (at === '0' ? at : Promise.reject(DOWN)), { failuresMax: 1 })
  const middle = partOf(shop, 'middle', async (op) => void (await op.startChildren('parts', part, numbers(13))))
  await shop.define(async (op) => void (await op.startChildren('middles', middle, ['m']))).start(shop.job)
  await workAll(shop)
  const [top, id, child] = [idOf(shop), idOfJob(middle.job('m')), idOfJob(part.job('0'))]
  const own = { id, summary: '1 succeeded, 12 parked', unlisted: 2, unread: 0 }
  expect((await story(admin, { id: top })).parents).toMatchObject([{ id: top, summary: '1 succeeded' }, own])
  expect((await story(admin, { id: child })).parents).toMatchObject([own, { id: top }])

  const { parents = [], next } = await admin.timeline({ id })
  const listed = parents[0]?.needPerson ?? []
  expect(listed).toHaveLength(10)
  for (const step of next) expect(step.text).toContain(`(${step.id}) is parked.`)
  const [, summary = ''] = (await cli('show', id)).out.split('\n\n')
  expect(summary).toMatch(/^Children: 1 succeeded, 12 parked\. 12 need a person\.\n.*Find 2 more/s)
  for (const one of listed) expect(summary).toContain(`is parked:\n  npx --no effectively-once show ${one.id}`)
  expect(JSON.parse((await cli('show', id, '--json')).out).timeline.parents).toEqual(parents)
})

test('a timeline counts the children whose own children it has not read', async (context) => {
  const { shop, admin } = await scene(context)
  const part = partOf(shop)
  const middle = partOf(shop, 'middle', async (op, at) => {
    if (at === '0') await op.startChildren('parts', part, ['a'])
  })
  await shop.define(async (op) => void (await op.startChildren('middles', middle, numbers(22)))).start(shop.job)
  await workAll(shop)
  expect((await admin.timeline({ id: idOf(shop) })).parents).toMatchObject([{ unread: 2 }, { unread: 0 }])
})

test.for(['unused', 'late'])(
  'the timeline of an order tells how its %s payment came to be refunded',
  async (how, context) => {
    const { shop, starts, admin } = await scene(context)
    const refund = refundOf(shop)
    const order = orderOf(shop, () => rejected('SOLD_OUT'), { whenUnused: { paid: refund } })
    await order.add(null)
    if (how === 'late') await workAll(shop)
    await order.deliver(shop.name, 'paid', 'pay_1')
    await workAll(shop)
    const told = await starts(idOf(shop))
    expect(told[1]).toMatch(
      how === 'late'
        ? /^The application delivered a payment that the job \S+ could not use\. That started the job refund\.$/
        : /^The job \S+ started the job refund\.$/,
    )
    expect(await starts(idOfJob(refund.job({ id: 'pay_1' })))).toEqual(told)
    expect(JSON.stringify(await admin.timeline({ id: idOf(shop) }))).not.toContain('timed out')
  },
)

test('the timeline of each job of a batch names that batch as a starter, and a memo names its job', async (context) => {
  const { shop, starts } = await scene(context)
  const last = partOf(shop, 'last')
  const mail = partOf(shop, 'mail', (op) => op.memo('outside', () => last.add('z')))
  const row = shop.once.define('row', { key: (at: string) => at, handleBatch: async () => void (await mail.add('m')) })
  for (const at of numbers(3)) await row.add(at)
  await workAll(shop)
  for (const job of [...numbers(3).map((at) => row.job(at)), last.job('z')]) {
    expect((await starts(idOfJob(job))).slice(1)).toEqual([
      'The batch that included the job row started the job mail.',
      'The job mail started the job last.',
    ])
  }
})

test('the timeline of a parent has the new run of a redriven child, which the parent has not started', async (context) => {
  const { shop, starts, admin } = await scene(context)
  let isBroken = true
  const part = partOf(shop, 'part', call('charge', { call: () => (isBroken ? Response.json({}, { status: 400 }) : 1) }))
  const parent = shop.define(async (op) => {
    await op.startChildren('parts', part, ['a'])
    await op.sleep('nap', UNTIL.timeoutMs)
  })
  await parent.start(shop.job)
  await workAll(shop)
  const id = idOfJob(part.job('a'))
  const { next } = await admin.timeline({ id: idOf(shop) })
  expect(next.at(-1)?.text).toContain(`About the job ${part.name} (${id}): A provider has refused`)
  isBroken = false
  await admin.redrive({ id }, ACT)
  await workAll(shop)
  expect((await starts(idOf(shop))).slice(1)).toEqual([
    expect.stringContaining(`started the job part (${id})`),
    expect.stringMatching(/^A redrive started a new run of the job part \(/),
  ])
})
