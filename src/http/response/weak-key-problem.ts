import type { Attempt } from '../../contracts/store/operation/operation-store.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { treatWeakKey } from '../../domain/operation/weak-key.ts'
import { isOnceError } from '../../shared/errors.ts'
import type { Policy } from '../policy.ts'
import { weaknessOfSent } from '../request/weak-key.ts'
import { type ProblemResponse, problemOf } from './problem.ts'

/** Applies the route's `weakKeys`. Undefined if the request may go on. */
export async function problemOfWeakKey(
  engine: Engine<unknown>,
  policy: Policy<never>,
  key: string,
  attempt: Attempt,
): Promise<ProblemResponse | undefined> {
  const weakness = weaknessOfSent(key)
  if (weakness === undefined) return undefined
  try {
    await treatWeakKey(engine, attempt, { weakness, rule: policy.weakKeys })
    return undefined
  } catch (error) {
    if (!isOnceError(error, 'IDEMPOTENCY_KEY_INVALID')) throw error
    const detail = 'The key is too easy to repeat by accident. Send a new random UUID for each intent.'
    return problemOf(error, policy.problems, { detail, members: { reason: 'weak' } })
  }
}
