import type { CallContext } from '../../../src/domain/effect/options.ts'

/** Makes a double read its key, as a real `keyed` call does. Otherwise it would not be repeated after a lost response. */
export function sendingKey<Request, Result>(
  call: (request: Request, context: CallContext) => Result,
): (request: Request, context: CallContext) => Result {
  return (request, { idempotencyKey, attempt, signal }) => call(request, { idempotencyKey, attempt, signal })
}
