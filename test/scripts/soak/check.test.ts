/** The soak's checker, on hand-made histories: it must find every violation, and nothing else. */
import { describe, expect, test } from 'vitest'
import { check, type Facts } from '../../../scripts/soak/check.ts'
import type { Answered, Entry, Route } from '../../../scripts/soak/history.ts'

let at = 0
let calls = 0

/** A call and its answer. */
function call(
  key: string,
  result: Answered['result'],
  more: { readonly outcome?: string; readonly payload?: string; readonly route?: Route } = {},
): readonly Entry[] {
  const { outcome, payload = 'p', route = 'order' } = more
  calls += 1
  const answered = { kind: 'answered', at: (at += 1) + 1, call: calls, result, status: 201 } as const
  return [
    { kind: 'asked', at, call: calls, key, route, payload },
    outcome === undefined ? answered : { ...answered, outcome },
  ]
}

const outcome = (key: string, text: string, more: { payload?: string; route?: Route } = {}): readonly Entry[] =>
  call(key, 'outcome', { ...more, outcome: text })

const facts = (more: Partial<Facts> = {}): Facts => ({
  rows: new Map([['a', ['1']]]),
  effects: new Map(),
  stuck: [],
  jobWaits: () => false,
  messagesWait: false,
  committed: new Map(),
  arrivals: [],
  projected: [],
  ...more,
})

const message = (n: number) => ({ key: 'k', n })
const sent = (arrivals: readonly number[], projected: readonly number[]): Facts =>
  facts({
    committed: new Map([['k', 3]]),
    arrivals: arrivals.map(message),
    projected: projected.map(message),
  })
const GOOD = outcome('a', '1')

describe('nothing is wrong with', () => {
  test.each<readonly [string, readonly Entry[], Facts]>([
    ['an outcome that is stored and replayed', [...GOOD, ...call('a', 'open'), ...outcome('a', '1')], facts()],
    ['a mismatch in addition to the outcome', [...GOOD, ...call('a', 'mismatch', { payload: 'q' })], facts()],
    ['duplicates of the broker', GOOD, sent([1, 2, 1, 2, 3, 3], [1, 2, 3])],
    ['a message that came again after another', GOOD, sent([1, 2, 3], [1, 3, 2])],
    [
      'a charge that was applied and booked once',
      outcome('a', '1', { route: 'charge' }),
      facts({ effects: new Map([['a', 1]]) }),
    ],
  ])('%s', (_what, history, found) => {
    expect(check(history, found)).toEqual([])
  })
})

test.each<readonly [string, string, Partial<Facts>]>([
  ['a job without its booking', 'I12', { rows: new Map() }],
  ['a job between its booking and its outcome', 'I12', { rows: new Map([['a', ['charge-1']]]) }],
  ['a message on its way', 'I12', { committed: new Map([['k', 1]]) }],
  ['a double charge', 'I10 I12', { effects: new Map([['a', 2]]) }],
  ['a job that is gone', 'I2 I12', { rows: new Map(), jobWaits: () => false }],
])('while work is left, %s breaks %s', (_what, guarantees, more) => {
  const left = { stuck: ['message 1 is not published'], jobWaits: () => true, messagesWait: true }
  const found = check(outcome('a', '1', { route: 'job' }), facts({ ...left, effects: new Map([['a', 1]]), ...more }))
  expect([...new Set(found.map((one) => one.split(':')[0]))].join(' ')).toBe(guarantees)
})

describe('it sees', () => {
  test.each<readonly [string, string, readonly Entry[], Facts]>([
    ['I3', 'two outcomes of one key', [...GOOD, ...outcome('a', '2')], facts()],
    ['I3', 'an outcome that is not the one that is there', outcome('a', '2'), facts()],
    ['I2', 'an acknowledged outcome that is lost', GOOD, facts({ rows: new Map() })],
    ['I1', 'an effect that happened twice', GOOD, facts({ rows: new Map([['a', ['1', '2']]]) })],
    [
      'I1',
      'an effect without a request',
      GOOD,
      facts({
        rows: new Map([
          ['a', ['1']],
          ['b', ['2']],
        ]),
      }),
    ],
    ['I4', 'an outcome that was returned for two payloads', [...GOOD, ...outcome('a', '1', { payload: 'q' })], facts()],
    ['I4', 'a mismatch with nothing', [...GOOD, ...call('a', 'mismatch')], facts()],
    ['I12', 'a key without an outcome', call('a', 'open'), facts({ rows: new Map() })],
    ['I12', 'a message that waits forever', GOOD, facts({ stuck: ['message 1 is not published'] })],
    ['I7', 'a message that was not published', GOOD, sent([1, 3], [1, 2, 3])],
    ['I6', 'a message that was never committed', GOOD, sent([1, 2, 3, 4], [1, 2, 3])],
    ['I8', 'a message that came after a later one', GOOD, sent([1, 3, 2], [1, 2, 3])],
    ['I8', 'a message that was applied too late', GOOD, { ...sent([1, 2, 3], [1, 3, 2]), appliesInOrder: true }],
    ['I9', 'a message that was applied twice', GOOD, sent([1, 2, 3], [1, 2, 2, 3])],
    ['I9', 'a message that was not applied', GOOD, sent([1, 2, 3], [1, 2])],
    ['I10', 'a double charge', outcome('a', '1', { route: 'charge' }), facts({ effects: new Map([['a', 2]]) })],
    ['I10', 'a booking without a charge', outcome('a', '1', { route: 'job' }), facts()],
  ])('%s: %s', (guarantee, _what, history, found) => {
    expect(check(history, found).map((violation) => violation.split(':')[0])).toContain(guarantee)
  })
})
