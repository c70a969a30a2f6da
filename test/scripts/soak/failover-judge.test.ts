import { expect, test } from 'vitest'
import { type Loss, NO_LOSS } from '../../../scripts/soak/failover/cluster.ts'
import { faultsOf, REPORTED_LAG_MS } from '../../../scripts/soak/failover/faults.ts'
import { type Facts, judge, type Order, type Replacement } from '../../../scripts/soak/failover/judge.ts'
import type { Mark } from '../../../scripts/soak/failover/work.ts'
import { seededRandom } from '../../support/seeded-random.ts'

/** By its number, a job with this key sends a letter, and its receipt is `keyed`. */
const KEY = 'c0-6'
const RECEIPT = `${KEY}/receipt`
const mark = (step: Mark['step'], n = 0): Mark => ({ key: KEY, step, n, by: 'worker-1' })
const heard = (step: Mark['step'], n: number) => [mark(step, n), mark('heard', n), mark('applied', n)]
const RESERVED = [...heard('order', 1), ...heard('reserve', 2)]
const MARKS = [...RESERVED, ...heard('book', 3), mark('sale'), mark('shipped')]
const without = (step: Mark['step'], n = 0) => ({ marks: MARKS.filter((one) => one.step !== step || one.n !== n) })
const added = (one: Mark) => ({ marks: [...MARKS, one] })
const order = (change: Partial<Order>) => ({
  orders: [{ key: KEY, route: 'job', payload: 'keyed', answers: [1], after: 0, ...change } as const],
})
const made = (own: number, receipts = 1) => ({ calls: new Map(Object.entries({ [KEY]: own, [RECEIPT]: receipts })) })
const RIGHT: Facts = {
  ...order({}),
  ...made(1),
  replacements: [],
  marks: MARKS,
  published: new Set([1, 2, 3]),
  unknown: new Map(),
  isFinished: true,
}
const CALLS = { calls: [KEY, RECEIPT].map((reference) => ({ operationId: reference, reference, attempts: 1 })) }
const START = { ...CALLS, marks: [mark('order', 9)], operations: [KEY, RECEIPT] }
const route = (payload: string) => order({ route: 'charge', payload })
const unknownAfter = (count: number) => ({ ...made(0, 0), marks: RESERVED, unknown: new Map([[KEY, count]]) })

function replacement(loss: Partial<Loss>, more: Partial<Replacement> = {}): Replacement {
  const usual = { kind: 'reset', lagMs: REPORTED_LAG_MS, isReported: true } as const
  return { ...usual, loss: { ...NO_LOSS, isNone: false, ...loss }, ...more }
}
const lost = (loss: Partial<Loss>, more?: Partial<Replacement>) => ({ replacements: [replacement(loss, more)] })
const LOSSY = replacement(CALLS)
const SWITCH = replacement(NO_LOSS, { lagMs: 0, isReported: false })

