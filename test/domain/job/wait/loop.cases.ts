/** Dates, repeated names and `keepOpen`. The cases hold on every store. */
import { expect, test } from 'vitest'
import { EffectRefused, type LiveOp, rejected } from '../../../../src/index.ts'
import { passTime } from '../../../../tools/testing/pass-time.ts'
import { orderOf, refundOf, workAll } from '../../payment/refund-shop.ts'
import { ACT, type Shop } from '../cancel/cancel.cases.ts'
import { call, inOrder, listed, MONEY, MONEY_BACK } from '../ending/left.cases.ts'
import { DAY_MS, UNREAD } from './wait.cases.ts'

type Op = LiveOp<unknown>

export const rest = (op: Op): Promise<void> => op.sleep('rest', DAY_MS)
export const stateOf = async ({ once, name }: Shop): Promise<string | undefined> => {
  const shown = await once.admin.show(name)
  return shown?.state === 'parked' ? `parked ${shown.unfinished?.reason}` : shown?.state
}

/** The margin covers the time between two waits. */
export async function passDays({ once }: Shop, days: number): Promise<void> {
  const working = await once.work()
  await passTime(once, days * DAY_MS + 600_000)
  await working.stop()
}

const repeated = (times: number, step: (op: Op, round: number) => unknown) => async (op: Op) => {
  for (let round = 1; round <= times; round++) await step(op, round)
}
const keepOpen = (op: Op) => op.waitFor('paid', { timeoutMs: DAY_MS, keepOpen: true })
const close = (op: Op) => op.waitFor('paid', { timeoutMs: DAY_MS })

