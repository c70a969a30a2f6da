/** After a step with `final`, nothing compensates. The cases hold on every store with jobs. */
import { expect, test } from 'vitest'
import { type EffectOptions, found, type LiveOp, notApplied, rejected } from '../../../../src/index.ts'
import { workAll } from '../../payment/refund-shop.ts'
import { ACT, CANCELLED, down, Gate, type Shop } from '../cancel/cancel.cases.ts'
import { later, partOf, UNTIL, workOn } from '../family/family.cases.ts'
import { sendingKey } from '../sending-key.ts'
import { EXHAUSTED, GIVES_UP, NO_ANSWER, stateOf } from './exhausted.cases.ts'

type Op = LiveOp<unknown>
type Handler = (op: Op) => unknown
type Payout = Partial<EffectOptions<null, string>>

export const BOOKED: readonly string[] = ['hold', 'payout', 'book']
const PAID = ['hold', 'payout']
const RELEASED = ['hold', 'release']
const REFUSAL = Object.assign(new Error('no such account'), { status: 422 })
const NO = rejected({ code: 'NO' })

const nap = (op: Op) => op.sleep('nap', 600_000)
const hold = (shop: Shop, op: Op, name = '') =>
  op.transaction('hold', () => shop.apply(`hold${name}`), { undo: () => shop.apply(`release${name}`) })

/** Holds, pays out, and books unless `between` returns a rejection. */
export function withdrawal(shop: Shop, between: Handler = () => {}, payout: Payout = {}): Handler {
  return async (op) => {
    await hold(shop, op)
    await op.effect('payout', {
      request: null,
      facts: { amount: 400, currency: 'EUR', direction: 'out' },
      delivery: 'keyed',
      patienceMs: 0,
      final: true,
      ...payout,
      call: sendingKey(payout.call ?? (() => shop.apply('payout'))),
    })
    return (await between(op)) === NO ? NO : await op.transaction('book', () => shop.apply('book'))
  }
}

/** The payout gets no response, and `reconcile` then says whether it was made. */
const inDoubt = (shop: Shop, isMade: boolean): Payout => ({
  call: () => (!isMade || shop.apply('payout')) && Promise.reject(NO_ANSWER),
  reconcile: () => (isMade ? found('payout') : notApplied()),
  settleAfterMs: 0,
  looks: 1,
  delivery: 'reconciled',
})

async function started(shop: Shop, handler: Handler, options: object = {}) {
  const kind = shop.define(handler, options)
  await kind.start(shop.job)
  await workAll(shop)
  return { kind, outcome: async () => (await kind.outcomes([shop.name]))?.[0] }
}

async function dryRun(shop: Shop, name: Shop['name'] = shop.name): Promise<string> {
  let text = ''
  await shop.once.admin.cancel(name, { ...ACT, dryRun: true, onNotice: ({ message }) => (text = message) })
  return text
}

export function finalCases(open: () => Shop): void {
  cancelCases(open)
  rejectionCases(open)
  familyCases(open)
}

/** For a store with `bulk`. */
export function bulkCases(open: () => Shop): void {
  test('a bulk cancel names the payout in its dry run, and leaves the job out', async () => {
    const shop = open()
    const { kind } = await started(shop, withdrawal(shop, nap))
    const filter = { of: 'operations', kind: kind.name, waiting: true } as const
    const { admin } = shop.once
    expect((await admin.bulk('cancel', filter, { ...ACT, dryRun: true })).message).toContain('The payout "payout"')
    expect((await admin.bulk('cancel', filter, ACT)).refused).toEqual({ final: 1 })
  })
}

