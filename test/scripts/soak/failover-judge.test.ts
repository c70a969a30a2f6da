import { expect, test } from 'vitest'
import { type Loss, NO_LOSS } from '../../../scripts/soak/failover/cluster.ts'
import { REPORTED_LAG_MS } from '../../../scripts/soak/failover/faults.ts'
import { type Facts, judge, type Replacement } from '../../../scripts/soak/failover/judge.ts'
import type { Mark } from '../../../scripts/soak/failover/work.ts'

const KEY = 'c0-1'
const mark = (step: Mark['step'], n: number): Mark => ({ key: KEY, step, n, by: 'worker-1' })
const MARKS = (['order', 'reserve', 'book'] as const).flatMap((step, n) => [
  mark(step, n),
  mark('heard', n),
  mark('applied', n),
])
const without = (step: Mark['step'], n: number) => MARKS.filter((one) => one.step !== step || one.n !== n)
const job = (payload: string, answer = 0): Facts['requests'] => [{ key: KEY, route: 'job', payload, answers: [answer] }]
const RIGHT: Facts = {
  requests: job('reconciled'),
  replacements: [],
  marks: MARKS,
  published: new Set([0, 1, 2]),
  calls: new Map([[KEY, 1]]),
  invoices: ['fx_1', 'fx_2'],
  compared: { rows: [{ reference: KEY, isNamed: false }], marks: MARKS },
  isFinished: true,
}
const TWICE = { calls: new Map([[KEY, 2]]) }
const CALL = { calls: [{ operationId: 'a', effect: 'withoutKeys', reference: KEY, attempts: 1 }] }
const compared = (isNamed: boolean, marks: Mark[]) => ({ compared: { rows: [{ reference: KEY, isNamed }], marks } })

function lost(loss: Partial<Loss>, more: Partial<Replacement> = {}): Partial<Facts> {
  const usual = { kind: 'reset', lagMs: REPORTED_LAG_MS, isReported: true } as const
  return { replacements: [{ ...usual, loss: { ...NO_LOSS, isNone: false, ...loss }, ...more }] }
}

test.for<readonly [string, string, Partial<Facts>]>([
  ['a job without its step', 'steps', { marks: without('reserve', 1), ...lost({ marks: [mark('reserve', 1)] }) }],
  ['an event that was not published', 'relay', { published: new Set([0, 1]) }],
  ['an event that was not heard', 'listener', { marks: without('heard', 1), ...lost({ marks: [mark('heard', 1)] }) }],
  ['an event that was not applied', 'consumer', { marks: without('applied', 1) }],
  ['an event that was applied twice', 'consumer', { marks: [...MARKS, mark('applied', 1)] }],
  ['an answer without a commit', 'answers', { requests: job('keyed', 9) }],
  ['a missing call', 'calls', { calls: new Map() }],
  ['a second call whose record was kept', 'calls', { ...TWICE, ...lost({ marks: [mark('book', 9)] }) }],
  ['a third call after one loss', 'calls', { calls: new Map([[KEY, 3]]), ...lost(CALL) }],
  ['a second keyed call', 'calls', { ...TWICE, ...lost(CALL), requests: job('keyed') }],
  ['a second call of a job that the backup has', 'calls', { ...TWICE, ...lost(CALL, { kind: 'restore' }) }],
  ['a loss without a warning', 'reports', lost({ marks: [mark('book', 9)] }, { isReported: false })],
  ['a warning without a loss', 'reports', lost(NO_LOSS, { lagMs: 0 })],
  ['an order with the charge of another', 'sequences', { invoices: ['fx_1', 'fx_1'] }],
  ['a call of lost work that `compare` does not name', 'compare', compared(false, [])],
  ['a call of finished work that `compare` names', 'compare', compared(true, MARKS)],
])('the judge finds %s', ([, rule, change]) => {
  expect(judge({ ...RIGHT, ...change }).map((finding) => finding.split(':')[0])).toEqual([rule])
})

test.for<readonly [string, Partial<Facts>]>([
  ['a run without a fault', {}],
  ['a second call whose record was lost', { ...TWICE, ...lost(CALL) }],
  ['a lost commit of the consumer', { marks: without('applied', 1), ...lost({ marks: [mark('applied', 1)] }) }],
  ['an answer whose commit was lost', { requests: job('keyed', 9), ...lost({ marks: [mark('order', 9)] }) }],
  ['an unreported loss of the last second', lost({ marks: [mark('book', 9)] }, { lagMs: 500, isReported: false })],
  ['a missing step while work is left', { marks: without('book', 2), isFinished: false }],
  ['a call of lost work that `compare` names', compared(true, [])],
])('the judge accepts %s', ([, change]) => {
  expect(judge({ ...RIGHT, ...change })).toEqual([])
})
