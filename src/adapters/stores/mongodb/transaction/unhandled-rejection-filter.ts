/**
 * Unawaited calls: an error that only the guarded transaction causes ends its request, and must not end the process too.
 *
 * Hooks of Mongoose often start calls without `await`. The rejected promise is then that of the application's async function, which
 * the store cannot reach. A listener for `unhandledRejection` would silence all other rejections, and would not stop the
 * application's own listener from exiting. So `process.emit` is wrapped, at the first such error.
 *
 * @module
 */

import { type WorkInTransaction, workInTransaction } from '../../../../domain/transaction/current-work.ts'
import { causeOf } from '../../../../shared/error-text.ts'
import { isOnceError } from '../../../../shared/errors.ts'
import { processWide } from '../../../../shared/process-wide.ts'
import { classify, hasLabel, nameOf } from '../connection/classify.ts'

interface FailedCall {
  readonly name: string
  readonly error: Error
  readonly work: WorkInTransaction
}

interface Filter {
  /** Undefined without `joinMongoose`. */
  isOn?: boolean
  /** By their errors. Undefined until the filter is installed. */
  calls?: WeakMap<object, FailedCall>
}

const WRAPPERS_MAX = 4
/** The driver's errors for a call after the end of the transaction. */
const SESSION_ENDED =
  /^Mongo\w+: (Cannot use a session that has ended|Use of expired sessions|Unable to acquire server session)/
const OWN_CODES: readonly unknown[] = ['NOT_A_TRANSACTION', 'STORE_UNAVAILABLE', 'TOO_BUSY']

const filter = /* @__PURE__ */ processWide('mongodb rejection filter', (): Filter => ({}))

/** All calls of `joinMongoose` share the wrapper of `process.emit`, so a call with `filterRejections: false` turns it off for the process. */
export function allowFilter(isAllowed: boolean): void {
  filter.isOn = isAllowed && filter.isOn !== false
}

/**
 * Returns the error to throw for a call in a guarded transaction.
 *
 * @param name - Of the call, for the warning: `orders.updateOne`.
 */
export function tagIfTransactionError(thrown: unknown, name: string): unknown {
  const work = workInTransaction()
  if (filter.isOn !== true || work === undefined || !isTransactionError(thrown)) return thrown
  filter.calls ??= installFilter()
  // One conflict fails all calls that wait, and the warning must name the right one.
  const error = filter.calls.has(thrown) ? copyOf(thrown) : thrown
  filter.calls.set(error, { name, error, work })
  return error
}

/** A call outside a transaction meets none of these. */
function isTransactionError(error: unknown): error is Error {
  if (!(error instanceof Error)) return false
  // A bulk write keeps only the members of our error.
  if (OWN_CODES.includes(Reflect.get(error, 'code')) || SESSION_ENDED.test(String(error))) return true
  return ['conflict', 'aborted'].includes(classify(error)) || hasLabel(error, 'TransientTransactionError')
}

function copyOf(error: Error): Error {
  const members = { ...Object.getOwnPropertyDescriptors(error), stack: { value: error.stack, writable: true } }
  return Object.create(Reflect.getPrototypeOf(error), members) as Error
}

function installFilter(): WeakMap<object, FailedCall> {
  const emit = Reflect.get(process, 'emit') as (...given: unknown[]) => boolean
  Reflect.set(process, 'emit', function (this: unknown, ...given: unknown[]) {
    const call = given[0] === 'unhandledRejection' && filter.isOn ? callBehind(given[1], 0) : undefined
    // An error that has left the work was awaited. The rejection is then that of a whole operation.
    if (call === undefined || (isOnceError(call.error) && call.work.thrown === given[1]))
      return Reflect.apply(emit, this, given)
    warnOf(call)
    return true
  })
  return new WeakMap()
}

/** Mongoose wraps the error of a validator's query in `errors` and `reason`. */
function callBehind(error: unknown, depth: number): FailedCall | undefined {
  if (!(error instanceof Error) || depth > WRAPPERS_MAX) return undefined
  const call = filter.calls?.get(error)
  if (call !== undefined || isOnceError(error)) return call
  const { cause, reason, errors } = error as { cause?: unknown; reason?: unknown; errors?: object }
  const calls = Object.values(errors ?? [cause ?? reason]).map((inner) => callBehind(inner, depth + 1))
  return calls.includes(undefined) ? undefined : calls[0]
}

function warnOf({ name, error, work }: FailedCall): void {
  work.origin?.reporter.report(
    'call-not-awaited',
    `A call (${name}) failed because of the guarded transaction, and no code awaited it or caught its error. ` +
      `Await it, also in a hook (forEach does not wait), or start it with outside(). Cause: ${isOnceError(error) ? causeOf(error) : nameOf(error)}`,
    name,
  )
}
