/**
 * Late writes: after a rollback, the code of that work or inner transaction writes nothing, and its error does not end the process.
 *
 * A framework may start a timer for all customers during one request, and the timer keeps that context. So the refusal ends after some
 * seconds if no retry can repeat the writes. Otherwise a warning says that it stays.
 *
 * The rejected promise is often that of the application's async function, which the package cannot reach. So the error is
 * intercepted when it reaches the process.
 *
 * @module
 */

import { interceptUnhandled } from '../../patches/unhandled-errors.ts'
import { causeOf } from '../../shared/error-text.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { processWide } from '../../shared/process-wide.ts'
import type { Reporter } from '../../shared/reporter.ts'
import { isError } from '../../shared/unknown-values.ts'

/** The members of a work (./current-work.ts) that show a rollback. */
export interface Undoable {
  readonly isUndone?: boolean
  readonly undoneAtMs?: number
  readonly isFinal?: boolean
  readonly route?: (() => string) | undefined
  readonly thrown?: unknown
  readonly buffer?: { isInUndoneCallback(): boolean } | undefined
  readonly branches?: { hasLateCaller(): boolean } | undefined
  readonly origin?: { readonly reporter: Reporter } | undefined
}

interface FailedCall {
  /** For the warning: `orders.updateOne`. */
  readonly name: string
  readonly cause: string
  readonly work: Undoable
  readonly isOurs: boolean
}

interface Filter {
  /** Set by `joinMongoose`. Only false stops the filter for late writes. */
  isOn?: boolean
  /** By their errors. */
  readonly calls: WeakMap<object, FailedCall>
  last?: FailedCall
}

const WRAPPERS_MAX = 4
/** The branches of a handler end within this time. Code that runs later has a life of its own. */
const BRANCHES_MS = 5_000
export const OUTSIDE_HINT = 'Use outside() for a write that must stay.'
export const LATE_HINT: string = `Wait for all branches, for instance with Promise.allSettled(). ${OUTSIDE_HINT}`

export const filter: Filter = /* @__PURE__ */ processWide('rejection filter', () => ({ calls: new WeakMap() }))

/** Whether the caller has outlived the rollback of one of the work's inner transactions. */
export function isLateBranch(work: Undoable): boolean {
  return work.buffer?.isInUndoneCallback() === true || work.branches?.hasLateCaller() === true
}

export function isRolledBack(work: Undoable): boolean {
  return !mayWriteAgain(work) && (work.isUndone === true || isLateBranch(work))
}

export function mayWriteAgain(work: Undoable): boolean {
  return work.isFinal === true && isLongOver(work)
}

function isLongOver({ undoneAtMs }: Undoable): boolean {
  return undoneAtMs !== undefined && performance.now() - undoneAtMs > BRANCHES_MS
}

export function lateWrite(work: Undoable, name = 'a query'): OnceError {
  if (isLongOver(work)) reportLastingRefusal(work)
  const message = `A call (${name}) was not sent: its request, message, step or transaction has failed or was rolled back`
  return filtered(new OnceError('NOT_A_TRANSACTION', message, { hint: LATE_HINT }), work, name)
}

function reportLastingRefusal({ origin, route }: Undoable): void {
  const name = route?.() ?? 'A transaction, message or step'
  origin?.reporter.report(
    'timer-refused',
    `${name} has failed and left code behind, such as a timer. Its writes stay refused, because a retry would double them. ` +
      'If that code serves other work too, restart this process, and start the code before the first request or in outside()',
    name,
  )
}

/** If no code handles this error, it becomes a warning. */
export function filtered<E extends Error>(error: E, work: Undoable, name: string, cause: string = causeOf(error)): E {
  if (filter.isOn === false) return error
  interceptUnhandled(reportIfNotAwaited)
  filter.last = { name, cause, work, isOurs: isOnceError(error) }
  filter.calls.set(error, filter.last)
  return error
}

function reportIfNotAwaited(error: unknown): boolean {
  const call = filter.isOn === false ? undefined : callBehind(error, 0)
  // An error that has left the work was awaited. The rejection is then that of a whole operation.
  if (call === undefined || (call.isOurs && call.work.thrown === error)) return false
  call.work.origin?.reporter.report(
    'call-not-awaited',
    `A call (${call.name}) failed because of the guarded transaction, and no code awaited it or caught its error. ` +
      `Await it, also in a hook (forEach does not wait), or start it with outside(). Cause: ${call.cause}`,
    call.name,
  )
  return true
}

/** Mongoose wraps the error of a validator's query in `errors` and `reason`. Prisma and MikroORM keep only the message. */
function callBehind(error: unknown, depth: number): FailedCall | undefined {
  if (!isError(error) || depth > WRAPPERS_MAX) return undefined
  const call = filter.calls.get(error) ?? (String(error).includes(OUTSIDE_HINT) ? filter.last : undefined)
  if (call !== undefined || isOnceError(error)) return call
  const { cause, reason, errors } = error as { cause?: unknown; reason?: unknown; errors?: object }
  const calls = Object.values(errors ?? [cause ?? reason]).map((inner) => callBehind(inner, depth + 1))
  return calls.includes(undefined) ? undefined : calls[0]
}
