/**
 * The option `weakKeys`: reports or refuses a key that ./weak-key.ts has found. Loaded by the first such key.
 *
 * @module
 */

import type { Attempt } from '../../contracts/store/operation.ts'
import { OnceError } from '../../shared/errors.ts'
import type { Engine } from './engine.ts'

interface WeakKey<Tx> {
  readonly weakness: string
  readonly rule: Engine<Tx>['weakKeys']
  /** The caller's transaction, which may hold the only connection. */
  readonly tx?: Tx | undefined
}

/** @throws {OnceError} IDEMPOTENCY_KEY_INVALID */
export async function treatWeakKey<Tx>(
  engine: Engine<Tx>,
  attempt: Attempt,
  { weakness, rule, tx }: WeakKey<Tx>,
): Promise<void> {
  if (rule === 'report') {
    const { scope } = attempt
    const message =
      `A key in the scope ${scope} is ${weakness}, so two intents may share it, and the second would not run. ` +
      "Use a random UUID for each new intent. Set weakKeys: 'refuse' to enforce that, or 'allow' if such keys are unique."
    engine.reporter.report('weak-key', message, scope, { operationId: attempt.id, quotes: scope })
  }
  if (rule !== 'refuse' || (await isInUse(engine, attempt, tx))) return
  throw new OnceError('IDEMPOTENCY_KEY_INVALID', `The key is ${weakness}, and weakKeys is 'refuse'`, {
    hint: 'Use a random UUID, or name the intent, as in invoice:8812.',
  })
}

/** Such a key passes: its caller would answer the refusal with a new key, and the work would run again. */
async function isInUse<Tx>(
  { store: { operations } }: Engine<Tx>,
  { id, partition }: Attempt,
  tx: Tx | undefined,
): Promise<boolean> {
  if (tx !== undefined) return (await operations.lookupIn(tx, id)) !== undefined
  return (await operations.running(id, partition)) || (await operations.lookup(id, partition)) !== undefined
}
