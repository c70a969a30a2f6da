/** Large families on PostgreSQL. `FAMILY_CHILDREN=100000` tries the largest one. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { PORTION } from '../../../../src/domain/job/step/started-children.ts'
import { createOnce, type LiveOp } from '../../../../src/index.ts'
import { migratedDatabase } from '../../../support/database.ts'
import { eventually } from '../../../support/eventually.ts'
import { workAll } from '../../payment/refund-shop.ts'
import { ACT, CANCELLED, Gate, Shop } from '../cancel/cancel.cases.ts'
import { listed } from '../ending/left.cases.ts'
import { DAY_MS } from '../wait/wait.cases.ts'
import { numbers, partOf, workOn } from './family.cases.ts'

const CHILDREN = Number(process.env['FAMILY_CHILDREN'] ?? 20_000)
const PARENTS = 200
const SLOTS = 10
/** A worker prefetches at most 200 jobs, and its next claim may be on its way. */
const CLAIMED_MAX = 2 * 200 + SLOTS
const LONG_MS = 1_000_000

async function open() {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url, max: 10 })
  const shop = new Shop(postgres(pool) as Store<unknown>)
  const operator = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(async () => {
    await Promise.all([shop.once.close(), operator.close()])
    await pool.end()
    await database.drop()
  })
  const cancel = () => operator.admin.cancel(shop.name, ACT)
  const counts = async () => (await operator.admin.show(shop.name))?.children?.counts
  return { shop, cancel, counts }
}

function parentOf(shop: Shop, part: ReturnType<typeof partOf>, count: number) {
  return shop.define(async (op) => {
    const parts = await op.startChildren('parts', part, numbers(count), { mayStay: true })
    await op.waitUntil('done', async () => (await part.outcomes(parts))?.length, { timeoutMs: DAY_MS })
  })
}

test('after a cancel only children begin that were claimed, and the parent ends', async () => {
  const { shop, cancel, counts } = await open()
  const part = partOf(shop)
  const parent = parentOf(shop, part, CHILDREN)
  await parent.start(shop.job)
  await shop.once.worker({ kinds: [parent] }).start()
  const last = `parts:${Math.ceil(CHILDREN / PORTION)}`
  await eventually('all are started', async () => (await shop.steps()).some(({ name }) => name === last), LONG_MS)
  await shop.once.worker({ kinds: [part], concurrency: SLOTS }).start()
  await eventually('children run', () => shop.done.length > 100)
  expect(await cancel()).toBe('cancelling')
  const begun = shop.done.length
  await eventually('the parent has ended', async () => (await parent.outcomes([shop.name])) !== undefined, LONG_MS)
  expect(shop.done.length).toBeLessThanOrEqual(begun + CLAIMED_MAX)
  expect(await parent.outcomes([shop.name])).toEqual([CANCELLED])
  const { succeeded = 0, cancelled = 0 } = (await counts()) ?? {}
  expect(succeeded + cancelled).toBe(CHILDREN)
})

test('a parent that is cancelled in the middle of a portion leaves no child of any portion to run', async () => {
  const { shop, cancel, counts } = await open()
  const gate = new Gate()
  const validate = async (value: unknown) => {
    if (value === String(PORTION + 10)) await gate.pass()
    return { value }
  }
  const part = partOf(shop, 'part', undefined, { schema: { '~standard': { version: 1, vendor: 'test', validate } } })
  const parent = parentOf(shop, part, 3 * PORTION)
  await parent.start(shop.job)
  const starting = workOn(shop, parent)
  await gate.reached
  expect(await cancel()).toBe('cancelling')
  gate.open()
  await starting
  await workAll(shop)
  expect([shop.done, await counts(), await listed(shop)]).toEqual([[], { cancelled: PORTION }, []])
  expect(await parent.outcomes([shop.name])).toEqual([CANCELLED])
})

test('a crowd of parents that poll starves neither new jobs nor their own children', async () => {
  const { shop } = await open()
  const [part, other] = [partOf(shop), partOf(shop, 'other')]
  let isOver = false
  let polls = 0
  const parent = partOf(shop, 'parent', async (op: LiveOp<unknown>, name) => {
    const parts = await op.startChildren('parts', part, [`${name}a`, `${name}b`], { mayStay: true })
    const look = async () => ++polls > 0 && (await part.outcomes(parts)) !== undefined && isOver
    await op.waitUntil('done', look, { timeoutMs: DAY_MS, everyMs: 250 })
  })
  await parent.startMany(numbers(PARENTS).map((name) => parent.job(name)))
  await shop.once.worker({ kinds: [parent, part, other], concurrency: 2 }).start()
  await eventually('the children have run', () => shop.done.length === 2 * PARENTS && polls > 2 * PARENTS, LONG_MS)
  await other.add('new')
  const before = polls
  await eventually('the new job has run', () => shop.done.includes('new'))
  expect(polls - before).toBeLessThan(2 * PARENTS)
  isOver = true
  await eventually('the parents have ended', async () => (await parent.outcomes(numbers(PARENTS))) !== undefined)
})

test('another tenant keeps its turn beside the children of a large parent', async () => {
  const { shop } = await open()
  const scope = (payload: string) => (payload === 'new' ? 'small' : 'large')
  const part = partOf(shop, 'part', undefined, { scope, limit: { perScope: 2 } })
  const parent = parentOf(shop, part, CHILDREN / 10)
  await parent.start(shop.job)
  await shop.once.worker({ kinds: [parent, part], concurrency: 2 }).start()
  await eventually('children run', () => shop.done.length > 10, LONG_MS)
  await part.add('new')
  const before = shop.done.length
  await eventually('its job has run', () => shop.done.includes('new'))
  expect(shop.done.indexOf('new') - before).toBeLessThan(10)
})
