/**
 * Modes of a fake provider: the profile that each follows, and its responses.
 *
 * @module
 */

import { type ProviderProfile, providers } from '../../../src/domain/provider/index.ts'
import { DAY_MS } from '../../../src/shared/time-units.ts'

/**
 * How a fake provider treats idempotency keys.
 *
 * - `none`: it ignores them; every request has a new effect.
 * - `stripe-v1`: it stores the first response, even a 500, for 24 hours and returns it with `Idempotent-Replayed:
 *   true`.
 * - `stripe-v2`: it returns a successful result again and continues failed work; for 30 days.
 * - `24h`: it stores successful responses for 24 hours; after a failure it tries again.
 */
export type ProviderKeys = 'none' | 'stripe-v1' | 'stripe-v2' | '24h'

export const PROVIDER_KEYS: readonly ProviderKeys[] = ['none', 'stripe-v1', 'stripe-v2', '24h']

/** A refusal in the format of a mode. */
export interface Refusal {
  readonly status: number
  readonly type: string
  readonly code?: string | undefined
  readonly message: string
}

export interface Mode {
  readonly profile: ProviderProfile
  /** Failures are stored with the key and given again. */
  readonly storesFailures: boolean
  /** A repeat of a success gets the first answer's bytes, or the object as it is now. */
  readonly replaysBytes: boolean
}

const MODES: Readonly<Record<ProviderKeys, Mode>> = {
  none: {
    profile: {
      ...providers.generic,
      name: 'fake-without-keys',
      key: { ...providers.generic.key, in: 'none' },
    },
    storesFailures: false,
    replaysBytes: false,
  },
  'stripe-v1': { profile: providers.stripeV1, storesFailures: true, replaysBytes: true },
  'stripe-v2': { profile: providers.stripeV2, storesFailures: false, replaysBytes: false },
  '24h': {
    profile: {
      ...providers.generic,
      name: 'fake-24h',
      keyLifetimeMs: DAY_MS,
      rules: [
        { kind: 'inProgress', codes: ['idempotency_key_in_use'] },
        { kind: 'mismatch', codes: ['idempotency_error'] },
      ],
    },
    storesFailures: false,
    replaysBytes: true,
  },
}

export function modeOf(keys: ProviderKeys): Mode {
  return MODES[keys]
}

export const IN_PROGRESS: Refusal = {
  status: 409,
  type: 'idempotency_error',
  code: 'idempotency_key_in_use',
  message: 'Another request with this key is in progress.',
}
export const MISMATCH: Refusal = {
  status: 400,
  type: 'idempotency_error',
  message: 'This key was used with another request.',
}
export const DECLINED: Refusal = {
  status: 402,
  type: 'card_error',
  code: 'card_declined',
  message: 'The card was declined.',
}
export const FAILED: Refusal = { status: 500, type: 'api_error', message: 'Something went wrong here.' }
export const UNAVAILABLE: Refusal = { status: 503, type: 'api_error', message: 'Not available at the moment.' }
export const RATE_LIMITED: Refusal = {
  status: 429,
  type: 'invalid_request_error',
  code: 'rate_limit',
  message: 'Too many requests.',
}

export function invalid(message: string): Refusal {
  return { status: 400, type: 'invalid_request_error', code: 'parameter_invalid', message }
}

export function notFound(message: string): Refusal {
  return { status: 404, type: 'invalid_request_error', code: 'resource_missing', message }
}
