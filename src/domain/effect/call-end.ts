/**
 * Call end: runs the user's `call`, and finds out whether it has brought a result or a failure, and which.
 *
 * @module
 */

import { causeOf } from '../../shared/error-text.ts'
import { refuseFailed } from './fetch-response.ts'
import type { CallContext } from './options.ts'
import type { CallFailure } from './outage.ts'
import { afterEarlierRequests } from './provider/earlier-requests.ts'
import { type Classified, classifyFailure, isAnswerKind, readBodyOf } from './provider/index.ts'
import { noteReceiverFailure } from './receivers.ts'
import { type ReturnedFailure, returnedFailureOf } from './returned-failure.ts'
import { SentRequests } from './sent-requests.ts'
import type { EffectSettings } from './settings.ts'
import { type Caller, reportClassify } from './warnings.ts'

export type CallEnd = SuccessfulCall | FailedCall

export interface SuccessfulCall {
  readonly kind: 'result'
  readonly value: unknown
  /** The client has repeated a request that may have taken effect. */
  readonly isRetry?: boolean
}

export interface FailedCall extends CallFailure {
  readonly kind: 'failed'
}

const CONFLICT = 409

/** One attempt of a call. */
export class Call<Request, Result> {
  hasReadKey = false
  readonly #caller: Caller
  readonly #settings: EffectSettings<Request, Result>
  readonly #requests: SentRequests = new SentRequests()

  constructor(caller: Caller, settings: EffectSettings<Request, Result>) {
    this.#caller = caller
    this.#settings = settings
  }

  async run(request: Request, { idempotencyKey, attempt, signal }: CallContext): Promise<CallEnd> {
    const noteRead = () => (this.hasReadKey = true)
    const context = {
      get idempotencyKey() {
        noteRead()
        return idempotencyKey
      },
      attempt,
      signal,
    }
    let value: unknown
    try {
      value = await refuseFailed(await this.#requests.watch(() => this.#settings.call(request, context)))
    } catch (error) {
      await readBodyOf(error)
      return this.failed(error)
    }
    const returned = returnedFailureOf(value)
    if (returned !== undefined) return await this.#returned(value, returned)
    return { kind: 'result', value, isRetry: this.#requests.earlier.isRetry }
  }

  failed(error: unknown, byProfile: Classified = classifyFailure(this.#settings.profile, error)): FailedCall {
    const failure = afterEarlierRequests(byProfile, this.#requests.earlier)
    const kind = this.#askClassify(error)
    const { lastKind: _, ...facts } = failure
    const { receiver } = this.#settings
    return {
      kind: 'failed',
      failure: kind === undefined ? failure : { ...facts, kind, decides: 'attempt' },
      error,
      ...(receiver?.hasCaused(error) && { receivers: noteReceiverFailure(this.#caller.reporter, receiver) }),
    }
  }

  async #returned(value: unknown, { error, isBareRefusal }: ReturnedFailure): Promise<CallEnd> {
    await readBodyOf(error)
    const byProfile = classifyFailure(this.#settings.profile, error)
    const hasKey = this.hasReadKey || this.#settings.key !== undefined
    // Without a key, a 409 cannot mean that the key is in use.
    const isConflict = byProfile.kind === 'inProgress' && byProfile.status === CONFLICT && !hasKey
    const call = this.failed(error, isBareRefusal || isConflict ? { ...byProfile, kind: 'refused' } : byProfile)
    return call.failure.kind === 'applied' ? { kind: 'result', value } : call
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
