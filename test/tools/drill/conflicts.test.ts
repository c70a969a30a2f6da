/** A 409 may ask for a retry, or may be final. */
import { describe, expect, test } from 'vitest'
import { type Ended, type Evidence, judge, type Verdict } from '../../../tools/drill/run/judge.ts'

const done: Ended = { delivery: 0, kind: 'done', answer: '201 ordered', reason: '' }
const refused: Ended = { delivery: 0, kind: 'refused', answer: '409 sold out', reason: '409 sold out' }

describe('R48: the verdict on a 409 that every retry gets', () => {
  test.each<readonly [Verdict, string, readonly Ended[], count: number, usual: Ended['kind'] | undefined]>([
    ['one effect', 'the answer to every sender, also without a fault', [refused, refused], 1, 'refused'],
    ['one effect', 'the answer of the first run, without a baseline', [refused], 1, undefined],
    ['RESPONSE DIFFERS', 'sent although the work succeeded', [refused], 1, 'done'],
    ['RESPONSE DIFFERS', 'sent to one sender of two', [done, refused], 1, 'done'],
    ['RESPONSE DIFFERS', 'another one than before', [refused, { ...refused, answer: '409' }], 1, 'refused'],
    ['STUCK', 'sent although nothing is done', [refused], 0, 'done'],
    ['LOST', 'never sent, and nothing is done', [done], 0, 'refused'],
    ['DUPLICATE', 'sent, and it is done twice', [refused], 2, 'refused'],
  ])('%s: %s', (verdict, _what, ended, count, usual) => {
    const evidence: Evidence = {
      ended,
      counts: { effects: count },
      expected: { effects: 1 },
      sameAnswers: true,
      usually: () => usual,
    }
    expect(judge(evidence)).toBe(verdict)
  })
})
