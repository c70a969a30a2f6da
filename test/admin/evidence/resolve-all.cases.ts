/** One act settles the calls in doubt of a kind. The cases hold on every store. */
import { randomUUID } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { type CallFacts, type CallsOfKind, createOnce, found, type LiveAdmin, notApplied } from '../../../src/index.ts'
import { ACT, type Place, SETTLE_MS } from './evidence.cases.ts'

const FACTS: Record<string, CallFacts | undefined> = {
  reference: { reference: '"direction":"in"}' },
  amount: { amount: 900, currency: 'EUR', direction: 'in' },
  direction: { direction: 'refund' },
}

interface Letters {
  readonly admin: LiveAdmin
  readonly calls: CallsOfKind
  readonly run: (key: string) => Promise<unknown>
  /** The keys that were sent a second time. */
  readonly again: () => string[]
}

/** A new kind with a job for each key, whose first call has got no answer. */
export async function lettersInDoubt(place: Place, keys: readonly string[]): Promise<Letters> {
  const once = createOnce({ store: place.store, ...place.options, quiet: true })
  onTestFinished(() => once.close())
  const sent: string[] = []
  const kind = once.define(`letter-${randomUUID()}`, {
    handler: (op, key: string) =>
      op.effect(key === 'other' ? 'other' : 'send', {
        request: null,
        delivery: 'at-most-once',
        facts: FACTS[key],
        settleAfterMs: SETTLE_MS,
        patienceMs: 0,
        call() {
          const isFirst = !sent.includes(key)
          sent.push(key)
          if (isFirst) throw Object.assign(new Error('no answer'), { status: 500 })
          return { id: randomUUID() }
        },
      }),
  })
  const run = (key: string): Promise<unknown> =>
    kind.run({ scope: kind.name, key, payload: key }).then(
      ({ value }) => value,
      (error: { code: string }) => error.code,
    )
  for (const key of keys) await run(key)
  return { admin: once.admin, calls: { kind: kind.name, effect: 'send' }, run, again: () => sent.slice(keys.length) }
}

export function resolveAllCases(open: () => Place): void {
  test('calls count as made after a dry run, except those with money, another name or another kind', async () => {
    const place = open()
    const keys = ['plain', 'reference', 'amount', 'direction', 'other']
    const { admin, calls, run, again } = await lettersInDoubt(place, keys)
    const otherKind = await lettersInDoubt(place, ['plain'])
    const settle = (confirm?: number) => admin.resolveAll(calls, found({ id: null }), { ...ACT, confirm })
    expect(await settle()).toMatchObject({ answer: 'planned', total: 2, done: 0, leftOut: { money: { count: 2 } } })
    expect(await settle(1)).toMatchObject({ answer: 'changed', total: 2, done: 0 })
    expect(await settle(2)).toMatchObject({ answer: 'resolved', done: 2 })
    expect(await settle()).toMatchObject({ total: 0 })
    await place.advance(60_000)
    const ends = []
    for (const key of keys) ends.push(await run(key))
    ends.push(await otherKind.run('plain'))
    expect(ends).toEqual([{ id: null }, { id: null }, ...Array(4).fill('OUTCOME_UNKNOWN')])
    expect(again()).toEqual([])
  })

  test('calls count as not made only when they can no longer arrive, and a payment never does', async () => {
    const place = open()
    const { admin, calls, run, again } = await lettersInDoubt(place, ['plain', 'amount'])
    expect(await admin.resolveAll(calls, notApplied(), ACT)).toMatchObject({
      total: 0,
      leftOut: { 'too-early': { count: 1 } },
    })
    await place.advance(SETTLE_MS)
    expect(await admin.resolveAll(calls, notApplied(), { ...ACT, confirm: 1 })).toMatchObject({ done: 1 })
    await place.advance(60_000)
    for (const key of ['plain', 'amount']) await run(key)
    expect(again()).toEqual(['plain'])
  })

  test('a process without the keys leaves every call that may be a payment', async () => {
    const place = open()
    const { calls } = await lettersInDoubt(place, ['amount'])
    await place.advance(SETTLE_MS)
    const { total, leftOut } = await createOnce({ store: place.store }).admin.resolveAll(calls, notApplied(), ACT)
    expect([total, Object.keys(leftOut)]).toEqual([0, [place.options?.encryption ? 'encrypted' : 'money']])
  })

  test('one id for many calls, and a filter without its effect, are refused', async () => {
    const { admin, calls } = await lettersInDoubt(open(), [])
    await expect(admin.resolveAll(calls, found({ id: 'm_1' }), ACT)).rejects.toThrow('one id cannot belong')
    await expect(admin.resolveAll({ kind: 'mail' } as never, notApplied(), ACT)).rejects.toThrow('name of an effect')
  })
}
