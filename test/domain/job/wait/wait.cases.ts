/** Of signal, time-out and cancel one wins, and no signal is forgotten. The cases hold on every store. */
import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { found, type LiveKind, type LiveOp, notApplied, rejected, type SignalName } from '../../../../src/index.ts'
import { passTime } from '../../../../tools/testing/pass-time.ts'
import { ACT, CANCELLED, down, ENDS_EARLY, Gate, type Shop } from '../cancel/cancel.cases.ts'
import { call, idOf, inOrder, listed, MONEY, REFUND, undo } from '../ending/left.cases.ts'

type Op = LiveOp<unknown>
type Kind = LiveKind<unknown, null, unknown>

export const DAY_MS = 86_400_000
export const PAID: SignalName<{ id: string; cents?: number }> = 'paid'
export const PAYMENT = { id: 'pi_1', cents: 42 }
export const UNREAD: string[] = ['paid#signal signal']
const opened = (id: string) => call('charge', { ...MONEY, call: () => ({ id }) })
const opening = call('open', { ...MONEY, delivery: 'at-least-once' })
const TICKET = undo('undo', call('ticket'))

export const event = (): Shop['job'] => ({ scope: 'hooks', key: randomUUID(), payload: null })

export async function awaitPayment(op: Op): Promise<unknown> {
  const paid = await op.waitFor(PAID, { timeoutMs: 3 * DAY_MS })
  return paid.timedOut ? rejected('unpaid') : paid.value.id
}

/** Runs the job up to its wait. */
export async function waiting(
  shop: Shop,
  handler: (op: Op) => unknown = awaitPayment,
  options: object = {},
): Promise<Kind> {
  const kind = shop.define(handler, options)
  await expect(kind.run(shop.job)).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
  return kind
}