function cancelCases(open: () => Shop): void {
  test('a cancel after the payout changes nothing, and its dry run names the payout', async () => {
    const shop = open()
    const { kind, outcome } = await started(shop, withdrawal(shop, nap))
    expect(await dryRun(shop)).toMatch(/The payout "payout" has been made.*final step/s)
    expect(await kind.cancel(shop.name)).toBe('decided')
    await later(shop)
    expect([await outcome(), shop.done]).toMatchObject([{ state: 'succeeded' }, BOOKED])
  })

  test('the dry run also names a payout without final', async () => {
    const shop = open()
    await started(shop, withdrawal(shop, nap, { final: false }))
    expect(await dryRun(shop)).toMatch(/After a cancel.*The payout "payout" has been made/s)
  })

  test.for([true, false])('a cancel during the payout holds only if that was not made (made: %s)', async (isMade) => {
    const shop = open()
    const gate = new Gate()
    const doubt = inDoubt(shop, isMade)
    const call = () => (!isMade || shop.apply('payout')) && gate.pass().then(() => Promise.reject(NO_ANSWER))
    const confirm = (op: Op) => op.waitFor('arrived', { timeoutMs: 60_000, mayStay: true })
    const kind = shop.define(withdrawal(shop, confirm, { ...doubt, call }))
    const running = kind.run(shop.job).catch(() => {})
    await gate.reached
    expect([await kind.cancel(shop.name), await kind.signal(shop.name, 'arrived', 1)]).toEqual(['cancelling', 'early'])
    gate.open()
    await running
    await later(shop)
    expect([await kind.run(shop.job), shop.done]).toMatchObject(
      isMade ? [{ state: 'succeeded' }, BOOKED] : [CANCELLED, RELEASED],
    )
    expect(shop.warnings.some(({ code }) => code === 'cancel-void')).toBe(isMade)
  })

  test('a cancel during a payout that the provider then refuses releases the hold, without a second call', async () => {
    const shop = open()
    const gate = new Gate()
    const call: Payout['call'] = async (_, { signal }) => {
      await gate.pass()
      signal.throwIfAborted()
      shop.apply('refused')
      throw REFUSAL
    }
    const kind = shop.define(withdrawal(shop, undefined, { call, warnAfterMs: 60_000, patienceMs: 60_000 }))
    await kind.start(shop.job)
    const working = workAll(shop)
    await gate.reached
    expect(await kind.cancel(shop.name)).toBe('cancelling')
    gate.open()
    await working
    await workAll(shop)
    expect([await kind.outcomes([shop.name]), shop.done]).toEqual([[CANCELLED], ['hold', 'refused', 'release']])
  })

  test('a payout that stays in doubt releases nothing, until a person finds it', async () => {
    const shop = open()
    const payout = { delivery: 'at-most-once', call: () => Promise.reject(NO_ANSWER) } as const
    const { kind } = await started(shop, withdrawal(shop, undefined, payout))
    await kind.cancel(shop.name)
    await later(shop)
    expect([await stateOf(shop), shop.done]).toEqual(['unknown', ['hold']])
    await shop.once.admin.resolve({ ...shop.name, effect: 'payout' }, found('payout'), ACT)
    await later(shop)
    expect([await stateOf(shop), shop.done]).toEqual(['succeeded', ['hold', 'book']])
  })

  test('a final call that may repeat is settled after a cancel, and not given up', async () => {
    const shop = open()
    let isUp = false
    const call = () => (isUp ? shop.apply('payout') : Promise.reject(NO_ANSWER))
    const { kind } = await started(
      shop,
      withdrawal(shop, undefined, { delivery: 'at-least-once', facts: undefined, warnAfterMs: 100, call }),
    )
    await kind.cancel(shop.name)
    isUp = true
    await later(shop)
    expect(shop.done).toEqual(BOOKED)
  })

  test.for([true, false])('a final transaction voids a cancel only if it has committed (%s)', async (commits) => {
    const shop = open()
    const { kind } = await started(shop, async (op) => {
      await hold(shop, op)
      await op.transaction('send', () => (commits ? shop.apply('send') : down()), { final: true })
      await nap(op)
    })
    expect(await kind.cancel(shop.name)).toBe(commits ? 'decided' : 'cancelling')
    await later(shop)
    expect(shop.done).toEqual(commits ? ['hold', 'send'] : RELEASED)
  })

  test('a cancel releases the hold of the starter, if the first step is final and has failed', async () => {
    const shop = open()
    const handler = (op: Op) => {
      op.onRejected('release', () => op.transaction('release', () => shop.apply('release')))
      return op.transaction('send', down, { final: true })
    }
    const { kind, outcome } = await started(shop, handler, { whenCancelled: 'compensate' })
    await kind.cancel(shop.name)
    await workAll(shop)
    expect([await outcome(), shop.done]).toEqual([CANCELLED, ['release']])
  })

  test('a cancel releases the hold if its replay fails before a final transaction that was rolled back', async () => {
    const shop = open()
    const { kind, outcome } = await started(shop, async (op) => {
      await hold(shop, op)
      if (op.fence > 1n) await down()
      await op.transaction('send', down, { final: true })
    })
    await kind.cancel(shop.name)
    await later(shop)
    expect([await outcome(), shop.done]).toEqual([CANCELLED, RELEASED])
  })

  test('a void cancel gives up no call that runs beside the payout', async () => {
    const shop = open()
    let isUp = false
    const later429 = Object.assign(new Error('later'), { status: 429 })
    const call = (name: string, error: Error) => () => (isUp ? shop.apply(name) : Promise.reject(error))
    const fee = { request: null, delivery: 'keyed', patienceMs: 0, call: sendingKey(call('fee', later429)) } as const
    const payout = { ...fee, final: true, call: sendingKey(call('payout', NO_ANSWER)) }
    const handler = (op: Op) => Promise.all([op.effect('fee', fee), op.effect('payout', payout)])
    const { kind, outcome } = await started(shop, handler, { unordered: true })
    await kind.cancel(shop.name)
    isUp = true
    await later(shop, 60_000)
    expect([(await outcome())?.state, shop.done]).toEqual(['succeeded', ['payout', 'fee']])
  })

  test('the dry run for a key of latest names the payout of its newest run', async () => {
    const shop = open()
    const pay = withdrawal(shop, nap)
    const kind = shop.once.define(`sync-${shop.name.key}`, {
      key: (_run: number) => 'key',
      handler: (op, run) => run > 1 && pay(op),
    })
    for (const run of [1, 2]) await kind.add(run, { whenExists: 'latest' }).then(() => workAll(shop))
    expect(await dryRun(shop, { scope: kind.name, key: 'key' })).toMatch(/The payout "payout".*final step/s)
  })

  test('code without final does not compensate a payout that code with it has begun', async () => {
    const shop = open()
    const payout = { delivery: 'at-most-once', call: () => Promise.reject(NO_ANSWER), final: true } as Payout
    const { kind } = await started(shop, (op) => withdrawal(shop, undefined, payout)(op))
    await kind.cancel(shop.name)
    await shop.once.admin.resolve({ ...shop.name, effect: 'payout' }, found('payout'), ACT)
    Object.assign(payout, { final: false })
    await later(shop)
    expect(shop.done).toEqual(['hold'])
    Object.assign(payout, { final: true })
    await later(shop)
    expect(shop.done).toEqual(['hold', 'book'])
  })

  test.for(['cancel', 'end'] as const)('a newer run waits for it, despite whenReplaced %s', async (whenReplaced) => {
    const shop = open()
    const older = withdrawal(shop, nap)
    const kind = shop.once.define(`sync-${shop.name.key}`, {
      key: (_run: string) => 'key',
      whenReplaced,
      handler: (op, run) => (run === 'older' ? older(op) : shop.apply(run)),
    })
    await kind.add('older')
    await workAll(shop)
    await kind.add('newer', { whenExists: 'latest' })
    await workAll(shop)
    expect(shop.done).toEqual(PAID)
    await later(shop)
    await later(shop)
    expect(shop.done).toEqual([...BOOKED, 'newer'])
  })
}

