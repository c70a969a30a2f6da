import { describe, expect, test } from 'vitest'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { callCases } from './calls.cases.ts'
import { ACT, cancelCases, down, Shop } from './cancel.cases.ts'
import { EARLY, earlyCases, refunding } from './early.cases.ts'

const inMemory = () => memory() as Store<unknown>

describe('memory', () => {
  cancelCases(() => new Shop(inMemory()))
  callCases(() => new Shop(inMemory()))
  earlyCases(() => new Shop(inMemory()))
})

test('a misspelt dryRun cancels nothing, and erase only names cancel', async () => {
  const shop = new Shop(inMemory())
  await shop.define(down).start(shop.job)
  const { admin } = shop.once
  await expect(admin.cancel(shop.name, { ...ACT, dryrun: true } as typeof ACT)).rejects.toThrow(TypeError)
  const { left } = await admin.erase(shop.name, ACT)
  expect(left).toMatchObject([{ next: expect.stringContaining(`\`cancel ${left[0]?.id}\``) }])
  expect(await admin.cancel(shop.name, ACT)).toBe('cancelled')
  expect(await admin.erase(shop.name, ACT)).toMatchObject({ complete: true })
})

test('a dry run says that a cancelled job may still make its call', async () => {
  const shop = new Shop(inMemory())
  await expect(shop.define(shop.order(undefined, { call: down })).run(shop.job)).rejects.toThrow()
  const notices: unknown[] = []
  const dry = { ...ACT, dryRun: true, onNotice: (notice: unknown) => notices.push(JSON.stringify(notice)) }
  await shop.once.admin.cancel(shop.name, dry)
  expect(notices).toEqual([expect.stringContaining('A keyed call in doubt is repeated')])
})

test("with whenCancelled: 'end', an early op.onRejected does not warn, and a waiting job still ends at once", async () => {
  const shop = new Shop(inMemory())
  const kind = shop.define(refunding(shop), { whenCancelled: 'end' })
  for (const key of ['order-1', 'order-2']) await kind.run({ ...shop.job, key })
  await kind.start(shop.job)
  expect([await kind.cancel(shop.name), shop.done, shop.warnings]).toEqual(['cancelled', ['work', 'work'], []])
})

test('without whenCancelled, an early op.onRejected fails before the work of its handler', async () => {
  const shop = new Shop(inMemory())
  await expect(shop.define(refunding(shop)).run(shop.job)).rejects.toThrow('its kind needs whenCancelled')
  expect(shop.done).toEqual([])
})

test('a second op.onRejected before the first step is refused, unless the job was started without the option', async () => {
  const shop = new Shop(inMemory())
  const handler = refunding(shop, (op) => op.onRejected('second', () => {}))
  const former = { ...shop.job, key: 'order-1' }
  await shop.define(handler).start(former)
  const kind = shop.define(handler, EARLY)
  await expect(kind.run(shop.job)).rejects.toThrow('only once before its first step')
  expect(await kind.run(former)).toMatchObject({ state: 'succeeded' })
})

test('a kind with handleBatch takes no whenCancelled', () => {
  const options = { ...EARLY, handleBatch() {} }
  expect(() => new Shop(inMemory()).once.define('batch', options as never)).toThrow('whenCancelled only without')
})
