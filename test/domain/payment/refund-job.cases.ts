/** A payment that reaches its refund job is refunded once, or a person hears of it. The cases hold on every store. */
import { expect, test } from 'vitest'
import { found, type LiveOp, notApplied, rejected } from '../../../src/index.ts'
import { passTime } from '../../../tools/testing/pass-time.ts'
import { ACT, ENDS_EARLY, Gate, type Shop } from '../job/cancel/cancel.cases.ts'
import { call, inOrder, listed, MONEY_BACK, undo } from '../job/ending/left.cases.ts'
import { charge } from '../job/step/undo.cases.ts'
import { DAY_MS } from '../job/wait/wait.cases.ts'
import { orderOf, type Refund, refundOf, workAll } from './refund-shop.ts'

type Op = LiveOp<unknown>

const LISTED = 'lists unused-payment#signal signal'
const UNDONE = 'lists undone-call#signal signal'
const wait = (op: Op) => op.waitFor('paid', { timeoutMs: DAY_MS })
const nap = (op: Op) => op.sleep('nap', DAY_MS)
const look = call('look', { delivery: 'at-least-once' })
const reject = () => rejected('NO')
const half = { facts: { ...MONEY_BACK.facts, amount: MONEY_BACK.facts.amount / 2 } }
/** It only opens the payment, so a look may find that nothing was paid. */
const opensA = (op: Op, refund: Refund) => charge(refund, { delivery: 'at-least-once' })(op).then(reject)
const INVALID = { call: () => Response.json({}, { status: 400 }) }
const refused = call('refund', { ...MONEY_BACK, ...INVALID })
const credit = (op: Op) => op.transaction('refund', () => {})

const REFUNDS = {
  refunds: inOrder(look, call('give-back', { facts: { direction: 'refund' } })),
  'refunds later': inOrder(look, nap, call('give-back', MONEY_BACK)),
  'credits a wallet': credit,
  'looks and writes': inOrder(look, credit),
  'makes an undeclared call': call('refund'),
  'catches the refusal of an undeclared call': (op: Op) => call('x', INVALID)(op).catch(() => null),
  'refunds in two parts': inOrder(call('first', half), call('second', half)),
  'refunds too little': call('refund', half),
  'is refused': refused,
  'catches a refusal': (op: Op) => refused(op).catch(() => null),
  'is declined': (op: Op) => call('refund', { declined: () => true })(op).catch(reject),
  'looks once': look,
  'looks with a key': inOrder(call('close'), call('check-refundable'), call('refund-mail', { mayStay: true })),
  'looks and naps': inOrder(look, nap),
  rejects: reject,
}

/** The refund job, the acts after its checkout was rejected, and the end. `undo` has started the job, and A delivers its payment. */
const STORIES: readonly (readonly [keyof typeof REFUNDS, string, string])[] = [
  ['refunds', 'work A A', 'succeeded'],
  ['refunds', 'A work A', 'succeeded'],
  ['refunds', 'work erase A', 'succeeded'],
  ['refunds later', 'work A day A', 'succeeded'],
  ['credits a wallet', 'work A', 'succeeded'],
  ['refunds in two parts', 'work A', 'succeeded'],
  ['refunds too little', 'A work A', `succeeded, ${UNDONE}`],
  ['is refused', 'work', 'parked'],
  ['is refused', 'work cancel work', `rejected, ${UNDONE}`],
  ['is refused', 'work resolve', `rejected, ${UNDONE}`],
  ['catches a refusal', 'work', `succeeded, ${UNDONE}`],
  ['is declined', 'work', `rejected, ${UNDONE}`],
  ['refunds', 'cancel work', `rejected, ${UNDONE}`],
  ['looks and writes', 'A work', `succeeded, ${LISTED}`],
  ['makes an undeclared call', 'A work', `succeeded, ${LISTED}`],
  ['makes an undeclared call', 'work A', 'succeeded, throws notRefunded'],
  ['catches the refusal of an undeclared call', 'work', `succeeded, ${UNDONE}`],
  ['rejects', 'work', `rejected, ${UNDONE}`],
  ['looks once', 'work', 'succeeded'],
  ['looks once', 'work A A', 'succeeded, throws notRefunded, throws notRefunded'],
  ['looks once', 'A work A', `succeeded, ${LISTED}`],
  ['looks with a key', 'work A', 'succeeded, throws notRefunded'],
  ['looks and naps', 'work A day', `succeeded, ${LISTED}`],
  ['rejects', 'work A', `rejected, throws notRefunded, ${UNDONE}`],
  ['rejects', 'A work', `rejected, ${UNDONE}, ${LISTED}`],
  ['refunds later', 'work cancel work A', `rejected, throws notRefunded, ${UNDONE}`],
  ['refunds later', 'work A cancel work A', `rejected, ${UNDONE}, ${LISTED}`],
  ['refunds later', 'work resolve A', `rejected, throws notRefunded, ${UNDONE}`],
  ['refunds later', 'work A resolve', `rejected, ${UNDONE}, ${LISTED}`],
]

