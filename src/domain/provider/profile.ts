/**
 * Provider profile: a provider's promises about keys, as data.
 *
 * A profile has the facts that decide whether a call may be repeated: the place, form and lifetime of the key, the
 * markers of a replay, the answers that mean "not yet" or "never", and the way to look up a call without an answer.
 * Everything else is code that reads profiles: `./key.ts` and `./classify-answer.ts`.
 *
 * Yours differs from one of ours? `{ ...providers.paypal, keyLifetimeMs: 21_600_000 }`.
 *
 * @module
 */

import { describe, shown } from '../../shared/options.ts'

/** Characters that the provider accepts in a key. All are ASCII. */
export type KeyCharset =
  /** U+0021 to U+007E. */
  | 'visible-ascii'
  /** The same without `"`, `,`, `;` and `\\`, which mean something in a header that is parsed as a structured field. */
  | 'bare'
  /** Letters, digits, `-` and `_`. */
  | 'token'
  /** The 36 characters of a UUID in lower case. */
  | 'uuid'

/** Where the request carries the key. */
export interface KeyPlace {
  /**
   * - `header`: in the header `name`.
   * - `body`: in the field `name` of the body; dots lead into nested objects.
   * - `directive`: in a directive of the GraphQL mutation; `name` is `@directive(argument:)`.
   * - `none`: the provider takes no key.
   */
  readonly in: 'header' | 'body' | 'directive' | 'none'
  readonly name: string
  /** Longest key, in characters. */
  readonly lengthMax: number
  readonly charset: KeyCharset
}

/** The meaning of a response for the effect. */
export type AnswerKind =
  /** It has happened, by this attempt or an earlier one with the same key. */
  | 'applied'
  /** It has not happened, and the same request will not make it happen: an outcome. */
  | 'refused'
  /** This attempt did nothing for certain; the same request may succeed later. */
  | 'transient'
  /** Another attempt with this key is still running: wait with the same key and adopt its result. */
  | 'inProgress'
  /** The provider repeats a failure that it stored for this key; it will do so for ever, so ask instead of repeating. */
  | 'storedFailure'
  /** The key was used with another payload. */
  | 'mismatch'
  /** It may or may not have happened. */
  | 'ambiguous'

const ANSWER_KINDS: Readonly<Record<AnswerKind, true>> = {
  applied: true,
  refused: true,
  transient: true,
  inProgress: true,
  storedFailure: true,
  mismatch: true,
  ambiguous: true,
}

export function isAnswerKind(value: unknown): value is AnswerKind {
  return typeof value === 'string' && Object.hasOwn(ANSWER_KINDS, value)
}

/** A rule of a profile. It applies to responses with all of these properties; the first rule that applies decides. */
export interface AnswerRule {
  readonly kind: AnswerKind
  /** Status, or a range `[from, to]`. Default: any. */
  readonly status?: number | readonly [from: number, to: number] | undefined
  /** Applies if the body contains one of these codes (see `codesAt`). */
  readonly codes?: readonly string[] | undefined
  /** Applies if this header is present, with this value if one is given. Names in lower case. */
  readonly header?: { readonly name: string; readonly value?: string | undefined } | undefined
  /** Applies if the body has a value at this path. Distinguishes errors from data when the status is 200 for both. */
  readonly has?: string | undefined
  /**
   * Whether the response is about every attempt with this key (`effect`) or only about its own (`attempt`). A refusal
   * that the provider sent before it looked up the key says nothing about an earlier attempt whose answer was lost.
   * Default: `effect` for applied, storedFailure and mismatch, `attempt` for all others.
   */
  readonly decides?: 'effect' | 'attempt' | undefined
}

/** How to find out whether a call took effect when no answer came. */
export interface LookUp {
  /**
   * - `key`: repeat the request, or filter by the key.
   * - `reference`: look up a reference of your own that the request contained.
   * - `list`: search a list from the time of the first attempt on.
   * - `none`: the provider cannot be asked.
   */
  readonly by: 'key' | 'reference' | 'list' | 'none'
  /** Which call to make and what to compare, for the author of `reconcile`. */
  readonly how: string
}

/** The provider's object for a payment, which a successful call can return before it is paid. */
export interface PaymentObject {
  /** The provider's name for it, for warnings. */
  readonly title: string
  readonly idPrefix: string
  readonly paidStatus: string
  /** The money is reserved, and waits for its capture. */
  readonly heldStatus: string
  /** In these states the payment can still succeed or fail. */
  readonly openStatuses: readonly string[]
  /** A handler that reads one of these knows that the payment may be open. Copying or returning the object reads them too. */
  readonly statusFields: readonly string[]
}

