/**
 * Effect: the options of one call to another service, and the answers of `reconcile`.
 *
 * @module
 */

import type { CallFacts } from '../payment/facts.ts'
import type { AnswerKind, ProviderName, ProviderProfile } from '../provider/index.ts'

/**
 * What happens if a call gets no clear answer, so that it may or may not have taken effect. There is no default.
 * - `keyed`: the provider ignores repeats with the same key. The call is repeated with the same key and request for as
 *   long as the provider remembers the key; after that, only `reconcile` or a person can decide.
 * - `reconciled`: `reconcile` asks the provider before anything is repeated.
 * - `at-most-once`: the call is only repeated if it is proven that it did not take effect.
 * - `at-least-once`: the call is repeated until it gets an answer. For effects that may happen twice.
 */
export type Delivery = 'keyed' | 'reconciled' | 'at-most-once' | 'at-least-once'

/** The second argument of `call` and `reconcile`. */
export interface CallContext {
  /**
   * The key to send to the provider: the same on every attempt, in the length and characters that the provider accepts.
   */
  readonly idempotencyKey: string
  /** Aborts after `timeoutMs`, and when this process loses the operation. */
  readonly signal: AbortSignal
  /** 1 for the first attempt. */
  readonly attempt: number
}

declare const FOUND: unique symbol
const BRAND: typeof FOUND = Symbol.for('effectively-once.found') as typeof FOUND

/** The answer of `reconcile`, and the result that `once.admin.resolve` records. */
export type Reconciled<Result> =
  | { readonly kind: 'found'; readonly value: Result; readonly [FOUND]: true }
  | { readonly kind: 'notApplied' | 'stillUnknown'; readonly [FOUND]: true }

/** The call took effect, with this result. */
export function found<Result>(value: Result): Reconciled<Result> {
  return { kind: 'found', value, [BRAND]: true }
}

/**
 * The call did not take effect. From `reconcile` this only counts if the last attempt started longer than
 * `settleAfterMs` ago, because a call that is still being processed cannot be found yet.
 */
export function notApplied(): Reconciled<never> {
  return { kind: 'notApplied', [BRAND]: true }
}

/** The provider cannot say yet. */
export function stillUnknown(): Reconciled<never> {
  return { kind: 'stillUnknown', [BRAND]: true }
}

export function isReconciled(value: unknown): value is Reconciled<unknown> {
  return typeof value === 'object' && value !== null && BRAND in value
}

export interface EffectOptions<Request, Result> {
  /** Plain JSON data. It is stored before the first call, and every attempt sends exactly this request. */
  readonly request: Request
  /** Makes the call. Switch off retries in the provider's client: they would not be counted. */
  readonly call: (request: Request, context: CallContext) => Promise<Result> | Result
  /** What happens if the call gets no clear response: `keyed`, `reconciled`, `at-most-once` or `at-least-once`. */
  readonly delivery: Delivery
  /**
   * Your own key for the provider, such as `invoice:8812`. It is passed on unchanged, and must have the length and characters
   * that the provider accepts. Default: a key derived from the operation and the name of the effect.
   */
  readonly key?: string | undefined
  /** Asks the provider whether the call took effect. Returns `found(value)`, `notApplied()` or `stillUnknown()`. */
  readonly reconcile?:
    | ((request: Request, context: CallContext) => Promise<Reconciled<Result>> | Reconciled<Result>)
    | undefined
  /**
   * How the provider treats keys and errors: the name of a built-in profile, or your own profile. Default `generic`.
   */
  readonly provider?: ProviderName | ProviderProfile | undefined
  /** How long the provider remembers a key, milliseconds; null: without limit. Default: the profile's; 1_000 to 10 years. */
  readonly keyLifetimeMs?: number | null | undefined
  /**
   * How long after its start a call can still take effect, milliseconds. Default 120_000, or `timeoutMs` if that is
   * longer; 0 to 30 days.
   */
  readonly settleAfterMs?: number | undefined
  /**
   * How many times `reconcile` must return `notApplied()` before the call is repeated. Default 1, or 2 if `facts`
   * have a direction; 1 to 5.
   */
  readonly looks?: number | undefined
  /**
   * Gives the call up after so many attempts, however they have ended: it throws an `EffectRefused` with `isGivenUp`. A call in doubt is
   * settled first, unless it may stay and moves no money. Default: an `at-least-once` call parks its operation after eight attempts that
   * time out or fail after a 2xx; 1 to 1_000.
   */
  readonly attemptsMax?: number | undefined
  /** Time limit of one call, milliseconds. Default 30_000; 1 to 3_600_000. */
  readonly timeoutMs?: number | undefined
  /**
   * How long the handler waits between attempts in total, milliseconds. After that the operation is released and
   * continues later. Default 10_000; 0 to 600_000.
   */
  readonly patienceMs?: number | undefined
  /** Warn if `call` or `reconcile` has no result after this time, milliseconds. Default 3_000; 100 to 3_600_000. */
  readonly warnAfterMs?: number | undefined
  /** Classifies an error that `call` threw or returned. Return undefined to use the rules of the profile. */
  readonly classify?: ((error: unknown) => AnswerKind | undefined) | undefined
  /** Amount, currency, reference and direction of the money that the call moves. Stored with the request, and kept after it is erased. */
  readonly facts?: CallFacts | undefined
  /** The call needs no compensation, like an e-mail, so a cancel neither settles nor lists it. Default false. */
  readonly mayStay?: boolean | undefined
  /** Selects the part of the response to store. Default: the whole response as JSON, with its getters. */
  readonly keep?: ((result: Result) => unknown) | undefined
  /**
   * Whether the result, as `keep` left it, is a declined payment. The call then throws `EffectRefused` with status 402.
   * For providers that decline in a successful response. It replaces the judgement of the provider's profile.
   */
  readonly declined?: ((result: Result) => boolean) | undefined
}
