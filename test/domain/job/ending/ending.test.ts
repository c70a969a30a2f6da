import { describe, expect, test } from 'vitest'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { rejected } from '../../../../src/index.ts'
import { withOverrides } from '../../../../src/shared/with-overrides.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { ACT, down, Shop } from '../cancel/cancel.cases.ts'
import { changedCases } from './changed.cases.ts'
import { call, cancelAfter, inOrder, leftCases, listed, MONEY } from './left.cases.ts'
import { moneyCases } from './money.cases.ts'

const inMemory = () => memory() as Store<unknown>

describe('memory', () => {
  leftCases(() => new Shop(inMemory()))
  moneyCases(() => new Shop(inMemory()))
  changedCases(() => new Shop(inMemory()))
})

test('a warning names the left step', async () => {
  const shop = new Shop(inMemory())
  await cancelAfter(shop, call('charge'))
  expect(shop.warnings).toContainEqual(
    expect.objectContaining({ message: expect.stringContaining('leaves step "charge"') }),
  )
})

test.each([false, true])('the list has the key and the facts, unless they are encrypted: %s', async (isEncrypted) => {
  const shop = new Shop(inMemory(), isEncrypted)
  await cancelAfter(shop, call('charge', MONEY))
  const [{ key, facts } = {}] = await shop.once.admin.unaccounted()
  expect({ key, facts }).toEqual(isEncrypted ? { key: null } : { key: shop.name.key, ...MONEY })
})

describe('a call that release 0.6.0 has stored with an amount and no direction', () => {
  const UNDECLARED: object = { facts: { amount: 4200, currency: 'EUR' } }

  /** Runs the handler to its failure on a store that drops each direction. */
  async function leftBy(handler: ReturnType<typeof inOrder>) {
    const store = inMemory()
    const writeStep: typeof store.jobs.writeStep = (lease, step) =>
      store.jobs.writeStep(lease, JSON.parse(JSON.stringify(step).replace(',\\"direction\\":\\"in\\"', '')))
    const shop = new Shop(withOverrides(store, { jobs: withOverrides(store.jobs, { writeStep }) }))
    await expect(shop.define(handler).run(shop.job)).rejects.toThrow()
    expect((await shop.steps())[0]?.effect?.facts).toBe('{"amount":4200,"currency":"EUR"}')
    await shop.once.admin.redrive(shop.name, ACT)
    return shop
  }
  const inDoubt = call('charge', { ...MONEY, call: () => new Response(null, { status: 503 }) })

  test('is finished by code that still declares none', async () => {
    const shop = await leftBy(inDoubt)
    expect(await shop.define(call('charge', UNDECLARED)).run(shop.job)).toMatchObject({ value: 'charge' })
  })

  test('goes forward after a deploy that changes its request and adds the direction', async () => {
    const shop = await leftBy(inOrder(call('charge', MONEY), down))
    const deployed = shop.define(call('charge', { ...MONEY, request: 'new', call: down }))
    expect(await deployed.run(shop.job)).toMatchObject({ value: 'charge' })
  })

  test("is listed by its handler's own rejection", async () => {
    const shop = await leftBy(inOrder(call('charge', MONEY), down))
    await shop.define(inOrder(call('charge', UNDECLARED), () => rejected('NO'))).run(shop.job)
    expect(await listed(shop)).toEqual(['charge rejected'])
  })
})
