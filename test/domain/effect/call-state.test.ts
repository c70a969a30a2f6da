import { expect, test } from 'vitest'
import { LOOKS_PROVEN, LOOKS_REFUTED } from '../../../src/contracts/store/job/step-formats.ts'
import { after, beginning, type CallState, type EffectEvent } from '../../../src/domain/effect/call-state.ts'
import type { AnswerKind } from '../../../src/domain/provider/index.ts'

const failed = (kind: AnswerKind, decides: 'attempt' | 'effect' = 'attempt'): EffectEvent => ({
  kind: 'failed',
  failure: { kind, decides },
})

test.each<[claim: string, before: Partial<CallState>, event: EffectEvent, changes: Partial<CallState>]>([
  [
    'an attempt resets the looks',
    { looks: 2 },
    { kind: 'counted', atMs: 9 },
    { attempts: 2, looks: 0, lastAttemptMs: 9 },
  ],
  [
    'a new key is young and unspoiled',
    { keySpoiled: 'useless' },
    { kind: 'newKey', providerKey: 'b', atMs: 9 },
    { providerKey: 'b', keyGeneration: 1, keySpoiled: false, firstAttemptMs: 9 },
  ],
  ['an expired key is older than any limit', {}, { kind: 'keyExpired' }, { firstAttemptMs: Number.NEGATIVE_INFINITY }],
  ['one look leaves the doubt', { doubt: true }, { kind: 'looked' }, { looks: 1 }],
  ['a proof ends the doubt', { doubt: true }, { kind: 'proven' }, { doubt: false, proven: true, looks: LOOKS_PROVEN }],
  ['an ambiguous failure outdates a proof', { proven: true }, failed('ambiguous'), { doubt: true, proven: false }],
  ['a transient failure keeps a proof', { proven: true }, failed('transient'), {}],
  ['a transient failure keeps earlier doubt', { doubt: true }, failed('transient'), {}],
  ['a failure of the whole effect ends the doubt', { doubt: true }, failed('transient', 'effect'), { doubt: false }],
  ['a refusal without doubt is final', {}, failed('refused'), { refused: true }],
  ['a refusal of one attempt is not final after doubt', { doubt: true }, failed('refused'), {}],
  [
    'a stored failure after a proof only spoils the key',
    { proven: true },
    failed('storedFailure'),
    { keySpoiled: 'useless' },
  ],
  [
    '"applied" refutes later looks',
    {},
    failed('applied'),
    { doubt: true, keySpoiled: 'applied', looks: LOOKS_REFUTED },
  ],
  ['a spoiled key keeps its first reason', { keySpoiled: 'applied' }, failed('mismatch'), { doubt: true }],
])('I10, I11: %s', (_claim, before, event, changes) => {
  const known = Object.freeze({ ...beginning('a', 1), ...before })
  expect(after(known, event)).toEqual({ ...known, ...changes })
})