export function waitCases(open: () => Shop): void {
  test('a signal commits with its work, and the handler passes no catch or finally before it', async () => {
    const shop = open()
    const kind = await waiting(shop, (op) => awaitPayment(op).finally(() => shop.apply(`attempt ${op.attempt}`)))
    const send = () => kind.signal(shop.name, PAID, PAYMENT)
    await expect(shop.once.transaction(event(), () => send().then(down))).rejects.toThrow()
    await expect(kind.run(shop.job)).rejects.toMatchObject({ retryAfterMs: 5_000 })
    const twice = await shop.once.transaction(event(), async ({ tx }) => [
      await kind.signalIn(tx, shop.name, PAID, PAYMENT),
      await send(),
    ])
    expect(twice).toMatchObject({ value: ['delivered', 'repeated'] })
    expect(await kind.run(shop.job)).toMatchObject({ value: 'pi_1' })
    expect([shop.done, await listed(shop)]).toEqual([['attempt 1'], []])
  })

  test.for([
    ['read before a cancel', 'signal run cancel', []],
    ['unread at a cancel', 'signal cancel', []],
    ['read before an operator ends the job', 'signal run resolve', []],
    ['unread when an operator ends the job', 'signal resolve', ['approved#signal signal']],
    ['sent after a time-out that keeps it open', 'day run signal day run', []],
  ] as const)('with mayStay, a signal that is %s (%s) is listed as %j', async ([, moves, expected]) => {
    const shop = open()
    const kind = await waiting(shop, async (op) => {
      const approved = await op.waitFor('approved', { timeoutMs: DAY_MS, keepOpen: true, mayStay: true })
      await op.memo('seen', () => shop.apply(JSON.stringify(approved)))
      await op.sleep('later', DAY_MS)
    })
    const all: Record<string, () => Promise<unknown>> = {
      signal: () => kind.signal(shop.name, 'approved', 'ann'),
      run: () => shop.work(kind),
      day: () => passTime(shop.once, DAY_MS + 1),
      cancel: () => kind.cancel(shop.name).then(() => shop.work(kind)),
      resolve: () => shop.once.admin.resolve(shop.name, notApplied(), ACT),
    }
    for (const move of moves.split(' ')) await all[move]?.()
    expect((await shop.once.admin.show(shop.name))?.state).toMatch(/succeeded|rejected/)
    expect(await listed(shop)).toEqual(expected)
    if (moves.startsWith('signal run')) expect(shop.done).toEqual(['{"timedOut":false,"value":"ann"}'])
  })

  test('a signal with mayStay is not listed if the replay of a cancelled job ends at its wait', async () => {
    const shop = open()
    const kind = shop.define((op) => op.waitFor('approved', { timeoutMs: DAY_MS, mayStay: true }))
    await kind.start(shop.job)
    await kind.signal(shop.name, 'approved', true)
    await kind.cancel(shop.name)
    expect([await kind.run(shop.job), await listed(shop)]).toMatchObject([CANCELLED, []])
  })

  test.for([
    [[REFUND], []],
    [[], ['charge cancelled', ...UNREAD]],
  ] as const)(
    'an approval with mayStay between a charge and its signal changes nothing for the payment: %#',
    async ([refund, expected]) => {
      const shop = open()
      const approval = (op: Op) => op.waitFor('approved', { timeoutMs: DAY_MS, mayStay: true })
      const kind = await waiting(
        shop,
        inOrder(opened(PAYMENT.id), ...refund, approval, awaitPayment, (op) => op.sleep('later', DAY_MS)),
      )
      await kind.signal(shop.name, 'approved', true)
      await kind.signal(shop.name, PAID, PAYMENT)
      await shop.work(kind)
      await kind.cancel(shop.name)
      expect([await kind.run(shop.job), await listed(shop)]).toMatchObject([CANCELLED, expected])
    },
  )

  test('a signal in the commit of the start is kept for the wait', async () => {
    const shop = open()
    const kind = shop.define(awaitPayment)
    const sent = await shop.once.transaction(event(), () =>
      kind.start(shop.job).then(() => kind.signal(shop.name, PAID, PAYMENT)),
    )
    expect([sent, await kind.run(shop.job)]).toMatchObject([{ value: 'early' }, { value: 'pi_1' }])
  })

  test('a repeat of a delivered signal never asks for a refund, also after the end and an erasure', async () => {
    const shop = open()
    const kind = await waiting(shop)
    await kind.signal(shop.name, PAID, PAYMENT)
    await kind.run(shop.job)
    expect(await kind.signal(shop.name, PAID, { cents: 42, id: 'pi_1' })).toBe('repeated')
    expect(await kind.signal(shop.name, PAID, { id: 'pi_2' })).toBe('other')
    expect(await kind.signal(shop.name, 'never', null)).toBe('succeeded')
    await shop.once.admin.erase(shop.name, ACT)
    expect(await kind.signal(shop.name, PAID, PAYMENT)).toBe('erased')
    expect(await kind.signal(event(), PAID, PAYMENT)).toBe('notFound')
  })

  test.for([
    ['is over', 1, 'succeeded', 2],
    ['outlasts the key', Infinity, 'unknown', 2],
  ] as const)('passTime ages the key of a call in doubt: an outage that %s', async ([, failures, state, calls]) => {
    const shop = open()
    const charge = () =>
      shop.apply('call') && shop.done.length > failures ? 'paid' : new Response('', { status: 503 })
    const backoff = { minMs: 600_000, maxMs: 600_000 }
    const kind = shop.define(call('charge', { provider: 'mollie', call: charge }), { backoff })
    await kind.start(shop.job)
    const worker = shop.once.worker({ kinds: [kind] })
    await worker.start()
    await passTime(shop.once, 7_200_000)
    await worker.stop()
    expect([(await shop.once.admin.show(shop.name))?.state, shop.done.length]).toEqual([state, calls])
  })

  test('a time-out compensates and lists nothing, and a late signal learns of it even after an erasure', async () => {
    const shop = open()
    const kind = await waiting(shop, inOrder(call('charge', MONEY), REFUND, awaitPayment))
    await passTime(shop.once, 2 * DAY_MS)
    await expect(kind.run(shop.job)).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
    await passTime(shop.once, DAY_MS)
    expect([await kind.run(shop.job), await listed(shop)]).toMatchObject([{ rejection: 'unpaid' }, []])
    const { entries } = await shop.once.admin.timeline({ id: idOf(shop) })
    expect(entries.map((entry) => entry.event)).toEqual(expect.arrayContaining(['timedOut', 'compensating']))
    await shop.once.admin.erase(shop.name, ACT)
    expect(await kind.signal(shop.name, PAID, PAYMENT)).toBe('timedOut')
  })

  test('a cancel wakes the job and beats a later signal, and the compensation can wait for its own', async () => {
    const shop = open()
    const kind = await waiting(
      shop,
      inOrder(
        undo('void', (op) => op.waitFor('voided', { timeoutMs: DAY_MS })),
        awaitPayment,
      ),
      ENDS_EARLY,
    )
    await kind.cancel(shop.name)
    expect(await kind.signal(shop.name, PAID, PAYMENT)).toBe('ended')
    await expect(kind.run(shop.job)).rejects.toThrow('waits for the signal "voided"')
    expect(await kind.signal(shop.name, PAID, PAYMENT)).toBe('ended')
    expect(await kind.signal(shop.name, 'voided', undefined)).toBe('delivered')
    expect([await kind.run(shop.job), await listed(shop)]).toMatchObject([CANCELLED, []])
  })

  test('a signal that came after a cancel stays ended during the compensation, also if its wait was never reached', async () => {
    const shop = open()
    const kind = await waiting(
      shop,
      inOrder(
        undo('void', (op) => op.waitFor('voided', { timeoutMs: DAY_MS })),
        (op) => op.sleep('first', DAY_MS),
        awaitPayment,
      ),
      ENDS_EARLY,
    )
    await kind.cancel(shop.name)
    const voidInVain = () => kind.signal(shop.name, 'voided', undefined).then(down)
    await expect(shop.once.transaction(event(), voidInVain)).rejects.toThrow()
    const first = await shop.once.transaction(event(), () => kind.signal(shop.name, PAID, PAYMENT))
    await expect(kind.run(shop.job)).rejects.toThrow('waits for the signal "voided"')
    expect([first, await kind.signal(shop.name, PAID, PAYMENT)]).toMatchObject([{ value: 'ended' }, 'ended'])
    expect(await kind.signal(shop.name, 'voided', undefined)).toBe('delivered')
    expect([await kind.run(shop.job), await listed(shop)]).toMatchObject([CANCELLED, []])
  })

  test.each([
    ['a refund after the wait', [awaitPayment, REFUND], []],
    ['a refund of the call before the wait', [call('charge', MONEY), REFUND, awaitPayment], []],
    ['a refund of the payment that it names', [opened('pi_1'), REFUND, awaitPayment], []],
    ['a refund of another payment', [opened('pi_0'), REFUND, awaitPayment], UNREAD],
    ['a refund of the opened payment', [opening, REFUND, awaitPayment], []],
    ['a refund after the wait for an opened payment', [opening, awaitPayment, REFUND], []],
    ['a ticket for the opened payment', [opening, TICKET, awaitPayment], UNREAD],
    ['a ticket after the wait for an opened payment', [opening, awaitPayment, TICKET], UNREAD],
    ['a ticket for the charge', [call('charge', MONEY), TICKET, awaitPayment], ['charge cancelled']],
    ['a work that only frees the seat', [call('seat'), undo('free', call('free')), awaitPayment], UNREAD],
  ])('a cancel after a delivered signal lists it unless it is compensated: %s', async (_name, steps, left) => {
    const shop = open()
    const kind = await waiting(shop, inOrder(...steps, call('ship')))
    await kind.signal(shop.name, PAID, PAYMENT)
    await kind.cancel(shop.name)
    expect([await kind.run(shop.job), await listed(shop)]).toMatchObject([CANCELLED, left])
  })

  test.each(['sold', rejected('sold out')])(
    'an outcome lists a signal that came during the last step: %j',
    async (outcome) => {
      const [shop, gate] = [open(), new Gate()]
      const kind = shop.define(() => gate.pass().then(() => outcome))
      const running = kind.run(shop.job)
      await gate.reached
      expect(await kind.signal(shop.name, PAID, PAYMENT)).toBe('early')
      gate.open()
      const { state } = await running
      const shown = await shop.once.admin.show({ id: idOf(shop) }, { data: true })
      expect(shown).toMatchObject({
        state,
        listed: [{ cause: 'signal' }],
        payload: expect.stringContaining(shop.name.key),
      })
      expect(shown?.steps[0]?.result).toContain('pi_1')
      expect((await shop.once.admin.timeline({ id: idOf(shop) })).next).toMatchObject([{ event: 'needsAccount' }])
      await shop.once.admin.accountFor(shop.name, ACT)
      expect(await listed(shop)).toEqual([])
    },
  )

  test('a cancel before the first attempt lists an early signal', async () => {
    const shop = open()
    const kind = shop.define(awaitPayment)
    await kind.start(shop.job)
    await kind.signal(shop.name, PAID, PAYMENT)
    await kind.cancel(shop.name)
    expect([await kind.run(shop.job), await listed(shop)]).toMatchObject([CANCELLED, UNREAD])
  })

  test.each([found('sold'), notApplied()])(
    "an operator's outcome lists a signal, and is final once a sender knows it: %j",
    async (proof) => {
      const shop = open()
      const [kind, { admin }] = [await waiting(shop), shop.once]
      await kind.signal(shop.name, PAID, PAYMENT)
      await admin.resolve(shop.name, proof, ACT)
      expect(await listed(shop)).toEqual(UNREAD)
      await admin.undo({ resolve: shop.name }, ACT)
      expect(await listed(shop)).toEqual([])
      await admin.resolve(shop.name, proof, ACT)
      await kind.signal(shop.name, 'late', null)
      expect([await admin.undo({ resolve: shop.name }, ACT), await listed(shop)]).toEqual(['outcomeRead', UNREAD])
    },
  )

  test('a replaced job lists its signal, and a run of latest cannot wait for one', async () => {
    const shop = open()
    const kind = shop.define(awaitPayment, { whenReplaced: 'end', failuresMax: 1 })
    await expect(kind.run(shop.job)).rejects.toThrow('waits')
    await kind.signal(shop.name, 'extra', null)
    await kind.start(shop.job, { whenExists: 'latest' })
    await shop.work(kind)
    expect([await listed(shop), await kind.signal(shop.name, PAID, PAYMENT)]).toEqual([
      ['extra#signal signal'],
      'ended',
    ])
    expect(shop.warnings.map(({ message }) => message).join()).toContain('give each job its own key')
  })

  test('a signal reaches the new run of a refused job', async () => {
    const shop = open()
    const refusals = [Response.json({}, { status: 400 })]
    const charge = call('charge', { call: () => refusals.pop() ?? 'pi_1' })
    const kind = shop.define(inOrder(charge, awaitPayment, () => shop.apply('ship')))
    await kind.start(shop.job)
    await shop.work(kind)
    await shop.once.admin.redrive(shop.name, ACT)
    await shop.work(kind)
    expect(await kind.signal(shop.name, PAID, PAYMENT)).toBe('delivered')
    await shop.work(kind)
    expect(shop.done).toEqual(['ship'])
  })

  test('sleeps count no attempt and raise no warning, and three days pass in one call', async () => {
    const shop = open()
    const days = [1, 2, 3, 4].map((day) =>
      inOrder(
        (op) => op.sleep(`day-${day}`, DAY_MS),
        (op) => op.memo(`mail-${day}`, () => shop.apply(`mail ${day}`)),
      ),
    )
    const kind = shop.define(inOrder(...days), { failuresMax: 1, claimsMax: 1 })
    const worker = shop.once.worker({ kinds: [kind], onEvent: (one) => 'id' in one && shop.apply(one.event) })
    await worker.start()
    await kind.start(shop.job)
    await passTime(shop.once, 3 * DAY_MS)
    await worker.stop()
    expect(shop.done).toEqual(['mail 1', 'mail 2', 'mail 3'])
    expect(shop.warnings.filter(({ code }) => /job-(failed|parked)/.test(code))).toEqual([])
  })

  test('a waiting job is shown as such, and is not a problem after an earlier failure', async () => {
    const shop = open()
    const { admin } = shop.once
    const kind = shop.define((op) => (op.fence === 1n ? down() : awaitPayment(op)))
    for (const error of ['down', 'waits']) {
      await expect(kind.run(shop.job)).rejects.toThrow(error)
      await passTime(shop.once, DAY_MS)
    }
    const { jobs } = await admin.jobs({ kind: kind.name, state: 'waiting' })
    expect(jobs).toMatchObject([{ wait: { name: 'paid', for: 'signal' }, failures: 0 }])
    expect(JSON.stringify(await admin.standstills({ limit: 100 }))).not.toContain(kind.name)
    expect(await admin.redrive(shop.name, { ...ACT, onNotice: ({ message }) => shop.apply(message) })).toBe('busy')
    expect(shop.done.join()).toContain('does not shorten')
    expect((await admin.timeline({ id: idOf(shop) })).next).toMatchObject([{ event: 'awaitsSignal', name: 'paid' }])
  })

  test("an operator's signal is audited, and does not make the real webhook refund", async () => {
    const shop = open()
    const [kind, { admin }] = [await waiting(shop), shop.once]
    const send = (options: object) => admin.signal(shop.name, PAID, { id: 'pi_1' }, { ...ACT, ...options })
    const ifVersion = (await admin.show(shop.name))?.version
    expect([await send({ dryRun: true }), await send({ ifVersion }), await send({ ifVersion })]).toEqual([
      'delivered',
      'delivered',
      'changed',
    ])
    expect(await kind.run(shop.job)).toMatchObject({ value: 'pi_1' })
    expect(await kind.signal(shop.name, PAID, PAYMENT)).toBe('disputed')
    const { entries } = await admin.timeline({ id: idOf(shop) })
    const told = entries.filter((entry) => /waiting|signalled|continued|retried|audited/.test(entry.event))
    expect(told.map((entry) => entry.event)).toEqual(['waiting', 'signalled', 'continued'])
    expect(told[1]?.text).toContain(`By ${ACT.actor}`)
  })
}
