/** `facts.direction` decides what a call did with money, and one payment has one refund. The cases hold on every store. */
import { expect, test } from 'vitest'
import { type CallFacts, type LiveOp, rejected } from '../../../src/index.ts'
import { meaningless, misleading } from '../../support/step-names.ts'
import type { Shop } from '../job/cancel/cancel.cases.ts'
import { call, cancelAfter, idOf, inOrder, listed, undo } from '../job/ending/left.cases.ts'
import { charge } from '../job/step/undo.cases.ts'
import { DAY_MS } from '../job/wait/wait.cases.ts'
import { orderOf, type Refund, refundOf, workAll } from './refund-shop.ts'

type Op = LiveOp<unknown>
type Step = (op: Op) => unknown

const moves = (direction: CallFacts['direction'], amount = 4200): { facts: CallFacts | undefined } => ({
  facts: direction && { amount, currency: 'EUR', direction },
})
const refusal = (status: number) => ({ call: () => Response.json({}, { status }) })
const caught = (step: (op: Op) => Promise<unknown>) => (op: Op) => step(op).catch(() => null)
const write = (name: string) => (op: Op) => op.transaction(name, () => {})
const wait = (op: Op) => op.waitFor('paid', { timeoutMs: DAY_MS })
const look = call('look', { delivery: 'at-least-once' })
const reject = () => rejected('NO')
const UNDECLARED = moves(undefined)
const OPENS = { ...moves('in'), delivery: 'at-least-once' }
const [IN, OUT] = [call('a', moves('in')), call('b', moves('out'))]