export function loopCases(open: () => Shop): void {
  async function started(handler: (op: Op, shop: Shop) => unknown, more: object = {}) {
    const shop = open()
    const kind = orderOf(shop, (op) => handler(op, shop), { failuresMax: 1, ...more })
    await kind.add(null)
    await workAll(shop)
    return { shop, kind }
  }

  test('each date of a loop passes on its own day, and a past one at once', async () => {
    const fromMs = Date.now()
    const { shop } = await started(async (op, { done }) => {
      for (const day of [-1, 10, 20]) {
        await op.sleepUntil('due', new Date(fromMs + day * DAY_MS))
        await op.transaction('bill', () => void done.push(`day ${day}`))
      }
    })
    await passDays(shop, 19)
    expect(shop.done).toEqual(['day -1', 'day 10'])
    await passDays(shop, 1)
    expect([shop.done.length, await stateOf(shop)]).toEqual([3, 'succeeded'])
  })

  test('a stored wait does not judge its argument again', async () => {
    const { shop } = await started((op) => op.sleep('trial', op.fence === 1n ? DAY_MS : Number.NaN))
    await passDays(shop, 1)
    expect(await stateOf(shop)).toBe('succeeded')
  })

  test('each round has its own provider key, and a cancel refunds every round once', async () => {
    const { shop, kind } = await started((op, { done }) =>
      repeated(4, async (_op, round) => {
        const made = (what: string) => ({
          call: (_: unknown, { idempotencyKey }: { idempotencyKey: string }) => done.push(`${what} ${idempotencyKey}`),
        })
        await call('charge', { ...MONEY, ...made(`charge ${round}`) })(op)
        op.onRejected('refund', () => call('refund', { ...MONEY_BACK, ...made(`refund ${round}`) })(op))
        await rest(op)
      })(op),
    )
    await passDays(shop, 2)
    await kind.cancel(shop.name.key)
    await workAll(shop)
    const parts = shop.done.map((line) => line.split(' '))
    expect(parts.map(([what, round]) => `${what?.[0]}${round}`).join(' ')).toBe('c1 c2 c3 r3 r2 r1')
    expect([new Set(parts.map(([, , key]) => key)).size, await listed(shop)]).toEqual([6, []])
  })

  test('a cancel undoes the rounds of a loop that catches every error', async () => {
    const { shop, kind } = await started((op, { done }) =>
      repeated(4, (_op, round) =>
        inOrder(rest, () => op.transaction('fee', () => {}, { undo: () => done.push(`undo ${round}`) }))(op).catch(
          () => {},
        ),
      )(op),
    )
    await passDays(shop, 2)
    await kind.cancel(shop.name.key)
    await workAll(shop)
    expect([shop.done, await stateOf(shop)]).toEqual([['undo 2', 'undo 1'], 'rejected'])
  })

  test('the undo of each round gets the result of that round', async () => {
    const shop = open()
    const undo = refundOf(shop)
    const round = async (op: Op, number: number) => {
      await op.effect('charge', {
        ...MONEY,
        request: null,
        delivery: 'keyed',
        call: () => ({ id: `P${number}` }),
        undo,
      })
      await op.transaction('book', () => number, { undo: (_context, booked) => shop.apply(`unbook ${booked}`) })
      await op.sleep('rest', 0)
    }
    await orderOf(
      shop,
      inOrder(repeated(2, round), () => rejected('NO')),
    ).add(null)
    await workAll(shop)
    expect([shop.done.toSorted(), await listed(shop)]).toEqual([['P1', 'P2', 'unbook 1', 'unbook 2'], []])
  })

  test.for<[string, (op: Op, charge: (more?: object) => unknown) => unknown]>([
    ['without a wait', (op, charge) => repeated(2, () => charge())(op)],
    [
      'with the same own key',
      (op, charge) =>
        repeated(
          2,
          inOrder(() => charge({ key: 'k' }), rest),
        )(op),
    ],
  ])('a second charge %s is refused', async ([, handler]) => {
    const { shop } = await started((op, { done }) =>
      handler(op, (more) => call('charge', { ...more, call: () => done.push('charge') })(op)),
    )
    await passDays(shop, 2)
    expect([shop.done, await stateOf(shop)]).toEqual([['charge'], 'parked TypeError'])
  })

  test('a refusal has the name of its step in each round, and a redrive sends only its round again', async () => {
    const { shop } = await started(
      (op, { done }) =>
        repeated(2, async (_op, round) => {
          const send = () => (done.push(`round ${round}`) === 2 ? Response.json({}, { status: 400 }) : round)
          await call('charge', { call: send })(op).catch((error: unknown) => {
            if (error instanceof EffectRefused) done.push(error.effect)
            throw error
          })
          await op.sleep('rest', 0)
        })(op),
      { whenRefused: 'park' },
    )
    await shop.once.admin.redrive(shop.name, ACT)
    await workAll(shop)
    expect([shop.done, await stateOf(shop)]).toEqual([['round 1', 'round 2', 'charge', 'round 2'], 'succeeded'])
  })

  test.for([
    [0, 'delivered', 'round 1'],
    [2, 'delivered', 'round 3'],
    [3, 'timedOut', undefined],
  ] as const)('a signal after %i days of reminders is answered %s', async ([days, answer, round]) => {
    const { shop, kind } = await started(async (op, { done }) => {
      for (const number of [1, 2, 3]) {
        if ((await (number < 3 ? keepOpen : close)(op)).timedOut) continue
        // The replay after this sleep must take the value in the same round.
        await rest(op)
        return done.push(`round ${number}`)
      }
      return await rest(op)
    })
    await passDays(shop, days)
    expect(await kind.signal(shop.name.key, 'paid', 1)).toBe(answer)
    await passDays(shop, 1)
    expect([shop.done[0], await stateOf(shop), await listed(shop)]).toEqual([round, 'succeeded', []])
  })

  test.for([
    ['a value', keepOpen, true],
    ['a time-out without keepOpen', close, false],
  ] as const)('a wait after %s is refused', async ([, first, isSent]) => {
    const { shop, kind } = await started(inOrder(first, close))
    if (isSent) await kind.signal(shop.name.key, 'paid', 1)
    await passDays(shop, 1)
    expect(await stateOf(shop)).toBe('parked TypeError')
  })

  test.for<[string, () => unknown, string[], string[]]>([
    ['rejected', () => rejected('NO'), ['A'], []],
    ['succeeded', () => null, [], UNREAD],
  ])(
    'a payment that an open signal got after its last wait, of a job that is %s',
    async ([state, end, ...expected]) => {
      const shop = open()
      const kind = orderOf(shop, inOrder(keepOpen, rest, end), { whenUnused: { paid: refundOf(shop) } })
      await kind.add(null)
      await passDays(shop, 1)
      await kind.deliver(shop.name.key, 'paid', 'A')
      await passDays(shop, 1)
      await kind.deliver(shop.name.key, 'paid', 'A')
      await workAll(shop)
      expect([await stateOf(shop), shop.done, await listed(shop)]).toEqual([state, ...expected])
    },
  )

  test('a payment after a cancel in the second round is refunded once', async () => {
    const shop = open()
    const kind = orderOf(shop, inOrder(keepOpen, keepOpen), { whenUnused: { paid: refundOf(shop) } })
    await kind.add(null)
    await passDays(shop, 1)
    await kind.cancel(shop.name.key)
    for (const _ of [1, 2]) await kind.deliver(shop.name.key, 'paid', 'A').then(() => workAll(shop))
    expect([await stateOf(shop), shop.done, await listed(shop)]).toEqual(['rejected', ['A'], []])
  })
}
