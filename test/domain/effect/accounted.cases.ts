/** A person accounts for extra charges under one provider key. The cases hold on every store. */

import { expect, test } from 'vitest'
import { found } from '../../../src/index.ts'
import { readsKey } from '../../support/reads-key.ts'
import { ACT, CANCELLED, down, type Shop } from '../job/cancel/cancel.cases.ts'
import { answer, type Call, deny, keyOf, listed, prove, SOON, stateOf, WAITS } from './failure-setup.ts'

/** The cases of a store share its list. */
const chargesWith = (key: { providerKey: string }) => ({
  effect: 'charge',
  only: (call: typeof key) => call.providerKey === key.providerKey,
})

export function accountedCases(open: () => Shop): void {
  async function afterThreeAttempts() {
    const shop = open()
    const call: Call = (_, { attempt }) => (attempt < 3 ? answer(503) : 'stored')
    const kind = shop.define(shop.order(undefined, { call, delivery: 'at-most-once', settleAfterMs: 0 }), SOON)
    for (let n = 0; n < 2; n++) {
      await expect(kind.run(shop.job, WAITS)).rejects.toBeDefined()
      await deny(shop)
    }
    await kind.run(shop.job, WAITS)
    const key = await keyOf(shop)
    /** Delivers the webhooks of these charges, and accounts for what they have listed. */
    async function listedBy(...ids: string[]): Promise<boolean[]> {
      for (const id of ids) await shop.once.admin.resolve(key, found(id), ACT)
      const calls = await listed(shop)
      await shop.once.admin.accountFor(key, { ...ACT, ifVersion: (await stateOf(shop))?.version })
      return calls
    }
    return { shop, key, listedBy }
  }

  test('I11: is listed again by a further charge, but not by a repeated webhook', async () => {
    const { listedBy } = await afterThreeAttempts()
    expect(await listedBy('first')).toEqual([true])
    expect(await listedBy('first', 'stored')).toEqual([])
    expect(await listedBy('second')).toEqual([true])
    expect(await listedBy('first', 'second', 'stored')).toEqual([])
  })

  test('I11: has one event for each charge that came while it was listed', async () => {
    const { shop, listedBy } = await afterThreeAttempts()
    expect(await listedBy('first', 'second', 'first')).toEqual([true])
    const events = await shop.once.admin.history(shop.name)
    expect(events.filter(({ event }) => event === 'unaccounted')).toHaveLength(2)
    expect(await listedBy('first', 'second')).toEqual([])
  })

  test('I11: stays listed if a further charge has come since the version that the person saw', async () => {
    const { shop, key } = await afterThreeAttempts()
    await shop.once.admin.resolve(key, found('first'), ACT)
    const ifVersion = (await stateOf(shop))?.version
    await shop.once.admin.resolve(key, found('second'), ACT)
    expect(await shop.once.admin.accountFor(key, { ...ACT, ifVersion })).toBe('changed')
    expect(await listed(shop)).toEqual([true])
  })

  test('I11: needs no version for one extra charge, however often it was reported', async () => {
    const { shop, key } = await afterThreeAttempts()
    for (const id of ['first', 'stored', 'first']) await shop.once.admin.resolve(key, found(id), ACT)
    expect(await shop.once.admin.accountFor(key, ACT)).toBe('accounted')
  })

  test('I11: is closed only with a version after two extra charges, and the refusal names that version', async () => {
    const { shop, key } = await afterThreeAttempts()
    const { admin } = shop.once
    for (const id of ['first', 'second']) await admin.resolve(key, found(id), ACT)
    const ifVersion = (await stateOf(shop))?.version
    for (const reference of [key, shop.name])
      await expect(admin.accountFor(reference, ACT)).rejects.toThrow(`pass ${ifVersion} as ifVersion`)
    const report = await admin.accountForAll(chargesWith(key), ACT)
    expect(report).toMatchObject({ done: 0, refused: { needsVersion: 1 } })
    expect(await listed(shop)).toEqual([true])
    expect(await admin.accountFor(key, { ...ACT, ifVersion })).toBe('accounted')
  })

  test('I11: is closed only with a version if an extra charge has joined one that a cancel left', async () => {
    const shop = open()
    const { admin } = shop.once
    const call: Call = (_, { attempt }) => (attempt < 2 ? answer(503) : 'stored')
    const kind = shop.define(async (op) => {
      await op.effect('charge', { request: null, call, delivery: 'at-most-once', settleAfterMs: 0 })
      return down()
    }, SOON)
    await expect(kind.run(shop.job, WAITS)).rejects.toBeDefined()
    const key = await keyOf(shop)
    await deny(shop)
    await expect(kind.run(shop.job, WAITS)).rejects.toBeDefined()
    await kind.cancel(shop.name)
    expect(await kind.run(shop.job, WAITS)).toMatchObject(CANCELLED)
    await admin.resolve(key, found('first'), ACT)
    await expect(admin.accountFor(key, ACT)).rejects.toThrow('several results')
    expect(await admin.accountForAll(chargesWith(key), ACT)).toMatchObject({ done: 0 })
    expect(await listed(shop)).toEqual([true, true])
    expect(await admin.accountFor(key, { ...ACT, ifVersion: (await stateOf(shop))?.version })).toBe('accounted')
    expect(await listed(shop)).toEqual([])
  })

  test('I11: is listed again by a charge that is reported during the repeat', async () => {
    const shop = open()
    const closed: string[] = []
    const call: Call = async (_, { attempt }) => {
      if (attempt === 1) return answer(503)
      closed.push(await shop.once.admin.accountFor(await keyOf(shop), ACT))
      return await prove(shop).then(() => 'stored')
    }
    const kind = shop.define(shop.order(undefined, { call, delivery: 'at-most-once', settleAfterMs: 3_600_000 }))
    await expect(kind.run(shop.job)).rejects.toBeDefined()
    await deny(shop)
    await kind.run(shop.job)
    expect([closed, await listed(shop)]).toEqual([['accounted'], [false]])
  })

  test.for([
    ['at-most-once', 'a result'],
    ['at-most-once', 'a decline'],
    ['keyed', 'a result'],
  ] as const)('I11: counts a charge that is reported during a repeated %s call with %s', async ([delivery, end]) => {
    const shop = open()
    const call: Call = (_, { attempt }) =>
      attempt === 1 ? answer(503) : prove(shop).then(() => (end === 'a result' ? 'stored' : answer(402)))
    const kind = shop.define(shop.order(undefined, { call: readsKey(call), delivery, settleAfterMs: 0 }), SOON)
    await expect(kind.run(shop.job)).rejects.toBeDefined()
    const key = await keyOf(shop)
    if (delivery !== 'keyed') await deny(shop)
    await kind.run(shop.job, WAITS)
    expect(await listed(shop)).toHaveLength(1)
    await shop.once.admin.resolve(key, found('further'), ACT)
    await expect(shop.once.admin.accountFor(key, ACT)).rejects.toThrow('several results')
  })

  test('is not named by a bare text', async () => {
    await expect(open().once.admin.accountFor('key' as never, ACT)).rejects.toThrow('takes { providerKey }')
  })

  test('I11, T7: forgets the ids in an erasure, and each of them then lists it once as possible', async () => {
    const { shop, listedBy } = await afterThreeAttempts()
    expect(await listedBy('first')).toEqual([true])
    expect(await shop.once.admin.erase(shop.name, ACT)).toMatchObject({ operations: 1 })
    for (const id of ['stored', 'first', 'second']) {
      expect([await listedBy(id), await listedBy(id)]).toEqual([[false], []])
    }
  })
}