export interface ProviderProfile {
  /** Short name in lower case; stored with each effect. */
  readonly name: string
  readonly title: string
  readonly key: KeyPlace
  /**
   * How long the provider remembers a key, milliseconds since its first use; null: without limit. Leave it out if this is
   * not published or differs between calls; one hour is then assumed.
   */
  readonly keyLifetimeMs?: number | null | undefined
  /**
   * The provider's behaviour if a key is repeated whose first attempt failed with a 5xx.
   *
   * - `replays`: the provider returns the same failure again.
   * - `continues`: it continues the work, or starts it again.
   * - `refuses`: it reports the failure and wants a new key.
   * - `unknown`: not published.
   */
  readonly storedFailures: 'replays' | 'continues' | 'refuses' | 'unknown'
  /**
   * A repeat of a successful call returns the `first` response again, or the `current` state of the object, whose
   * amount may have been refunded since.
   */
  readonly replays: 'first' | 'current' | 'reference'
  /** Header that marks a repeated response, in lower case, and its value if it has a fixed one. */
  readonly replayMarker?: { readonly name: string; readonly value?: string | undefined } | undefined
  /**
   * Paths in the body that contain error codes; `*` stands for every element or field. Text that is not JSON is
   * searched for `<Code>`.
   */
  readonly codesAt: readonly string[]
  /**
   * For errors without a code: each of the `phrases` that the text at the path contains counts as one. The rest of the text
   * is not kept, because it may quote the request.
   *
   * @internal
   */
  readonly codesInText?: { readonly at: string; readonly phrases: readonly string[] } | undefined
  /** The first rule that applies decides; if none does, the general rules of `classifyAnswer` apply. */
  readonly rules: readonly AnswerRule[]
  /**
   * Which refusals are declined payments, and so are not listed for an operator. In the order of `codesAt`, the first code
   * that one of the lists has decides. Without such a code, status 402 is a decline if the call is declared `in`.
   */
  readonly declines?: { readonly codes: readonly string[]; readonly except?: readonly string[] | undefined } | undefined
  /**
   * How a successful response says that no money has moved: each value at the first of these paths that exists is one of `statuses`. `chargeStatuses`
   * count only for a call that is declared `in`, because they are also the success of a void.
   *
   * @internal
   */
  readonly declinedResult?:
    | {
        readonly at: readonly string[]
        readonly statuses: readonly string[]
        readonly chargeStatuses?: readonly string[]
      }
    | undefined
  /** Path of an existing object's id, in responses that are `applied` but not successful. */
  readonly existingIdAt?: string | undefined
  /** Paths of the id of the object that a refusal leaves at the provider. The first that exists is stored with the refusal. */
  readonly refusedIdAt?: readonly string[] | undefined
  /**
   * Read only from the built-in profiles (../payment/state.ts).
   *
   * @internal
   */
  readonly paymentObject?: PaymentObject | undefined
  readonly lookUp: LookUp
  /** Common mistakes with this provider. */
  readonly notes: readonly string[]
  /** Where each fact is documented. */
  readonly sources: readonly { readonly fact: string; readonly at: string }[]
}

/**
 * The assumption for a provider that does not publish how long it remembers keys: the shortest time that one of the
 * payment providers here publishes. Milliseconds: one hour.
 */
export const KEY_LIFETIME_ASSUMED_MS = 3_600_000

/**
 * How long a key of this provider is safe to be sent again, milliseconds since its first use; `null` = for ever. After
 * that a repeat may be a second effect, so only a look-up or a person can decide. (B90)
 */
export function keyLifetimeOf(profile: ProviderProfile): number | null {
  return profile.keyLifetimeMs === undefined ? KEY_LIFETIME_ASSUMED_MS : profile.keyLifetimeMs
}

/** Below this, a hashed key would have fewer than 128 random bits. */
export const KEY_LENGTH_MIN = 26

/** Refuses a profile that cannot be right, as a `TypeError` that names the member. */
export function checkProfile(profile: ProviderProfile): ProviderProfile {
  if (typeof profile !== 'object' || profile === null) {
    throw new TypeError(`a provider profile is an object, got ${describe(profile)}`)
  }
  const { name, key, keyLifetimeMs } = profile
  if (typeof name !== 'string' || !/^[a-z][a-z0-9-]{0,62}$/.test(name)) {
    throw new TypeError(`profile.name must match /^[a-z][a-z0-9-]{0,62}$/, got ${shown(name)}`)
  }
  const { lengthMax, charset } = key
  if (!Number.isSafeInteger(lengthMax) || lengthMax < KEY_LENGTH_MIN || lengthMax > 4_096) {
    throw new TypeError(
      `profile.key.lengthMax takes a whole number from ${KEY_LENGTH_MIN} to 4096, got ${shown(lengthMax)}`,
    )
  }
  if (!['visible-ascii', 'bare', 'token', 'uuid'].includes(charset)) {
    throw new TypeError(`profile.key.charset takes visible-ascii | bare | token | uuid, got ${shown(charset)}`)
  }
  if (charset === 'uuid' && lengthMax < 36) {
    throw new TypeError(`profile.key.lengthMax: a UUID has 36 characters, got ${lengthMax}`)
  }
  // 0 is not "unset" (B16): a provider that remembers nothing takes no key.
  const bounded = typeof keyLifetimeMs === 'number' && Number.isSafeInteger(keyLifetimeMs) && keyLifetimeMs > 0
  if (keyLifetimeMs !== undefined && keyLifetimeMs !== null && !bounded) {
    throw new TypeError(`profile.keyLifetimeMs takes whole milliseconds above 0 or null, got ${shown(keyLifetimeMs)}`)
  }
  const { codes, except = [] } = profile.declines ?? { codes: [] }
  if (!Array.isArray(codes) || !Array.isArray(except)) {
    throw new TypeError('profile.declines takes { codes, except }, which are lists of error codes')
  }
  return profile
}
