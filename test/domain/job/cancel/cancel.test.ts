import { describe, expect, test } from 'vitest'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { callCases } from './calls.cases.ts'
import { ACT, cancelCases, down, Shop } from './cancel.cases.ts'

const inMemory = () => memory() as Store<unknown>

describe('memory', () => {
  cancelCases(() => new Shop(inMemory()))
  callCases(() => new Shop(inMemory()))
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