test.for<readonly [string, string, Partial<Facts>]>([
  [
    'a job without its step',
    'steps',
    { marks: MARKS.filter(({ n }) => n !== 2), ...lost({ marks: [mark('reserve', 2)] }) },
  ],
  ['an event that was not published', 'relay', { published: new Set([1, 2]) }],
  ['an event that was not heard', 'listener', { ...without('heard', 1), ...lost({ marks: [mark('heard', 1)] }) }],
  ['a lost event that was heard', 'listener', { ...added(mark('heard', 9)), ...lost(START) }],
  ['an event that was not applied', 'consumer', without('applied', 1)],
  ['an event that was applied twice', 'consumer', added(mark('applied', 1))],
  ['an answer without a commit', 'answers', order({ answers: [9] })],
  ['a second sale, whatever was lost', 'sales', { ...added(mark('sale')), ...lost(START) }],
  ['a booking without a sale', 'sales', without('sale')],
  ['a sale without a booking', 'sales', { ...unknownAfter(1), ...lost(CALLS), marks: [...RESERVED, mark('sale')] }],
  ['a second shipment of a job that was kept', 'shipments', { ...added(mark('shipped')), ...lost(CALLS) }],
  ['a missing letter', 'calls', made(0)],
  ['a missing receipt', 'calls', made(1, 0)],
  ['a second letter of a job that was kept', 'calls', { ...made(2), ...lost(CALLS) }],
  ['a second letter after a short lag', 'calls', { ...made(2), ...lost(CALLS, { lagMs: 300, isReported: false }) }],
  ['a second letter after a restore', 'calls', { ...made(2), ...lost(CALLS, { kind: 'restore' }) }],
  ['a second letter of a job that ends unknown', 'calls', { ...unknownAfter(1), ...made(2, 0), ...lost(CALLS) }],
  ['a second letter whose record was never lost', 'calls', { ...made(2), ...lost({ ...START, calls: [] }) }],
  ['a second letter of a lost job that its worker remembers', 'calls', { ...made(2), ...lost(START) }],
  ['a third letter after one lost start', 'calls', { ...made(3), ...lost(START, { kind: 'restore' }) }],
  ["a second receipt by a listener's job", 'calls', { ...made(1, 2), ...lost({ ...CALLS, operations: [RECEIPT] }) }],
  ['a second call of a route that was kept', 'calls', { ...made(2), ...lost(CALLS), ...route('reconciled') }],
  ['a second keyed call, whatever was lost', 'calls', { ...made(2), ...lost(START), ...route('keyed') }],
  ['an unknown job after a switch without loss', 'unknown', { ...unknownAfter(1), replacements: [SWITCH] }],
  ['an unknown job before the first loss', 'unknown', { ...unknownAfter(1), replacements: [SWITCH, LOSSY] }],
  [
    'an unknown job that is younger than the last loss',
    'unknown',
    { ...unknownAfter(2), ...order({ after: 1 }), replacements: [LOSSY, SWITCH] },
  ],
  ['a second call of a route whose start was lost', 'calls', { ...made(2), ...lost(START), ...route('reconciled') }],
  ['a second letter of the backlog', 'calls', { calls: new Map([...made(1).calls, ['bulk-0/queued-7', 2]]) }],
  [
    'two jobs that need a person for one that ran',
    'price',
    { unknown: new Map(['bulk-0/queued-1', 'bulk-0/queued-2'].map((one) => [one, 1])), ...lost({ jobsRun: 1 }) },
  ],
  ['a loss without a warning', 'reports', lost({ marks: [mark('book', 9)] }, { isReported: false })],
  ['a restore without a warning', 'reports', lost({}, { kind: 'restore', lagMs: 1, isReported: false })],
  ['a warning without a loss', 'reports', lost(NO_LOSS, { lagMs: 0 })],
])('the judge finds %s', ([, rule, change]) => {
  expect(judge({ ...RIGHT, ...change }).map((finding) => finding.split(':')[0])).toEqual([rule])
})

test.for<readonly [string, Partial<Facts>]>([
  ['a run without a fault', {}],
  [
    'a second run of an order whose start a restore has lost',
    { ...made(2, 2), ...added(mark('shipped')), ...lost(START, { kind: 'restore' }) },
  ],
  ['an unknown job after a loss', { ...unknownAfter(2), replacements: [LOSSY, SWITCH] }],
  ['a lost commit of the consumer', { ...without('applied', 1), ...lost({ marks: [mark('applied', 1)] }) }],
  ['an answer whose commit was lost', { ...order({ answers: [9] }), ...lost(START) }],
  ['an unreported loss of the last second', lost({ marks: [mark('book', 9)] }, { lagMs: 500, isReported: false })],
  ['a missing step while work is left', { ...made(1, 0), marks: RESERVED, isFinished: false }],
])('the judge accepts %s', ([, change]) => {
  expect(judge({ ...RIGHT, ...change })).toEqual([])
})

test('seven fail-overs have a switch without loss, a lag below one second, a restart and a restore', () => {
  const faults = faultsOf(7, seededRandom(1), false).map(({ kind, lagMs }) => `${kind} ${lagMs}`)
  expect(faults).toEqual(expect.arrayContaining(['reset 0', 'silent 0', 'reset 300', 'restart 0', 'restore 3000']))
})
