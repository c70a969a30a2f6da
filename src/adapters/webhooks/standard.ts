/**
 * Standard Webhooks, and Svix, whose headers have other names. The signature covers the id.
 *
 * @see https://github.com/standard-webhooks/standard-webhooks/blob/main/spec/standard-webhooks.md
 * @module
 */

import { createPublicKey, verify } from 'node:crypto'
import type { WebhookProvider, WebhookRequest } from '../../http/webhook/provider.ts'
import { DAY_MS, HOUR_MS } from '../../shared/time-units.ts'
import { memberOf } from '../../shared/unknown-values.ts'
import { defineProvider, type Scheme, type TimedOptions, toleranceOf, type Unchecked } from './define.ts'
import { type HmacSettings, hmacScheme } from './hmac.ts'
import { isDeclaredJson } from './malformed-body-checks.ts'
import { decodeSecret } from './secrets.ts'

type Family = 'webhook' | 'svix'

const ED25519_BYTES = 32
/** Distinguishes a public key from a secret. As the key of an HMAC, a public key would let anyone sign. */
const PUBLIC = Buffer.from('effectively-once public key\n')

/**
 * Events in the format of Standard Webhooks, with the headers `webhook-*` or `svix-*`. A secret is `whsec_...`, or the public
 * key `whpk_...`. The type is the member `type` of the body.
 *
 * @remarks
 * An event is identified by `webhook-id`. Polar's older secrets work too.
 *
 * @throws {TypeError} An option is missing, unknown or wrong.
 */
export function standardWebhooks<Payload = Unchecked>(options: TimedOptions<Payload>): WebhookProvider<Payload> {
  return provider('standard-webhooks', 'webhook', options)
}

/**
 * Events of a service that sends through Svix, such as Clerk or Resend. As `standardWebhooks`, under the name `svix`.
 *
 * @throws {TypeError} An option is missing, unknown or wrong.
 */
export function svix<Payload = Unchecked>(options: TimedOptions<Payload>): WebhookProvider<Payload> {
  return provider('svix', 'svix', options)
}

function provider<Payload>(name: string, own: Family, options: TimedOptions<Payload>): WebhookProvider<Payload> {
  const settings = { name, toleranceMs: toleranceOf(name, options) }
  const schemes = { webhook: schemeOf('webhook', settings), svix: schemeOf('svix', settings) }
  // The id must come from the same family as the signature, which covers no other.
  const familyOf = ({ headers }: WebhookRequest): Family =>
    (['webhook', 'svix'] as const).find((family) => headers[`${family}-signature`] !== undefined) ?? own
  return defineProvider(
    {
      name,
      options: ['toleranceMs'],
      // Retries end after about 3 days, but Svix keeps messages for 90, and can send them again by hand.
      repeatsForMs: 90 * DAY_MS,
      // The schedule of Svix, which is shorter than the example of the standard.
      retriesOf: () => ({ deliveries: 8, forMs: 28 * HOUR_MS }),
      scheme: { ...schemes[own], check: (post, key) => schemes[familyOf(post)].check(post, key) },
      takesOther: (post) => !isDeclaredJson(post),
      idSource: `the header ${own}-id`,
      id: (delivery) => delivery.headers[`${familyOf(delivery)}-id`],
      type: ({ payload }) => memberOf(payload, 'type') ?? memberOf(payload, 'event_type'),
      time: ({ payload }) => memberOf(payload, 'timestamp'),
      testHeaders: (id) => ({ [`${own}-id`]: id }),
    },
    options,
  )
}

function schemeOf(family: Family, settings: HmacSettings): Scheme {
  const { name } = settings
  const signature = {
    header: `${family}-signature`,
    encoding: 'base64',
    timestamp: { header: `${family}-timestamp` },
    signed: `{${family}-id}.{timestamp}.{body}`,
  } as const
  const symmetric = hmacScheme({ ...signature, prefix: 'v1,' }, settings)
  const asymmetric = hmacScheme({ ...signature, prefix: 'v1a,' }, { ...settings, isSigned })
  return {
    key(secret) {
      if (secret.startsWith('whsk_')) throw new TypeError(`${name}: secrets has a private key; pass the public one`)
      // Supabase shows the version in front of a secret.
      const key = decodeSecret(name, secret.replace(/^(?:(?:v1,)?whsec|whpk)_/, ''), 'base64')
      if (!secret.startsWith('whpk_')) return key
      if (key.byteLength !== ED25519_BYTES) throw new TypeError(`${name}: a public key in secrets is not Ed25519`)
      return Buffer.concat([PUBLIC, key])
    },
    // Polar signs with the whole text of a secret that it made before September 2026.
    otherKey: (secret) => (secret.startsWith('whpk_') ? undefined : Buffer.from(secret)),
    check: (post, key) => (isPublic(key) ? asymmetric : symmetric).check(post, key),
    sign(post, key, at, rotated = []) {
      if (isPublic(key)) throw new TypeError(`${name}: sign needs a secret, not a public key`)
      const first = symmetric.sign(post, key, at)
      const others = rotated.filter((one) => !isPublic(one)).map((one) => symmetric.sign(post, one, at))
      const signatures = [first, ...others].map(({ headers }) => headers[signature.header]).join(' ')
      return { ...first, headers: { ...first.headers, [signature.header]: signatures } }
    },
  }
}

function isPublic(key: Buffer): boolean {
  return key.subarray(0, PUBLIC.byteLength).equals(PUBLIC)
}

function isSigned(content: readonly (string | Uint8Array)[], signature: string, key: Buffer): boolean {
  const jwk = { kty: 'OKP', crv: 'Ed25519', x: key.subarray(PUBLIC.byteLength).toString('base64url') }
  const bytes = Buffer.concat(content.map((part) => (typeof part === 'string' ? Buffer.from(part) : part)))
  return verify(null, bytes, createPublicKey({ key: jwk, format: 'jwk' }), Buffer.from(signature, 'base64'))
}