async function listedOf({ once }: Shop, job: string | undefined): Promise<string[]> {
  const entries = await once.admin.unaccounted({ limit: 1_000 })
  return entries
    .filter(({ id }) => id === job)
    .map(({ effect, cause }) => `lists ${effect} ${cause}`)
    .sort()
}

export function refundJobCases(open: () => Shop): void {
  function shopWith(
    handler: (op: Op, refund: Refund, other: Refund) => unknown,
    ofRefund?: (op: Op) => unknown,
    more: object = {},
  ) {
    const shop = open()
    shop.name.scope = `shop-${shop.name.key}`
    const refund = refundOf(shop, ofRefund && { handler: ofRefund })
    const other = refundOf(shop, { handler: (_op, { id }) => void shop.apply(`other ${id}`) }, 'other')
    const kind = orderOf(shop, (op) => handler(op, refund, other), {
      whenUnused: { paid: refund },
      failuresMax: 1,
      ...more,
    })
    return { shop, refund, kind, key: shop.name.key, ofA: { scope: refund.name, key: 'A' } }
  }

  test.for(STORIES)('that %s, after "%s": %s', async ([handler, story, end]) => {
    const { shop, refund, kind, key, ofA } = shopWith(opensA, REFUNDS[handler])
    const { admin } = shop.once
    await kind.run(kind.job(null))
    const thrown: string[] = []
    const acts: Record<string, () => unknown> = {
      A: () => kind.deliver(key, 'paid', 'A').catch((error) => thrown.push(`throws ${/\((\w+)\)/.exec(error)?.[1]}`)),
      work: () => workAll(shop),
      day: () => passTime(shop.once, DAY_MS).then(() => workAll(shop)),
      cancel: () => refund.cancel('A'),
      resolve: () => admin.resolve(ofA, notApplied(), ACT),
      erase: () => admin.erase({ scope: refund.name }, ACT),
    }
    for (const act of story.split(' ')) await (acts[act] as () => unknown)()
    const job = await admin.show(ofA)
    const entries = await listedOf(shop, job?.id)
    expect([job?.state, ...thrown, ...entries].join(', ')).toBe(end)
  })

  test('does not send a refused refund again after a person has recorded one and accounted for it', async () => {
    let calls = 0
    const refusedOnce = call('give-back', { call: () => (calls++ === 0 ? Response.json({}, { status: 400 }) : {}) })
    const { shop, refund, ofA } = shopWith(reject, refusedOnce)
    const { admin } = shop.once
    await refund.add({ id: 'A' })
    await workAll(shop)
    expect(await admin.resolve({ ...ofA, effect: 'give-back' }, found({ id: 'by hand' }), ACT)).toBe('unaccounted')
    const { id } = (await admin.show(ofA)) ?? {}
    for (const entry of await admin.unaccounted({ limit: 1_000 }))
      if (entry.id === id) await admin.accountFor({ providerKey: entry.providerKey }, ACT)
    const notices: string[] = []
    await admin.redrive(ofA, { ...ACT, onNotice: ({ message }) => notices.push(message) })
    await workAll(shop)
    expect(notices[0]).toContain('a refund never again')
    expect([calls, (await admin.show(ofA))?.state]).toEqual([1, 'parked'])
  })

  test('lists a payment that arrives between its last look and its end', async () => {
    const gate = new Gate()
    const { shop, kind, key, ofA } = shopWith(
      opensA,
      inOrder(look, () => gate.pass()),
    )
    await kind.run(kind.job(null))
    const working = workAll(shop)
    await gate.reached
    await kind.deliver(key, 'paid', 'A').finally(gate.open)
    await working
    expect(await listedOf(shop, (await shop.once.admin.show(ofA))?.id)).toEqual([LISTED])
  })

  test('that has ended without a refund leaves the payment listed with its rejected checkout', async () => {
    const { shop, refund, kind, key } = shopWith(inOrder(wait, reject), look)
    await refund.add({ id: 'A' })
    await kind.add(null)
    await workAll(shop)
    await kind.deliver(key, 'paid', 'A')
    await workAll(shop)
    expect(await listed(shop)).toEqual(['paid#signal signal'])
  })

  test('that a person has cancelled before the undo leaves the charge listed', async () => {
    const { shop, refund, kind } = shopWith((op, refund) => charge(refund)(op).then(reject))
    await refund.add({ id: 'A' })
    await refund.cancel('A')
    expect([(await kind.run(kind.job(null))).state, await listed(shop)]).toEqual(['rejected', ['charge partial']])
  })

  test('of a payment belongs to the kind that undoes its capture', async () => {
    const { shop, kind, key } = shopWith((op, _refund, other) => inOrder(wait, charge(other), reject)(op))
    await kind.add(null)
    await kind.deliver(key, 'paid', 'A')
    await workAll(shop)
    expect([shop.done, await listed(shop)]).toEqual([['other A'], []])
  })

  test('of two declared kinds is not started twice: the sale fails, and its cancel refunds once', async () => {
    const shop = open()
    const [refund, other] = [refundOf(shop), refundOf(shop, {}, 'other')]
    const kind = orderOf(shop, inOrder(charge(other), wait), { whenUnused: { paid: refund, gift: other } })
    await kind.add(null)
    await kind.deliver(shop.name.key, 'paid', 'A')
    await expect(kind.run(kind.job(null))).rejects.toThrow('would have two refund jobs')
    await kind.cancel(shop.name.key)
    await workAll(shop)
    expect([shop.done, await listed(shop)]).toEqual([['A'], []])
  })

  test.for<[string, (op: Op, other: Refund, made: object) => unknown]>([
    ['an undo with another kind', (op, other, made) => charge(other, made)(op)],
    ['a refund in a step', (op, _other, made) => call('x', { ...MONEY_BACK, ...made })(op)],
    ['a caught refund', (op, _other, made) => call('x', { ...MONEY_BACK, ...made })(op).catch(() => {})],
    ['a refund in a compensation', (op, _other, made) => undo('back', call('back', { ...MONEY_BACK, ...made }))(op)],
  ])('stays the only one: %s is refused before the payment is read', async ([, act]) => {
    const made = { call: () => shop.apply('called') }
    const handler = (op: Op, _refund: Refund, other: Refund) => inOrder(() => act(op, other, made), reject)(op)
    const { shop, kind, key } = shopWith(handler, undefined, ENDS_EARLY)
    await expect(kind.run(kind.job(null))).rejects.toThrow('could refund a payment that whenUnused refunds too')
    expect(await shop.once.admin.show(shop.name)).toMatchObject({ state: 'parked' })
    await kind.deliver(key, 'paid', 'A')
    expect(shop.done).toEqual([])
  })
}
