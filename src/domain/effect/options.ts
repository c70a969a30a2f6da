/**
 * Effect: the options of one call to another service, and the answers of `reconcile`.
 *
 * @module
 */

import { canonicalJson } from '../../fingerprint/canonical-value.ts'
import { hash } from '../../shared/crypto.ts'
import { AS_GIVEN, integer, OptionTable, type Settings } from '../../shared/option-table.ts'
import { describe } from '../../shared/options.ts'
import type { AnswerKind } from './provider/index.ts'
import { checkProfile, keyLifetimeOf, type ProviderName, type ProviderProfile, providers } from './provider/index.ts'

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
  /** What happens if the call gets no clear answer: `keyed`, `reconciled`, `at-most-once` or `at-least-once`. */
  readonly delivery: Delivery
  /** Asks the provider whether the call took effect. Returns `found(value)`, `notApplied()` or `stillUnknown()`. */
  readonly reconcile?:
    | ((request: Request, context: CallContext) => Promise<Reconciled<Result>> | Reconciled<Result>)
    | undefined
  /**
   * How the provider treats keys and errors: the name of a built-in profile, or your own profile. Default `generic`.
   */
  readonly provider?: ProviderName | ProviderProfile | undefined
  /** How long the provider remembers a key, milliseconds; null: for ever. Default: the profile's; 1_000 to 10 years. */
  readonly keyLifetimeMs?: number | null | undefined
  /**
   * How long after its start a call can still take effect, milliseconds. Default 120_000, or `timeoutMs` if that is
   * longer; 0 to 30 days.
   */
  readonly settleAfterMs?: number | undefined
  /**
   * How many times `reconcile` must answer `notApplied()` before the call is repeated. Default 1; use 2 for money. 1 to
   * 5.
   */
  readonly looks?: number | undefined
  /** Time limit of one call, milliseconds. Default 30_000; 1 to 3_600_000. */
  readonly timeoutMs?: number | undefined
  /**
   * How long the handler waits between attempts in total, milliseconds. After that the operation is released and
   * continues later. Default 10_000; 0 to 600_000.
   */
  readonly patienceMs?: number | undefined
  /** Classifies an error that `call` threw. Return undefined to use the rules of the profile. */
  readonly classify?: ((error: unknown) => AnswerKind | undefined) | undefined
  /** Selects the part of the answer to store. Default: the whole answer as JSON. */
  readonly keep?: ((result: Result) => unknown) | undefined
}

type Unset = 'reconcile' | 'provider' | 'keyLifetimeMs' | 'classify' | 'keep'

const KEY_LIFETIME = /* @__PURE__ */ integer(1_000, 3_650 * 86_400_000, undefined)

export const EFFECT_OPTIONS: OptionTable<EffectOptions<unknown, unknown>, Unset> = /* @__PURE__ */ new OptionTable(
  () => ({
    request: AS_GIVEN,
    call: AS_GIVEN,
    delivery: AS_GIVEN,
    reconcile: AS_GIVEN,
    provider: AS_GIVEN,
    keyLifetimeMs: {
      ...KEY_LIFETIME,
      check: (name, value) => (value === null ? null : KEY_LIFETIME.check(name, value)),
    },
    // A long time limit means that the provider is expected to be slow.
    settleAfterMs: ({ timeoutMs }) => integer(0, 30 * 86_400_000, Math.max(120_000, timeoutMs)),
    looks: integer(1, 5, 1),
    timeoutMs: integer(1, 3_600_000, 30_000),
    patienceMs: integer(0, 600_000, 10_000),
    classify: AS_GIVEN,
    keep: AS_GIVEN,
  }),
)

export interface EffectSettings<Request, Result>
  extends Settings<Omit<EffectOptions<Request, Result>, 'request' | 'provider' | 'keyLifetimeMs' | 'keep'>, Unset> {
  /** Canonical JSON. */
  readonly request: string
  readonly requestHash: string
  readonly profile: ProviderProfile
  /** null if the provider never forgets a key. */
  readonly keyAgeMaxMs: number | null
  readonly keep: (result: Result) => unknown
}

const DELIVERIES: readonly Delivery[] = ['keyed', 'reconciled', 'at-most-once', 'at-least-once']
/** A key is not sent again in the last tenth of its life, and at least this long before its end. */
const KEY_MARGIN_MIN_MS = 60_000

/** @throws {TypeError} naming the option. */
export function effectSettings<Request, Result>(
  name: string,
  options: EffectOptions<Request, Result>,
): EffectSettings<Request, Result> {
  const where = `op.effect("${name}")`
  const checked = EFFECT_OPTIONS.read<typeof options>(where, options, `${where} `)
  if (typeof options.call !== 'function') throw new TypeError(`${where} needs call, a function`)
  const { delivery } = options
  if (!DELIVERIES.includes(delivery)) {
    throw new TypeError(`${where} needs delivery: ${DELIVERIES.join(' | ')}, got ${describe(delivery)}`)
  }
  if (options.delivery === 'reconciled' && typeof options.reconcile !== 'function') {
    throw new TypeError(`${where}: delivery "reconciled" needs reconcile, a function`)
  }
  const profile = profileOf(where, options.provider)
  if (options.delivery === 'keyed' && profile.key.in === 'none') {
    throw new TypeError(`${where}: delivery "keyed" needs a provider that takes keys, and ${profile.name} takes none`)
  }
  const request = canonicalJson(options.request === undefined ? null : options.request)
  const { call, reconcile, settleAfterMs, looks, timeoutMs, patienceMs, classify } = checked
  return {
    call,
    delivery,
    reconcile,
    settleAfterMs,
    looks,
    timeoutMs,
    patienceMs,
    classify,
    request,
    requestHash: hash('sha256', request, 'hex'),
    profile,
    keyAgeMaxMs: keyAgeMax(checked.keyLifetimeMs === undefined ? keyLifetimeOf(profile) : checked.keyLifetimeMs),
    keep: options.keep ?? ((result) => result),
  }
}

function profileOf(where: string, given: ProviderName | ProviderProfile | undefined): ProviderProfile {
  if (given === undefined) return providers.generic
  const profile = typeof given === 'string' && Object.hasOwn(providers, given) ? providers[given] : given
  if (typeof profile === 'string') {
    throw new TypeError(`${where} provider takes ${Object.keys(providers).join(' | ')} or a profile`)
  }
  return checkProfile(profile)
}

/** How long a repeat with the same key is safe. The margin covers network delay and clock differences. */
function keyAgeMax(lifetimeMs: number | null): number | null {
  if (lifetimeMs === null) return null
  return Math.max(0, lifetimeMs - Math.min(lifetimeMs / 2, Math.max(KEY_MARGIN_MIN_MS, lifetimeMs / 10)))
}