function rejectionCases(open: () => Shop): void {
  const mail = (op: Op, call: () => unknown) => op.effect('mail', { request: null, delivery: 'at-least-once', call })

  test.for<[string, Handler]>([
    ['rejected()', () => NO],
    ['a refusal', (op) => mail(op, () => Promise.reject(REFUSAL))],
    ['the last failure of a job that may give up', down],
  ])('%s after the payout parks the job, and a redrive finishes it', async ([, fail]) => {
    const shop = open()
    const isMended = (op: Op) => op.fence > 1n
    const between: Handler = (op) => (isMended(op) ? mail(op, () => 'sent') : fail(op))
    const { kind } = await started(shop, withdrawal(shop, between), GIVES_UP)
    expect([await stateOf(shop), await kind.cancel(shop.name), shop.done]).toEqual(['parked', 'decided', PAID])
    expect(await shop.once.admin.resolve(shop.name, notApplied(), { ...ACT, checkEvidence: true })).toBe(
      'againstEvidence',
    )
    await shop.once.admin.redrive(shop.name, ACT)
    await workAll(shop)
    expect([await stateOf(shop), shop.done]).toEqual(['succeeded', BOOKED])
  })

  test('a refused payout is compensated', async () => {
    const shop = open()
    await started(shop, withdrawal(shop, undefined, { call: () => Promise.reject(REFUSAL) }))
    expect([await stateOf(shop), shop.done]).toEqual(['rejected', RELEASED])
  })

  test.for([true, false])('a job gives up only if its payout in doubt was not made (made: %s)', async (isMade) => {
    const shop = open()
    const payout = { ...inDoubt(shop, isMade), delivery: 'keyed' } as const
    const { outcome } = await started(shop, withdrawal(shop, undefined, payout), GIVES_UP)
    await later(shop)
    expect([await outcome(), shop.done]).toMatchObject(
      isMade ? [{ state: 'succeeded' }, BOOKED] : [EXHAUSTED, RELEASED],
    )
  })

  test('the caller of once.run learns that it is parked, and a person can end and erase it', async () => {
    const shop = open()
    const name = { ...shop.name, scope: shop.name.key }
    const handler = withdrawal(shop, () => NO)
    await expect(shop.once.run({ ...name, payload: null }, handler)).rejects.toMatchObject({ code: 'OPERATION_PARKED' })
    expect(await shop.once.admin.resolve({ ...name, final: true }, found('booked by hand'), ACT)).toBe('resolved')
    expect([(await shop.once.admin.erase({ scope: name.scope }, ACT)).complete, shop.done]).toEqual([true, PAID])
  })

  test('a payment is not refunded as unused after the payout', async () => {
    const shop = open()
    const refund = shop.once.defineRefund(`refund-${shop.name.key}`, { handler: () => shop.apply('refund') })
    const handler = withdrawal(shop, (op) => nap(op).then(() => NO))
    const { kind } = await started(shop, handler, { whenUnused: { paid: refund } })
    await kind.deliver(shop.name, 'paid', shop.name.key)
    await later(shop)
    expect([await stateOf(shop), shop.done]).toEqual(['parked', PAID])
  })

  test('a final step takes no undo', async () => {
    const shop = open()
    const handler = (op: Op) => op.transaction('send', () => shop.apply('send'), { final: true, undo() {} })
    await expect(shop.once.run(shop.job, handler)).rejects.toThrow('either final or undo')
    expect(shop.done).toEqual([])
  })
}

