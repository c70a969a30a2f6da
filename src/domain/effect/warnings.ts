/**
 * Warnings about calls to providers. docs/reference/warnings.md lists their codes.
 *
 * No caller and no `onEvent` of a worker sees a single attempt, so these are always reported.
 *
 * @module
 */

import { commandOf, LIST } from '../../shared/cli-command.ts'
import { causeOf } from '../../shared/error-text.ts'
import { isOnceError } from '../../shared/errors.ts'
import type { Identity } from '../../shared/events/event.ts'
import type { WarningFacts } from '../../shared/logger.ts'
import type { Reporter } from '../../shared/reporter.ts'
import { failureText } from '../provider/failure-text.ts'
import type { ProviderProfile } from '../provider/index.ts'
import { type CallFailure, isDenied } from './outage.ts'

/** The operation that makes a call. */
export interface Caller {
  readonly reporter: Reporter
  readonly operationId: string
  /** For events, with `identify`. */
  readonly identity?: Identity | undefined
}

interface Effect {
  readonly name: string
  readonly profile: ProviderProfile
  readonly timeoutMs: number
  readonly warnAfterMs: number
}

const TOO_MANY_REQUESTS = 429
/** The default of undici's `headersTimeout` and `bodyTimeout`. */
const FETCH_LIMIT_MS = 300_000
const FETCH_LIMIT =
  'fetch gives up after five minutes of silence (headersTimeout), so stream a longer answer or pass a dispatcher'
/** Effects whose recovery is awaited. Names may contain ids, so there can be any number of them. */
const FAILING_MAX = 100

/** The first cause of each failing effect. It stands for the outage, so that one line ends it. */
const failing = new WeakMap<Reporter, Map<string, string>>()

export function reportFailure(caller: Caller, effect: Effect, call: CallFailure, isDecline: boolean): void {
  const { failure, error, receivers } = call
  if (receivers === 'one') caller.reporter.events.errors.withhold(error)
  else if (failure.kind !== 'applied' && !isDecline) {
    const passedAs = failure.kind === 'refused' ? 'effect-refused' : 'provider-failed'
    caller.reporter.events.errors.failed(passedAs, factsOf(caller, effect, error))
  }
  // Both are answers: the handler gets the refusal or the result.
  if (failure.kind === 'refused' || failure.kind === 'applied') return
  const { reporter } = caller
  const code = String(failure.status ?? failure.codes[0])
  // The success of another receiver does not end this trouble.
  const about = receivers === 'one' ? `${effect.name} receiver ${code}` : outageOf(reporter, effect, code)
  const cause = `The call of ${named(caller, effect)} failed: ${failureText(effect.profile, error)}`
  const cure = isOnceError(error) && receivers === undefined ? '' : `. ${cureOf(call)}`
  const doubt = failure.kind === 'transient' ? '' : '. It may have taken effect, so do not repeat it by hand'
  reporter.failed('provider-failed', cause + cure + doubt, about, factsOf(caller, effect, error))
}

function outageOf(reporter: Reporter, { name }: Effect, code: string): string {
  const causes = failing.get(reporter) ?? new Map<string, string>()
  if (causes.size >= FAILING_MAX) causes.clear()
  const first = causes.get(name) ?? code
  failing.set(reporter, causes.set(name, first))
  return code === first ? name : `${name} ${code}`
}

function cureOf({ failure, error, receivers, isUnanswered }: CallFailure): string {
  const { kind, status, codes } = failure
  if (codes.includes('PRIVATE_ADDRESS')) return 'If the receiver belongs in your own network, set publicOnly: false'
  if (receivers === 'one') return "The receiver's owner has to mend that; a job retries the call meanwhile"
  if (receivers === 'many') return 'Several receivers fail and none succeeds, so check your network and your signer'
  if (isDenied(failure)) return 'Check the API key that call sends, and its permissions'
  if (status === TOO_MANY_REQUESTS) return 'Lower the concurrency, or ask the provider for a higher limit'
  if (kind === 'mismatch') return 'The provider knows its key with other data: send only the stored request in call'
  if (status !== undefined) return 'Check the status of the provider'
  if (isUnanswered === true) return `Check the provider, and the time limit of your client. ${FETCH_LIMIT}`
  // By its name, because an error of `fetch` comes from another realm under Jest.
  if ((error as Partial<Error> | null | undefined)?.name === 'SyntaxError')
    return 'The response may not be JSON. If you need no result, end call with `return response.ok ? null : response`'
  return codes.length > 0 ? 'Check the address of the provider, and that it is up' : 'Check the code of call'
}

export function reportKeyUnused(caller: Caller, effect: Effect, kind = ''): void {
  const cause = `The call of ${named(caller, effect)} is 'keyed', but has not read idempotencyKey, or has sent its requests without it. So it is not repeated after a lost response, and needs reconcile or a person`
  const next =
    "Send idempotencyKey, or give the key that you send as the option key. If the provider takes no keys, choose the delivery 'at-least-once' or 'at-most-once'"
  caller.reporter.report('effect-key-unused', `${cause}. ${next}`, `${kind} ${effect.name}`, factsOf(caller, effect))
}

export function reportRefusalInDoubt({ reporter, operationId }: Caller, name: string): void {
  const cause = `The provider refuses effect "${name}" of operation ${operationId}, but an earlier attempt may have taken effect, so the call is retried`
  const next =
    "If this refusal proves that no attempt with the key took effect, give the profile a rule with decides: 'effect'"
  reporter.failed('refusal-in-doubt', `${cause}. ${next}`, name, { operationId, effect: name })
}

