/** A provider can recognise a repeat only by a key that the call has sent. */

import { runInNewContext } from 'node:vm'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { cannotReadKey } from '../../../src/domain/effect/key-use.ts'
import { type CallContext, type EffectOptions, found, notApplied } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { readsKey } from '../../support/reads-key.ts'
import { ACT, Gate, Shop } from '../job/cancel/cancel.cases.ts'
import { answer, type Call, keyOf, listed, POLL, SOON, WAITS } from './failure-setup.ts'

type Options = Partial<EffectOptions<null, string>> & { readonly call: Call }

const UNKNOWN = { code: 'OUTCOME_UNKNOWN' }
const lost = () => Promise.reject(new TypeError('fetch failed', { cause: { code: 'ECONNRESET' } }))

/** The provider's first answer is `first`, and each later one is a charge. */
function provider(first: () => Promise<string> | string) {
  return vi.fn<() => Promise<string> | string>(() => 'charge').mockImplementationOnce(first)
}

function order(options: Options) {
  const store = memory()
  const shop = new Shop(store)
  const charge = { request: null, delivery: 'keyed', patienceMs: 0, ...options } as const
  const kind = shop.define((op) => op.effect('charge', charge), SOON)
  const run = () => kind.run(shop.job, WAITS)
  return { store, shop, run, runTwice: () => run().catch(run) }
}

describe('a keyed call that has left its key unread', () => {
  test.for<[string, () => Promise<string> | string, Partial<Options>?]>([
    ['a lost response', lost],
    ['a 500', () => answer(500)],
    ['a 503', () => answer(503)],
    ['a time-out', () => new Promise(() => {}), { timeoutMs: 1 }],
    ['a 200 that cannot be parsed', () => new Response('<html>').json() as Promise<string>],
  ])('I10: is not repeated after %s', async ([, first, options]) => {
    const send = provider(first)
    // The source of this call proves nothing, so the next owner needs the stored evidence.
    const { shop, runTwice } = order({ call: (..._all) => send(), ...options })
    await expect(runTwice()).rejects.toMatchObject(UNKNOWN)
    expect(send).toHaveBeenCalledOnce()
    expect(await shop.once.admin.unfinished()).toMatchObject([{ unknownEffects: [await keyOf(shop)] }])
    expect(shop.warnings.map(({ code }) => code)).toContain('effect-key-unused')
  })

  test('I10: is not repeated by an owner that has patience left', async () => {
    const send = provider(() => answer(503, { 'retry-after': '0' }))
    await expect(order({ call: () => send(), patienceMs: 600_000 }).run()).rejects.toMatchObject(UNKNOWN)
    expect(send).toHaveBeenCalledOnce()
  })

  test.for<[string, () => Promise<string> | string, Partial<Options>?]>([
    ['after a 429', () => answer(429)],
    ['with the option key', lost, { key: 'invoice-7' }],
    ['after reconcile has not found it', lost, { reconcile: () => notApplied(), settleAfterMs: 0 }],
  ])('is repeated %s, and is not listed', async ([, first, options]) => {
    const send = provider(first)
    const { shop, runTwice } = order({ call: () => send(), ...options })
    expect([(await runTwice()).value, send.mock.calls.length, await listed(shop)]).toEqual(['charge', 2, []])
  })

  test('is repeated after a person has proven that it was not applied', async () => {
    const send = provider(lost)
    const { shop, run } = order({ call: () => send(), settleAfterMs: 0 })
    await expect(run()).rejects.toMatchObject(UNKNOWN)
    await shop.once.admin.resolve(await keyOf(shop), notApplied(), ACT)
    expect([(await run()).value, send.mock.calls.length, await listed(shop)]).toEqual(['charge', 2, []])
  })

  test('gets the result that reconcile finds', async () => {
    const send = provider(lost)
    const { runTwice } = order({ call: () => send(), reconcile: () => found('first') })
    expect([(await runTwice()).value, send.mock.calls.length]).toEqual(['first', 1])
  })

  test('I11: is listed if it succeeds as the repeat of an attempt with the key', async () => {
    const { shop, runTwice } = order({
      call: (_, context) => (context.attempt === 1 && context.idempotencyKey ? lost() : 'charge'),
    })
    expect([(await runTwice()).value, await listed(shop)]).toEqual(['charge', [false]])
  })
})

