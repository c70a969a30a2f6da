/**
 * Effect: the options of one call to another service, and the answers of `reconcile`.
 *
 * @module
 */

import type { Duration } from '../../shared/time-values.ts'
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
  /**
   * Plain JSON data. It is stored before the first call, and every attempt sends exactly this request.
   *
   * @remarks
   * It is removed when the call's result is stored. After `resolve` it stays for the 24 hours of `undo`, until the next `purge`.
   */
  readonly request: Request
  /**
   * Makes the call. Switch off retries in the provider's client: they would not be counted.
   *
   * @remarks
   * A returned `Error`, a returned response without a 2xx, and `{ error }` in place of the data count as thrown errors. To go on after a
   * refusal, catch `EffectRefused`, or return data of your own, such as `{ isSent: false }`.
   *
   * A successful `Response` is read: the result is its JSON, its plain text, or undefined if it is empty. Any other body makes the operation
   * `unknown`. The compiler still sees a `Response`, so cast the result. `keep` gets the `Response` itself, and has to read it.
   *
   * Read a stream to its end here. With Anthropic's SDK, return `anthropic.messages.stream(message, { signal }).finalMessage()`.
   * `streamText` of `ai` throws no errors, so read its `stream`, and throw the `error` of each part whose type is `error`.
   *
   * The SDKs of Mollie and Braintree drop the headers, so `Retry-After` and the mark of a replay are lost. They, Adyen's SDK, Postmark's and
   * Resend 6.45 (not 6.51) hide the cause of a failed connection, which then leaves the call in doubt.
   */
  readonly call: (request: Request, context: CallContext) => Promise<Result> | Result
  /**
   * What happens if the call gets no clear response: `keyed`, `reconciled`, `at-most-once` or `at-least-once`.
   *
   * @remarks
   * A `keyed` call that has not read `idempotencyKey` is not repeated after a lost response.
   * A paused process can send its call after another one has taken over. With `keyed` the provider drops the duplicate, unless it forgets
   * keys earlier than it says. With `reconciled` the call is found if it arrives within `settleAfterMs`. The other deliveries cannot prevent
   * it.
   */
  readonly delivery: Delivery
  /**
   * Your own key for the provider, such as `invoice:8812`. It is passed on unchanged, and must have the length and characters
   * that the provider accepts. Default: a key derived from the database, the operation and the name of the effect.
   *
   * @remarks
   * Set it if people search for the call at the provider, or if another system may make the same call. The provider drops such a call only
   * while it remembers the key.
   * - Each key must stand for exactly one call. Include the tenant if ids repeat, and use another key for a refund or after a decline.
   * - It is stored unencrypted, so keep personal data out of it.
   * - As with a derived key, a call whose HTTP requests lack it is not repeated in doubt.
   * - If a later attempt computes another key, the stored one is used. So send `idempotencyKey`, not your variable.
   * - A redrive keeps the key, so the provider may repeat a refusal until it forgets the key. The retry after a wrong "not applied" keeps it
   *   too, and charges again if the provider has forgotten it.
   * - The key changes only if the provider repeats a stored failure and nothing was applied. It then gets the suffix `-after-failure`, or
   *   becomes a hash if that does not fit.
   */
  readonly key?: string | undefined
  /**
   * Asks the provider whether the call took effect. Returns `found(value)`, `notApplied()` or `stillUnknown()`.
   *
   * @remarks
   * `found` takes what `call` would have returned. Return `notApplied()` only after a complete answer of the provider, and throw otherwise.
   * With `keyed` it runs if the call cannot be repeated: after a cancel, when the provider has forgotten the key, or after a failure that
   * the provider stores for the key, as Stripe does with a 500. After "not applied", such a call gets a new key.
   */
  readonly reconcile?:
    | ((request: Request, context: CallContext) => Promise<Reconciled<Result>> | Reconciled<Result>)
    | undefined
  /**
   * How the provider treats keys and errors: the name of a built-in profile, or your own profile. Default `generic`.
   *
   * @remarks
   * After a lost response or a crash, a refusal may concern only the last attempt, so the call stays in doubt. It is final only if the
   * profile says so, or if the provider marks it as a replay (for `generic`, by `Idempotent-Replayed: true`). If your provider looks the key
   * up before it declines a card, add `rules: [{ status: 402, kind: 'refused', decides: 'effect' }]` to its profile.
   */
  readonly provider?: ProviderName | ProviderProfile | undefined
  /** How long the provider remembers a key, milliseconds; null: without limit. Default: the profile's; 1_000 to 10 years. */
  readonly keyLifetimeMs?: number | Duration | null | undefined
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
   *
   * @remarks
   * It also counts an attempt that got a 429, or was cut off by a crash or a deploy. The `refusal` has the status null, and the codes
   * `GAVE_UP` and the last failure, such as `HTTP 529`. A replay throws the error again.
   * - A call is given up in doubt only if it has `mayStay` or is `at-least-once`, and has no amount, direction, `undo`, `declined` or
   *   profile of a payment provider. A late response or a webhook for it then changes nothing. If the call was known to have done nothing,
   *   they list it as unaccounted.
   * - If the error leaves the handler, the operation is parked, and nothing is undone. A redrive gives the call its attempts again, with the
   *   same key unless its request has changed.
   * - If your `catch` block takes a step, go on or return `rejected()`. If it throws the error again, a redrive that succeeds skips that
   *   step, and fails with `STEP_CHANGED`.
   */
  readonly attemptsMax?: number | undefined
  /** Time limit of one call, milliseconds. Default 30_000; 1 to 3_600_000. */
  readonly timeoutMs?: number | undefined
  /**
   * How long the handler waits between attempts in total, milliseconds. After that the operation is released and
   * continues later. Default 10_000; 0 to 600_000.
   *
   * @remarks
   * A worker retries a call at most twice, each time within 250 ms. After that, after a time-out, or for a longer `Retry-After` or
   * `retry-after-ms`, the job frees its slot and returns after its backoff. Consecutive waits for a provider count as one failure.
   * If you set `failuresMax`, each such release counts as a failure, and the last attempt keeps its slot for `patienceMs`.
   */
  readonly patienceMs?: number | undefined
  /** Warn if `call` or `reconcile` has no result after this time, milliseconds. Default 3_000; 100 to 3_600_000. */
  readonly warnAfterMs?: number | undefined
  /**
   * Classifies an error that `call` threw or returned. Return undefined to use the rules of the profile.
   *
   * @remarks
   * It returns one of the kinds that `AnswerKind` describes. After `applied`, a returned value becomes the result. For a thrown error,
   * `reconcile` or a person must then supply the result, and an `at-least-once` call is repeated.
   * It gets a returned `Error` itself. For another returned failure it gets an error with the `response`, or with `status`, `headers` and
   * the returned `error` as `body`.
   */
  readonly classify?: ((error: unknown) => AnswerKind | undefined) | undefined
  /** Amount, currency, reference and direction of the money that the call moves. Stored with the request, and kept after it is erased. */
  readonly facts?: CallFacts | undefined
  /**
   * The call needs no compensation, like an e-mail, so a cancel neither settles nor lists it. Default false.
   *
   * @remarks
   * A cancel gives such a call up while it is in doubt, and throws before the handler's next line. So an `op.onRejected` after the call does
   * not cover that attempt.
   */
  readonly mayStay?: boolean | undefined
  /**
   * The call cannot be undone, like a payout. Once it has taken effect, a cancel is void and nothing compensates: a later
   * rejection parks the operation. Default false.
   *
   * @remarks
   * A cancel first settles the call if it is in doubt, even with `mayStay` or `at-least-once`. It holds only if the call was not applied.
   * A final call takes no `undo`. In a compensation the option has no effect.
   */
  readonly final?: boolean | undefined
  /**
   * Selects the part of the response to store. Default: the whole response as JSON, with its getters.
   *
   * @remarks
   * The handler gets the stored copy in every attempt, without methods.
   * - A value with `toJSON` is stored in that form, and an instance of a class with its fields and public getters. A getter that throws is
   *   left out.
   * - So is a getter that gives a credential, a client or a request, as recognised by names such as `apiKey`, `authorization`, `cookie`,
   *   `token`, `clientSecret` and `client`. To store one, return it from `keep`.
   * - A stream, an iterator, a promise, a `Map`, a `Set`, a `Blob`, an `ArrayBuffer`, bytes from a getter, a BigInt or a cycle makes the
   *   operation `unknown`. Correct the code, and `resolve` the call with its result. A page of a list that works with `for await` counts as
   *   a stream, so keep its `data`.
   * - A job stores up to `jobPayloadBytesMax`, and other operations up to `outcomeBytesMax`. If you lower `outcomeBytesMax`, it holds for
   *   jobs too.
   */
  readonly keep?: ((result: Result) => unknown) | undefined
  /**
   * Whether the result, as `keep` left it, is a declined payment. The call then throws `EffectRefused` with status 402.
   * For providers that decline in a successful response. It replaces the judgement of the provider's profile.
   *
   * @remarks
   * The refusal has the code `DECLINED` and the payment's `id`.
   * - Test for the decline, not for the lack of success. If the function throws, or returns true only for absent fields, the result stays
   *   stored and the attempt fails. If it reads a field that `keep` has dropped, the operation becomes `unknown`.
   * - It also judges the results of `reconcile` and `resolve`. So `reconcile` must find this call's payment, not an earlier decline of the
   *   order.
   * - It runs again in every attempt, so a decline that earlier code stored as a result then throws too. Raise `version` if that changes the
   *   steps. `compare` needs `--accept-failed` for such a call.
   */
  readonly declined?: ((result: Result) => boolean) | undefined
}