function familyCases(open: () => Shop): void {
  /** The compensation of its hold would run before that of its child. */
  const parentOf =
    (shop: Shop, child: ReturnType<typeof partOf>, end: Handler = nap) =>
    async (op: Op) => {
      await op.startChildren('payouts', child, ['ann'], { mayStay: true })
      await hold(shop, op, ' of parent')
      return await end(op)
    }
  const reasonOf = async (shop: Shop) => (await shop.once.admin.show(shop.name))?.unfinished?.reason

  test.for([1, 2])('a cancelled parent is parked after a payout %i below it, which goes on', async (depth) => {
    const shop = open()
    const leaf = partOf(shop, 'leaf', withdrawal(shop, nap))
    const middle = partOf(shop, 'middle', async (op) => {
      const jobs = await op.startChildren('leaves', leaf, ['ann'])
      await op.waitUntil('ended', () => leaf.outcomes(jobs), UNTIL)
    })
    const { kind } = await started(shop, parentOf(shop, depth === 1 ? leaf : middle))
    expect(await dryRun(shop)).toContain('A child has begun a final step')
    expect(await kind.cancel(shop.name)).toBe('cancelling')
    for (let round = 0; round < 3; round++) await later(shop)
    expect([await stateOf(shop), await reasonOf(shop)]).toEqual(['parked', expect.stringContaining('a child has')])
    expect(shop.done.toSorted()).toEqual([...BOOKED, 'hold of parent'].toSorted())
  })

  test.for([true, false])('a parent waits until its child has settled its payout (made: %s)', async (isMade) => {
    const shop = open()
    const child = partOf(shop, 'child', withdrawal(shop, undefined, { ...inDoubt(shop, isMade), delivery: 'keyed' }), {
      backoff: { minMs: 600_000, maxMs: 600_000 },
    })
    const { kind } = await started(shop, parentOf(shop, child))
    await kind.cancel(shop.name)
    await workOn(shop, kind)
    expect(shop.done).not.toContain('release of parent')
    await workOn(shop, child)
    await later(shop)
    expect([await stateOf(shop), shop.done.includes('release of parent')]).toEqual([
      isMade ? 'parked' : 'rejected',
      !isMade,
    ])
  })

  /** Its payout gets no response, was not made, and waits out the default `settleAfterMs` after a cancel. */
  const unpaidChild = (shop: Shop) =>
    partOf(
      shop,
      'child',
      withdrawal(shop, undefined, { call: () => Promise.reject(NO_ANSWER), reconcile: notApplied }),
      {
        backoff: { minMs: 600_000, maxMs: 600_000 },
      },
    )

  test('a parent is not parked for a doubt of its child that settles itself', async () => {
    const shop = open()
    const { kind, outcome } = await started(shop, parentOf(shop, unpaidChild(shop)))
    await kind.cancel(shop.name)
    for (const ms of [0, 3_000, 3_600_000, 3_600_000, 3_600_000]) await later(shop, ms)
    expect([await outcome(), shop.done.at(-1)]).toEqual([CANCELLED, 'release of parent'])
  })

  test('a parent that has given up and cancelled its child does not go forward again', async () => {
    const shop = open()
    let failures = 0
    const book = (op: Op) => op.transaction('book', () => (failures++ === 0 ? down() : shop.apply('book of parent')))
    const end = (op: Op) => op.sleep('rest', 1_000).then(() => book(op))
    const { outcome } = await started(shop, parentOf(shop, unpaidChild(shop), end), GIVES_UP)
    for (const ms of [2_000, 3_000, 3_600_000, 3_600_000, 3_600_000]) await later(shop, ms)
    expect([await outcome(), shop.done.includes('book of parent')]).toEqual([EXHAUSTED, false])
  })

  test('a rejected parent that is parked for one payout stops the others', async () => {
    const shop = open()
    const child = partOf(shop, 'child', async (op, name) => {
      if (name === 'bob') await nap(op)
      return await withdrawal(shop)(op)
    })
    await started(shop, async (op) => {
      await op.startChildren('payouts', child, ['ann', 'bob'])
      await op.sleep('rest', 1_000)
      return NO
    })
    for (const ms of [2_000, 3_600_000]) await later(shop, ms)
    expect([await stateOf(shop), shop.done]).toEqual(['parked', BOOKED])
  })

  test('a child that pays during the last attempt of its parent still prevents the compensation', async () => {
    const shop = open()
    const child = partOf(shop, 'child', withdrawal(shop))
    const gate = new Gate()
    const kind = shop.define(parentOf(shop, child, () => gate.pass().then(() => NO)))
    const running = kind.run(shop.job).catch((error: unknown) => error)
    await gate.reached
    await workOn(shop, child)
    gate.open()
    expect([await running, shop.done]).toMatchObject([{ code: 'OPERATION_PARKED' }, ['hold of parent', ...BOOKED]])
  })

  test('a running child does not begin its payout after its parent has begun to compensate', async () => {
    const shop = open()
    const [beforePayout, afterRelease] = [new Gate(), new Gate()]
    const child = partOf(shop, 'child', (op) => beforePayout.pass().then(() => withdrawal(shop)(op)))
    const end = async (op: Op) => {
      op.onRejected('pause', () => afterRelease.pass())
      await beforePayout.reached
      return NO
    }
    const kind = shop.define(parentOf(shop, child, end))
    await kind.start(shop.job)
    const worker = await shop.once.work()
    await afterRelease.reached
    beforePayout.open()
    await expect.poll(() => child.outcomes(['ann']), { timeout: 30_000 }).toEqual([CANCELLED])
    afterRelease.open()
    await worker.drain()
    await worker.stop()
    expect([await stateOf(shop), shop.done]).toEqual(['rejected', ['hold of parent', ...RELEASED, 'release of parent']])
  })

  test('a child that has succeeded after a refused payout does not park its parent', async () => {
    const shop = open()
    const pay = withdrawal(shop, undefined, { call: () => Promise.reject(REFUSAL) })
    const child = partOf(shop, 'child', (op) => Promise.resolve(pay(op)).catch(() => 'refused'))
    const { kind } = await started(shop, parentOf(shop, child))
    await kind.cancel(shop.name)
    await workAll(shop)
    expect(await stateOf(shop)).toBe('rejected')
  })

  test('a cancel that a payout voids stops no child', async () => {
    const shop = open()
    const child = partOf(shop, 'child')
    const pay = withdrawal(shop, undefined, { ...inDoubt(shop, true), delivery: 'keyed' })
    const kind = shop.define((op) => op.startChildren('mails', child, ['mail']).then(() => pay(op)))
    await expect(kind.run(shop.job)).rejects.toThrow()
    await kind.cancel(shop.name)
    await workOn(shop, child)
    await later(shop)
    expect(shop.done).toEqual([...PAID, 'mail', 'book'])
  })
}
