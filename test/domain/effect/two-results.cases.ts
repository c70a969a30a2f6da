/** A call was repeated under one provider key, and two results arrive in different ways. The cases hold on every store. */

import { describe, expect, test } from 'vitest'
import { found, notApplied, stillUnknown } from '../../../src/index.ts'
import { readsKey } from '../../support/reads-key.ts'
import { ACT, Gate, type Shop } from '../job/cancel/cancel.cases.ts'
import { answer, type Call, deny, keyOf, listed, POLL, prove, SOON, WAITS } from './failure-setup.ts'

type Delivery = 'keyed' | 'at-most-once'

interface LateRepeat {
  /** Runs the rest of the job, which needs a proof first. */
  readonly finish: () => Promise<unknown>
  /** Lets the attempt respond, and waits until the store has the response. */
  readonly respond: () => Promise<void>
}

/** Leaves the second attempt running past its time limit. */
export async function lateRepeat(shop: Shop, delivery: Delivery, id: string): Promise<LateRepeat> {
  const gate = new Gate()
  const call: Call = (_, { attempt }) => (attempt === 1 ? answer(503) : gate.pass().then(() => id))
  const kind = shop.define(
    shop.order(undefined, { call: readsKey(call), delivery, settleAfterMs: 0, timeoutMs: 1 }),
    SOON,
  )
  await expect(kind.run(shop.job)).rejects.toBeDefined()
  await deny(shop)
  await expect(kind.run(shop.job, WAITS)).rejects.toBeDefined()
  return {
    finish: () => kind.run(shop.job, WAITS),
    respond: async () => {
      gate.open()
      await shop.once.stop()
    },
  }
}

export function twoResultsCases(open: () => Shop): void {
  describe.for(['keyed', 'at-most-once'] as const)('that is %s', (delivery) => {
    test.for([
      ['own', [true]],
      ['event', []],
    ] as const)('I11: the late response "%s" after the webhook "event" lists %j', async ([id, calls]) => {
      const shop = open()
      const { respond } = await lateRepeat(shop, delivery, id)
      expect(await prove(shop)).toBe('resolved')
      await respond()
      expect(await listed(shop)).toEqual(calls)
    })

    test('I11, T7: a late response is still listed after the proof was erased', async () => {
      const shop = open()
      const { finish, respond } = await lateRepeat(shop, delivery, 'own')
      await prove(shop)
      await finish()
      expect(await shop.once.admin.erase(shop.name, ACT)).toMatchObject({ operations: 1 })
      await respond()
      expect(await listed(shop)).toEqual([false])
    })

    test('I11: a late response and its own webhook count as one extra charge', async () => {
      const shop = open()
      const { respond } = await lateRepeat(shop, delivery, 'own')
      await prove(shop)
      await respond()
      expect(await shop.once.admin.accountFor(await keyOf(shop), ACT)).toBe('accounted')
      expect(await shop.once.admin.resolve(await keyOf(shop), found('own'), ACT)).toBe('decided')
    })
  })

  test.for([
    ['searched', 'webhook', [false]],
    ['event', 'webhook', []],
    ['searched', 'late response', [true]],
    ['event', 'late response', []],
  ] as const)('I11: reconcile finds "%s" while the %s "event" arrives, which lists %j', async ([id, source, calls]) => {
    const [shop, gate] = [open(), new Gate()]
    let attempts = 0
    const call: Call = () => (++attempts === 1 ? answer(503) : gate.pass().then(() => 'event'))
    const reconcile = async () => {
      if (source === 'webhook') await prove(shop)
      else gate.open()
      await expect.poll(shop.steps, POLL).toMatchObject([{ state: 'done' }])
      return found(id)
    }
    const charge = { call, delivery: 'reconciled', settleAfterMs: 0 } as const
    // The time limit of the call also holds for reconcile, so the search gets an attempt of its own.
    const calling = shop.order(undefined, {
      ...charge,
      timeoutMs: 1,
      reconcile: () => (attempts < 2 ? notApplied() : stillUnknown()),
    })
    const searching = shop.order(undefined, { ...charge, reconcile })
    const kind = shop.define((op) => (attempts < 2 ? calling : searching)(op), SOON)
    await expect.poll(() => kind.run(shop.job, WAITS), POLL).toMatchObject({ value: 'ship' })
    expect([attempts, await listed(shop)]).toEqual([2, calls])
  })
}
