/**
 * Call end: runs the user's `call`, and finds out whether it has brought a result or a failure, and which.
 *
 * @module
 */

import { causeOf } from '../../shared/error-text.ts'
import { isOnceError } from '../../shared/errors.ts'
import { memberOf } from '../../shared/unknown-values.ts'
import { certainDeclineOf } from '../payment/declined-result.ts'
import { afterEarlierRequests } from '../provider/earlier-requests.ts'
import { chainOf } from '../provider/error-members.ts'
import { contentOf, isFetched, refuseFailed } from '../provider/fetch-response.ts'
import { type Classified, classifyFailure, isAnswerKind, readBodyOf } from '../provider/index.ts'
import { isNetworkCode } from '../provider/network-failure.ts'
import type { KeyWatch } from './key-use.ts'
import type { CallContext } from './options.ts'
import { type CallFailure, hasTimedOut, isProviderOutage } from './outage.ts'
import { noteReceiverFailure } from './receivers.ts'
import { type ReturnedFailure, returnedFailureOf } from './returned-failure.ts'
import { SentRequests } from './sent-requests.ts'
import type { EffectSettings } from './settings.ts'
import { type Caller, reportClassify } from './warnings.ts'

/** The value of a call that has happened, and has then failed to parse an empty or plain response. */
export const NO_CONTENT: unique symbol = Symbol('no content')

export type CallEnd = SuccessfulCall | FailedCall

export interface SuccessfulCall {
  readonly kind: 'result'
  readonly value: unknown
  /** The client has repeated a request that may have taken effect. */
  readonly isRetry?: boolean
}

export interface FailedCall extends CallFailure {
  readonly kind: 'failed'
  /** It has timed out, got no response, or failed after a 2xx. So the provider has probably done the work, and bills it. */
  readonly isPaid: boolean
}

/** One attempt of a call. */
export class Call<Request, Result> {
  readonly #caller: Caller
  readonly #settings: EffectSettings<Request, Result>
  readonly #requests: SentRequests = new SentRequests()

  constructor(caller: Caller, settings: EffectSettings<Request, Result>) {
    this.#caller = caller
    this.#settings = settings
  }

  async run(request: Request, context: CallContext, keyWatch?: KeyWatch): Promise<CallEnd> {
    const { call, readsResponse } = this.#settings
    let value: unknown
    try {
      const given = keyWatch?.watched(context) ?? context
      value = await refuseFailed(await this.#requests.watch(() => call(request, given), keyWatch))
      if (readsResponse && isFetched(value)) value = await contentOf(value)
    } catch (error) {
      if (isSyntaxError(error) && this.#requests.endsWithPlainSuccess) return { kind: 'result', value: NO_CONTENT }
      await readBodyOf(error)
      return this.failed(error)
    }
    const returned = returnedFailureOf(value)
    if (returned !== undefined) return await this.#returned(value, returned)
    // A stream of text that hides its errors, as that of `ai` does, simply ends.
    if (value === '' && this.#mayInfer() && this.#requests.hasOnlyFailed)
      return this.failed(new Error('the call returned no text'))
    return { kind: 'result', value, isRetry: this.#requests.earlier.isRetry }
  }

  failed(error: unknown, byProfile: Classified = this.#classify(error)): FailedCall {
    const failure = afterEarlierRequests(byProfile, this.#requests.earlier)
    const kind = this.#askClassify(error)
    const { lastKind: _, ...facts } = failure
    const { receiver } = this.#settings
    const call: CallFailure = {
      failure: kind === undefined ? failure : { ...facts, kind, decides: 'attempt' },
      error,
      isUnanswered: this.#requests.isUnanswered(failure.status),
    }
    return {
      kind: 'failed',
      ...call,
      isPaid: receiver === undefined && this.#isPaid(call),
      ...(receiver?.hasCaused(error) && { receivers: noteReceiverFailure(this.#caller.reporter, receiver) }),
    }
  }

  #isPaid(call: CallFailure): boolean {
    const { kind, status, codes } = call.failure
    if (kind !== 'ambiguous' && kind !== 'applied') return false
    if (call.isUnanswered === true) return true
    if (status !== undefined) return status < 300
    if (hasTimedOut(call)) return !this.#requests.areTurnedAway
    // The 2xx may have been that of a token, before a connection of another protocol broke.
    return this.#requests.endsWithCutSuccess || (this.#requests.endsWithSuccess && !codes.some(isNetworkCode))
  }

  async #returned(value: unknown, { error, isBare }: ReturnedFailure): Promise<CallEnd> {
    await readBodyOf(error)
    const thrown = this.#classify(error)
    const mayDecline = thrown.kind === 'refused' || isSilent(thrown, error)
    const decline = mayDecline ? certainDeclineOf(this.#settings, () => value) : undefined
    const isOwnCheck = isBare && this.#mayInfer() && !this.#requests.hasUnsafe
    const call = this.failed(error, decline || isOwnCheck ? { ...thrown, ...decline, kind: 'refused' } : thrown)
    // Only `classify` can make a success of it.
    return call.failure.kind === 'applied' && call.failure !== thrown ? { kind: 'result', value } : call
  }

  #classify(error: unknown): Classified {
    const { profile } = this.#settings
    const own = classifyFailure(profile, error)
    // axios and got report the status of such a response, but only its body would show the result.
    if (this.#requests.endsWithCutSuccess) return { ...own, kind: 'ambiguous', decides: 'attempt', isResult: false }
    // Many clients have the status beside their error, so a `throw` loses it.
    const seen = this.#mayInfer() && isSilent(own, error) ? this.#requests.onlyFailure : undefined
    return seen === undefined ? own : classifyFailure(profile, { ...seen, body: memberOf(error, 'body') ?? error })
  }

  /** A call can act in ways that the watch does not see, which is too great a risk for money. A profile's rules need the body. */
  #mayInfer(): boolean {
    const { movement, profile } = this.#settings
    return movement?.mayBeMoney !== true && profile.rules.length === 0
  }

  #askClassify(error: unknown): Classified['kind'] | undefined {
    try {
      const said: unknown = this.#settings.classify?.(error)
      if (isAnswerKind(said)) return said
      if (said !== undefined) reportClassify(this.#caller, this.#settings, 'returned an invalid value')
    } catch (thrown) {
      reportClassify(this.#caller, this.#settings, `threw ${causeOf(thrown)}`, thrown)
    }
    return undefined
  }
}

/** The error shows neither a response nor a failure of the network. After our own time limit or abort, the client may still retry. */
function isSilent(failure: Classified, error: unknown): boolean {
  const isUnexplained = failure.kind === 'ambiguous' && failure.status === undefined
  return isUnexplained && !isOnceError(error) && !isProviderOutage({ failure, error })
}

/** By its name, because an error of `fetch` comes from another realm under Jest. node-fetch has an error of its own. */
function isSyntaxError(thrown: unknown): boolean {
  return chainOf(thrown).some(
    (error) => memberOf(error, 'name') === 'SyntaxError' || memberOf(error, 'type') === 'invalid-json',
  )
}