export function reportResultDropped({ reporter, operationId }: Caller, effect: string, bytesMax: number): void {
  const cause = `The result of effect "${effect}" of operation ${operationId} has more than ${bytesMax} bytes, and is not stored`
  const next =
    'After a wait or a crash the operation needs `reconcile` or a person. Select the fields that you need with keep'
  reporter.failed('result-dropped', `${cause}. ${next}`, effect, { operationId, effect })
}

export function reportSuccess({ reporter }: Caller, { name }: Effect): void {
  if (failing.get(reporter)?.delete(name) !== true) return
  reporter.recovered('provider-failed', `Calls of effect "${name}" succeed again`, name)
}

export function reportSlow(caller: Caller, effect: Effect, callback: 'call' | 'reconcile'): void {
  const cause = `The provider has not answered the ${callback} of ${named(caller, effect)} for ${effect.warnAfterMs} ms`
  const next = 'Check the provider, or raise warnAfterMs of the effect if this is normal'
  const ofFetch = effect.timeoutMs > FETCH_LIMIT_MS ? `. But ${FETCH_LIMIT}` : ''
  const limit = `it is given up after ${effect.timeoutMs} ms (timeoutMs)${ofFetch}`
  caller.reporter.failed('provider-slow', `${cause}; ${limit}. ${next}`, effect.name, factsOf(caller, effect))
}

export function reportReconcile(caller: Caller, effect: Effect, error: unknown): void {
  const cause = `The reconcile of ${named(caller, effect)} failed: ${failureText(effect.profile, error)}`
  const next = 'Check its code and the provider; the effect stays unknown until reconcile works'
  caller.reporter.failed('reconcile-failed', `${cause}. ${next}`, effect.name, factsOf(caller, effect, error))
}

/** @param fault - Completes "The classify of this effect". */
export function reportClassify({ reporter }: Caller, { name, profile }: Effect, fault: string, error?: unknown): void {
  const next = `Make it return a kind such as 'transient', or undefined, without a promise; until then profile ${profile.name} decides`
  reporter.report('callback-failed', `The classify of effect "${name}" ${fault}. ${next}`, `classify ${fault}`, {
    effect: name,
    error,
  })
}

export function reportLeft({ reporter, operationId }: Caller, steps: readonly string[]): void {
  const more = steps.length > 1 ? ` and ${steps.length - 1} more` : ''
  const cause = `Operation ${operationId} ends as rejected, and leaves step "${steps[0]}"${more} for a person to check`
  const next = `${LIST} shows why. Undo or accept it, then run ${commandOf('account ID')}`
  reporter.failed('call-unaccounted', `${cause}. ${next}`, 'left', { operationId })
}

export function reportSkippedChildren({ reporter, operationId }: Caller, ids: readonly string[]): void {
  const cause = `Operation ${operationId} cannot undo these child jobs, because their results are erased or gone: ${ids.join(', ')}`
  reporter.failed('call-unaccounted', `${cause}. Undo them by hand`, `children ${ids[0]}`, { operationId })
}

export function reportUnaccounted({ reporter, operationId }: Caller): void {
  const cause = `A call of operation ${operationId} may have taken effect in addition to its recorded result, such as a second charge`
  const next = `${LIST} shows its key. Undo or accept it at the provider, then run ${commandOf('account KEY')}`
  reporter.failed('call-unaccounted', `${cause}. ${next}`, '', { operationId })
}

export function reportContradiction({ reporter, operationId }: Caller, name: string): void {
  const cause = `The provider refused effect "${name}" of operation ${operationId}, but once.admin.resolve got a proof of its success`
  const next = `Pass only events that prove success to resolve. Look the call up at the provider; ${LIST} shows its key`
  reporter.failed('proof-against-evidence', `${cause}. ${next}`, 'refused', { operationId, effect: name })
}

/** @param error - undefined if the operation's row stayed locked. */
export function reportAnswerLost({ reporter, operationId }: Caller, error: unknown): void {
  const why = error === undefined ? 'its row stayed locked' : causeOf(error)
  const cause = `The provider answered a call of operation ${operationId}, but the answer could not be stored: ${why}`
  const next = `Look the call up at the provider; ${LIST} shows it if it stays open`
  reporter.failed('answer-not-stored', `${cause}. ${next}`, '', { operationId, error })
}

function factsOf({ operationId, identity }: Caller, { name }: Effect, error?: unknown): WarningFacts {
  return { operationId, effect: name, error, identity }
}

function named({ operationId }: Caller, { name }: Effect): string {
  return `effect "${name}" (operation ${operationId})`
}

export function reportWorkAfterMayStay({ reporter, operationId }: Caller, name: string): void {
  const cause = `op.onRejected follows effect "${name}", which has mayStay. A cancel gives such a call up in doubt, and that work then does not run`
  const next = 'If the work undoes this call, remove mayStay. Otherwise register it before the call'
  reporter.report('compensation-after-may-stay', `${cause}. ${next}`, name, { operationId, effect: name })
}

export function reportKeyChanged({ reporter, operationId }: Caller, name: string): void {
  const cause = `Effect "${name}" of operation ${operationId} was started with another key, and continues with that one`
  const step = 'Unless you have just changed the option key, make it only of the payload and of results of steps'
  reporter.report('effect-key-changed', `${cause}. ${step}`, name, { operationId, effect: name })
}
