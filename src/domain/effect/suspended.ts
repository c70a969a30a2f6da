/**
 * Suspended: an effect has neither a result nor a refusal yet, so its operation waits.
 *
 * @module
 */

import { isOnceError, OnceError } from '../../shared/errors.ts'

const SUSPENDED = Symbol.for('effectively-once.Suspended')

const callErrors = /* @__PURE__ */ new WeakSet<object>()

interface SuspendedOptions {
  readonly message?: string
  readonly cause?: unknown
  readonly isApplied?: boolean
  readonly isOutage?: boolean
  readonly atReceiver?: boolean
}

/**
 * The operation cannot go on now and is given back: the provider is not available (`processing`), or the fate or the
 * result of the effect is not known (`unknown`). Never an outcome, even when the handler catches it.
 */
export class Suspended extends Error {
  readonly state: 'processing' | 'unknown'
  readonly effect: string
  /** When it is worth coming back, milliseconds; null = only a person or a webhook can help. */
  readonly dueInMs: number | null
  /** A code or a name, for people. */
  readonly reason: string
  /** The effect has happened, and only its result is missing. */
  readonly isApplied: boolean
  /** The provider is throttling or down, which is no fault of the operation. */
  readonly isOutage: boolean
  /** The outage is that of one tenant's server. */
  readonly atReceiver: boolean

  constructor(
    effect: string,
    state: 'processing' | 'unknown',
    dueInMs: number | null,
    reason: string,
    { message, cause, isApplied = false, isOutage = false, atReceiver = false }: SuspendedOptions = {},
  ) {
    const text = message ?? `effect "${effect}" is ${state === 'unknown' ? 'unknown' : 'not done yet'}: ${reason}`
    super(text)
    setUnprintedCause(this, cause)
    if (typeof cause === 'object' && cause !== null) callErrors.add(cause)
    this.name = 'Suspended'
    this.effect = effect
    this.state = state
    this.dueInMs = dueInMs
    this.reason = reason
    this.isApplied = isApplied
    this.isOutage = isOutage
    this.atReceiver = atReceiver
    Object.defineProperty(this, SUSPENDED, { value: true })
  }

  /** True for errors of another installed copy of the package as well. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === 'object' && value !== null && SUSPENDED in value
  }
}

/** The error for the caller of an operation that waits for a provider. */
export function providerPending(message: string, cause: unknown): OnceError {
  const hint = 'Retry with the same key; if this lasts, check the service that the effect calls.'
  const error = new OnceError('TOO_BUSY', message, { hint })
  setUnprintedCause(error, cause)
  return error
}

/** The error for the caller of an operation that a bound on a call has parked. */
export function parkedByCall(reason: string, cause: unknown): OnceError {
  const error = new OnceError('OPERATION_PARKED', `The operation is parked: ${reason}`)
  setUnprintedCause(error, cause instanceof Suspended ? cause.cause : cause)
  return error
}

/** Whether `error` stands for a failed call, which its effect has reported. */
export function isFailedCall(error: unknown): boolean {
  if (error instanceof Suspended || callErrors.has(error as object)) return true
  return isOnceError(error, 'TOO_BUSY') && isFailedCall(error.cause)
}

/** Errors of HTTP clients hold credentials and bodies. Node.js prints a `cause` in full, unless it is an accessor. */
function setUnprintedCause(error: Error, cause: unknown): void {
  if (cause === undefined) return
  const set = (value: unknown) => Object.defineProperty(error, 'cause', { value, writable: true })
  Object.defineProperty(error, 'cause', { get: () => cause, set, configurable: true })
}