describe('after a takeover', () => {
  type Send = (...sent: unknown[]) => Promise<string>
  const helper = (send: Send, { signal }: Partial<CallContext>) => send(signal)
  const isUnread = async (shop: Shop) => (await shop.steps())[0]?.effect?.evidence?.includes('ignoresKey')

  /** The first owner loses its lease during its call, after it has stored that the key is unread. */
  async function takenOver(callWith: (send: Send) => Call) {
    const gate = new Gate()
    onTestFinished(gate.open)
    const send = vi.fn<Send>(() => gate.pass().then(() => 'charge'))
    const { store, shop, run } = order({ call: callWith(send), timeoutMs: 3_600_000 })
    run().catch(() => {})
    await gate.reached
    await expect.poll(() => isUnread(shop), POLL).toBe(true)
    store.database.advance(600_000)
    return { send, run }
  }

  test.for<[string, (send: Send) => Call]>([
    ['(request)', (send) => (request) => send(request)],
    [
      '(request, { signal })',
      (send) =>
        (request, { signal }) =>
          send(request, signal),
    ],
    [
      '(request, context = {})',
      (send) => {
        const call = (request: null, context: Partial<CallContext> = {}) => send(request, context.signal)
        return call
      },
    ],
    ['a context that goes to a helper', (send) => (_, context) => helper(send, context)],
  ])('I10: a call with %s is not repeated', async ([, callWith]) => {
    const { send, run } = await takenOver(callWith)
    await expect(run()).rejects.toMatchObject(UNKNOWN)
    expect(send).toHaveBeenCalledOnce()
  })

  test('I10: the source alone prevents the repeat if the first owner has stored nothing', async () => {
    const shop = new Shop(memory())
    const pay = (call: Call) =>
      shop.once.run(shop.job, (op) => op.effect('charge', { request: null, delivery: 'keyed', patienceMs: 0, call }))
    // An attempt that reads its key leaves the same step as an owner that dies before its write.
    await expect(pay(readsKey(lost))).rejects.toBeDefined()
    const send = vi.fn(() => 'charge')
    await expect(pay(() => send())).rejects.toMatchObject(UNKNOWN)
    expect(send).not.toHaveBeenCalled()
  })

  test('a call that reads its key late, after other work, is repeated with that key', async () => {
    const token = new Gate()
    const gate = new Gate()
    onTestFinished(gate.open)
    const keys: string[] = []
    const call: Call = async (_, context) => {
      await token.pass()
      keys.push(context.idempotencyKey)
      return await gate.pass().then(() => 'charge')
    }
    const { store, shop, run } = order({ call, timeoutMs: 3_600_000 })
    run().catch(() => {})
    await expect.poll(() => isUnread(shop), POLL).toBe(true)
    token.open()
    await expect.poll(() => isUnread(shop), POLL).toBe(false)
    store.database.advance(600_000)
    expect([(await run()).value, keys, await listed(shop)]).toEqual(['charge', [keys[0], keys[0]], []])
  })
})

describe('the source of a call', () => {
  /** From text, because the compiler of the tests would rewrite the source. */
  async function judge(source: string) {
    let isRead = false
    const context = {
      signal: null,
      attempt: 1,
      get idempotencyKey() {
        isRead = true
        return 'key'
      },
    }
    const globals = { NAME: 'idempotencyKey', use: () => {}, send: (_: unknown, given: object) => ({ ...given }) }
    const call = runInNewContext(`(${source})`, globals) as (...given: unknown[]) => unknown
    await call({}, context)
    return { isRead, cannotRead: cannotReadKey(call) }
  }

  test.for([
    '() => use()',
    'request => use(request)',
    'async request => use(request)',
    'async (request) => use(request)',
    '(request,\n) => use(request)',
    '({ to, items: [first] = [], from }) => use(to, first, from)',
    '(request, { signal }) => use(request, signal)',
    '(request, { signal, attempt } = {}) => use(request, signal, attempt)',
    '(request, context) => use(request)',
    '(request, context = {}) => use(request, context.signal, context?.attempt)',
    'async function charge(request, context) { use(context.signal) }',
    '{ async call(request) { use(request) } }.call',
  ])('proves that %j cannot read the key', async (source) => {
    expect(await judge(source)).toEqual({ isRead: false, cannotRead: true })
  })

  test.for([
    '(request, { idempotencyKey }) => use(request)',
    '(request, { signal, ...rest }) => use(rest)',
    '(request, { [NAME]: key }) => use(key)',
    '(request, { [NAME] : key }) => use(key)',
    '(request, context) => context[NAME]',
    '(request, context) => send(request, context)',
    '(request, context = {}) => send(request, { ...context })',
    '(request, context) => use(context.signal, send(request, context))',
    '({ to, from }, context) => send(to, context)',
    '({ list: [to, from] = [] }, context) => send(to, context)',
    '(request = { a: 1, b: 2 }, context) => send(request, context)',
    '(request = use(1, 2), context) => send(request, context)',
    "(request = ',', context) => send(request, context)",
    '(request /* , unused */, context) => send(request, context)',
    '(request, context, all = context) => send(request, all)',
    '(request, context, { [NAME]: key } = context) => use(key)',
    '(request, context, { ...all } = context) => use(all)',
    '(a,$)=>send(a,$)',
    '(...all) => send(...all)',
    'function (request) { return send.apply(this, arguments) }',
    '{ async call(request, context) { send(request, context) } }.call',
    'send.bind(null)',
    'new Proxy((request) => use(request), { apply: (_, self, all) => send(...all) })',
  ])('proves nothing for %j, which reads the key', async (source) => {
    expect(await judge(source)).toEqual({ isRead: true, cannotRead: false })
  })
})
