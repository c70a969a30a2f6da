import type { CallContext } from '../../src/index.ts'

/** For the double of a provider that takes keys: a `keyed` call is repeated only if it has read its key. */
export function readsKey<Request, Result>(
  call: (request: Request, context: CallContext) => Result,
): (request: Request, context: CallContext) => Result {
  return (request, context) => call(request, { ...context, idempotencyKey: context.idempotencyKey })
}