export function directionCases(openShop: () => Shop): void {
  function open(): Shop {
    const shop = openShop()
    shop.name.scope = `shop-${shop.name.key}`
    shop.job.scope = shop.name.scope
    return shop
  }
  const stateOf = async ({ once }: Shop, { name }: Refund) => (await once.admin.show({ scope: name, key: 'A' }))?.state
  const sends = (shop: Shop, more: object = moves('refund')) => ({
    handler: call('x', { ...more, call: () => shop.apply('sent') }),
  })
  async function listedWith({ once }: Shop, refund: Refund): Promise<string[]> {
    const job = await once.admin.show({ scope: refund.name, key: 'A' })
    return (await once.admin.unaccounted({ limit: 1_000 })).filter(({ id }) => id === job?.id).map((one) => one.effect)
  }

  test.for([
    ['transfer', 'out', 'parked'],
    ['erstattung', 'refund', 'parked'],
    ['charge-non-refundable', 'in', 'rejected'],
    ['transfer', 'reversal', 'parked'],
    ['charge', undefined, 'parked'],
  ] as const)('after a 402 for "%s" with the direction %s the job is %s', async ([name, direction, state]) => {
    const shop = open()
    await orderOf(shop, call(name, { ...moves(direction), ...refusal(402) }), { whenRefused: 'park' }).add(null)
    await workAll(shop)
    expect((await shop.once.admin.show(shop.name))?.state).toBe(state)
  })

  test.for<[string, string, Step]>([
    ['a transfer', 'parked', OUT],
    ['a refund', 'parked', call('b', moves('refund'))],
    ['a charge', 'rejected', IN],
    ['a refused transfer', 'rejected', caught(call('b', { ...moves('out'), ...refusal(400) }))],
    ['an undeclared payout', 'rejected', call('payout')],
  ])('a 402 for money that comes in after %s leaves the job %s', async ([, state, before]) => {
    const shop = open()
    const handler = inOrder(before, call('c', { ...moves('in'), ...refusal(402) }))
    await orderOf(shop, handler, { whenRefused: 'park' }).add(null)
    await workAll(shop)
    expect((await shop.once.admin.show(shop.name))?.state).toBe(state)
  })

  test.for<[string, Step[], string[]]>([
    ['a reversal undoes a transfer', [OUT, undo('u', call('c', moves('reversal')))], []],
    ['money that comes in undoes a transfer', [OUT, undo('u', call('c', moves('in')))], []],
    ['a reversal refunds no charge', [IN, undo('u', call('c', moves('reversal')))], ['a cancelled']],
    ['a ticket undoes no transfer', [OUT, undo('u', call('c'))], ['b cancelled']],
    ['a refund undoes no transfer', [IN, OUT, undo('u', call('c', moves('refund')))], ['b cancelled']],
    ['a fee refunds no charge', [IN, undo('u', call('refund', moves('in')))], ['a cancelled']],
    ['a refund needs no amount', [undo('u', call('c', { facts: { direction: 'refund' } })), IN], []],
    [
      'a fee does not make up for a short refund',
      [IN, undo('u', call('c', moves('refund', 4000)), call('d', moves('in', 200)))],
      ['a partial'],
    ],
  ])('after a cancel, %s', async ([, steps, entries]) => {
    const shop = open()
    await cancelAfter(shop, ...steps)
    expect(await listed(shop)).toEqual(entries)
  })

  test.for<[string, object, Step, boolean]>([
    ['only looks at a charge', moves('in'), look, true],
    ['only looks at an opened payment', OPENS, look, false],
    ['only looks at an undeclared charge', UNDECLARED, look, false],
    ['looks and writes a note', moves('in'), inOrder(look, write('refund-pending')), true],
    ['makes no call', moves('in'), write('x'), false],
    [
      'notes a refused refund',
      OPENS,
      inOrder(caught(call('x', { ...moves('refund'), ...refusal(400) })), write('refund')),
      true,
    ],
    ['makes an undeclared call', moves('in'), call('refund'), true],
    [
      'refunds, and its mail is refused',
      moves('in'),
      inOrder(call('x', moves('refund')), caught(call('mail', { mayStay: true, ...refusal(400) }))),
      false,
    ],
    [
      'refunds after a refused void',
      moves('in'),
      inOrder(caught(call('void', refusal(400))), call('x', moves('refund'))),
      false,
    ],
    ['takes a fee for a charge', moves('in'), call('refund', moves('in')), true],
    ['reverses a transfer', moves('out'), call('x', moves('reversal')), false],
    ['takes a transfer back in', moves('out'), call('x', moves('in')), false],
    ['only looks at a transfer', moves('out'), look, true],
  ])('a refund job that %s is listed or not', async ([, paid, handler, isListed]) => {
    const shop = open()
    const refund = refundOf(shop, { handler })
    await orderOf(shop, inOrder(charge(refund, paid), reject)).add(null)
    await workAll(shop)
    expect(await listedWith(shop, refund)).toEqual(isListed ? ['undone-call#signal'] : [])
  })

  test.for([
    ['looked', look, ['charge partial']],
    ['refunded', call('x', moves('refund')), []],
  ] as const)('a charge whose refund job has %s before the undo is listed or not', async ([, handler, entries]) => {
    const shop = open()
    const refund = refundOf(shop, { handler })
    await refund.add({ id: 'A' })
    await workAll(shop)
    await orderOf(shop, inOrder(charge(refund, moves('in')), reject)).add(null)
    await workAll(shop)
    expect(await listed(shop)).toEqual(entries)
  })

  test.for<[string, Step, string[], string[]]>([
    ['has refunded it', call('reversal', moves('refund')), [], ['paid#signal signal']],
    ['has reversed a transfer', inOrder(OUT, undo('refund', call('refund', moves('in')))), ['A'], []],
  ])('whenUnused refunds or lists the payment of a job that %s', async ([, steps, refunds, entries]) => {
    const shop = open()
    const kind = orderOf(shop, inOrder(wait, steps, reject), { whenUnused: { paid: refundOf(shop) } })
    await kind.add(null)
    await kind.deliver(shop.name.key, 'paid', 'A')
    await workAll(shop)
    expect([shop.done, await listed(shop)]).toEqual([refunds, entries])
  })

  test('the reversal of a transfer does not cover the payment of a later signal', async () => {
    const shop = open()
    const kind = orderOf(
      shop,
      inOrder(OUT, undo('refund', call('c', moves('in'))), wait, (op) => op.sleep('z', DAY_MS)),
    )
    await kind.add(null)
    await kind.signal(shop.name.key, 'paid', 1)
    await workAll(shop)
    await kind.cancel(shop.name.key)
    await workAll(shop)
    expect(await listed(shop)).toEqual(['paid#signal signal'])
  })

  test.for([
    ['in', 'in', 'succeeded'],
    ['in', 'out', 'parked'],
  ] as const)('a deploy that changes a request, and %s to %s, leaves its job %s', async ([before, after, state]) => {
    const shop = open()
    let options = { ...moves(before), request: 1 }
    const kind = orderOf(shop, (op) => inOrder(call('a', options), wait)(op), { failuresMax: 1 })
    await kind.add(null)
    await workAll(shop)
    options = { ...moves(after), request: 2 }
    await kind.signal(shop.name.key, 'paid', 1)
    await workAll(shop)
    expect((await shop.once.admin.show({ id: idOf(shop) }))?.state).toBe(state)
  })

  test('a refused job does not run again if its charge has only started a refund job', async () => {
    const shop = open()
    const refund = refundOf(shop, sends(shop))
    await orderOf(shop, inOrder(charge(refund, moves('in')), call('ship', refusal(400)))).add(null)
    await workAll(shop)
    expect((await shop.once.admin.show(shop.name))?.refused?.state).toBe('half-done')
  })

  test('a waiting job gains the declaration of a deploy', async () => {
    const shop = open()
    const refund = refundOf(shop, { handler: look })
    let options = moves(undefined)
    const kind = orderOf(shop, (op) => inOrder(charge(refund, options), wait)(op))
    await kind.add(null)
    await workAll(shop)
    options = moves('in')
    await kind.cancel(shop.name.key)
    await workAll(shop)
    expect(await listedWith(shop, refund)).toEqual(['undone-call#signal'])
  })

  const REFUNDS = {
    declared: (shop: Shop) => sends(shop),
    undeclared: (shop: Shop) => sends(shop, {}),
    credit: (shop: Shop) => ({ handler: (op: Op) => op.transaction('x', () => shop.apply('sent')) }),
  }
  test.for([
    ['declared', 'cancel work second work'],
    ['declared', 'cancel second work'],
    ['declared', 'cancel first second work'],
    ['undeclared', 'cancel work second work'],
    ['credit', 'cancel work second work'],
  ] as const)('two kinds make one %s refund after "%s", and one is parked', async ([how, story]) => {
    const shop = open()
    const whenUnused = { first: refundOf(shop, REFUNDS[how](shop)), second: refundOf(shop, REFUNDS[how](shop), 'new') }
    const kind = orderOf(shop, inOrder(charge(whenUnused.first, OPENS), wait), { whenUnused })
    await kind.add(null)
    await workAll(shop)
    for (const act of story.split(' ')) {
      if (act === 'work') await workAll(shop)
      else await (act === 'cancel' ? kind.cancel(shop.name.key) : kind.deliver(shop.name.key, act, 'A'))
    }
    const states = [await stateOf(shop, whenUnused.first), await stateOf(shop, whenUnused.second)]
    expect([shop.done, new Set(states)]).toEqual([['sent'], new Set(['parked', 'succeeded'])])
  })

  test.for<[string, object, object, number]>([
    ['two refunds', moves('refund'), moves('refund'), 1],
    ['an undeclared call and a refund', {}, moves('refund'), 1],
    ['a void that may stay and a refund', { mayStay: true }, moves('refund'), 2],
    ['a room and a flight that may stay', { mayStay: true }, { mayStay: true }, 2],
  ])('the undos of two calls with one id are %s', async ([, one, other, count]) => {
    const shop = open()
    const [first, second] = [refundOf(shop, sends(shop, one)), refundOf(shop, sends(shop, other), 'new')]
    const again = (op: Op) => op.effect('b', { request: 1, delivery: 'keyed', call: () => ({ id: 'A' }), undo: second })
    await orderOf(shop, inOrder(charge(first), again, reject)).add(null)
    await workAll(shop)
    expect(shop.done).toHaveLength(count)
  })

  test.for(['undo', 'whenUnused'])("a payer's own add and another kind of its %s make one refund", async (way) => {
    const shop = open()
    const [own, other] = [refundOf(shop, sends(shop)), refundOf(shop, sends(shop), 'new')]
    const add = (op: Op) => op.transaction('add', () => own.add({ id: 'A' }))
    const kind =
      way === 'undo'
        ? orderOf(shop, inOrder(charge(other), add, reject))
        : orderOf(shop, inOrder(add, reject), { whenUnused: { paid: other } })
    await kind.add(null)
    await workAll(shop)
    if (way === 'whenUnused') await kind.deliver(shop.name.key, 'paid', 'A')
    await workAll(shop)
    const states = [await stateOf(shop, own), await stateOf(shop, other)]
    expect([shop.done, new Set(states)]).toEqual([['sent'], new Set(['parked', 'succeeded'])])
  })

  test("two refunds that the application adds under an order's id are both sent", async () => {
    const shop = open()
    const kinds = [refundOf(shop, sends(shop)), refundOf(shop, sends(shop), 'new')]
    const addBoth = () => Promise.all(kinds.map((kind) => kind.add({ id: 'A' })))
    await orderOf(shop, (op: Op) => op.transaction('add', addBoth)).add(null)
    await workAll(shop)
    expect(shop.done).toEqual(['sent', 'sent'])
  })

  test('a kind that has only looked leaves the refund to another', async () => {
    const shop = open()
    const whenUnused = { first: refundOf(shop, { handler: look }), second: refundOf(shop, sends(shop), 'new') }
    const kind = orderOf(shop, inOrder(charge(whenUnused.first, OPENS), reject), { whenUnused })
    await kind.add(null)
    await workAll(shop)
    await kind.deliver(shop.name.key, 'second', 'A')
    await workAll(shop)
    expect(shop.done).toEqual(['sent'])
  })

  /** The steps of examples/starters/checkout, with a provider that gives these answers. */
  async function checkoutEnd(name: (role: string) => string, [provider, story]: readonly [string, string]) {
    const shop = open()
    const refund = refundOf(shop, {
      async handler(op) {
        await call(name('close'), { delivery: 'at-least-once' })(op)
        const send = provider === 'refuses' ? refusal(402) : { call: () => shop.apply('refund') }
        if (provider !== 'cancels') await call(name('refund'), { ...moves('refund'), ...send })(op)
      },
    })
    const handler = async (op: Op) => {
      await op.transaction(name('hold'), () => {}, { undo: () => shop.apply('release') })
      await op.effect(name('open'), {
        ...moves('in'),
        request: null,
        delivery: 'at-least-once',
        call: () => (provider === 'declines' ? refusal(402).call() : { id: 'A' }) as { id: string },
        undo: refund,
      })
      await write(name('offer'))(op)
      await op.waitFor(name('paid'), { timeoutMs: DAY_MS })
      await op.transaction(name('sell'), () => shop.apply('sell'), { undo: () => shop.apply('unsell') })
    }
    const kind = orderOf(shop, handler, { whenUnused: { [name('paid')]: refund }, whenRefused: 'park' })
    await kind.add(null)
    for (const act of ['work', ...story.split(' '), 'work']) {
      if (act === 'work') await workAll(shop)
      else if (act === 'cancel') await kind.cancel(shop.name.key)
      else await kind.deliver(shop.name.key, name('paid'), act).catch(() => shop.apply('throws'))
    }
    const { state } = (await shop.once.admin.show(shop.name)) ?? {}
    const entries = (await listed(shop)).length + (await listedWith(shop, refund)).length
    return [state, await stateOf(shop, refund), ...shop.done, entries].join()
  }

  test.for([
    ['refunds', 'A', 'succeeded,,sell,0'],
    ['refunds', 'A work B', 'succeeded,,sell,refund,0'],
    ['refunds', 'cancel work A', 'rejected,succeeded,release,refund,0'],
    ['refuses', 'A cancel', 'rejected,parked,release,0'],
    ['cancels', 'cancel', 'rejected,succeeded,release,0'],
    ['cancels', 'cancel work A', 'rejected,succeeded,release,throws,0'],
    ['declines', 'work', 'rejected,,release,0'],
  ] as const)('a checkout whose provider %s ends alike after "%s", whatever its steps are called', async (story) => {
    const [provider, acts, end] = story
    for (const name of [String, meaningless, misleading]) expect(await checkoutEnd(name, [provider, acts])).toBe(end)
  })
}
