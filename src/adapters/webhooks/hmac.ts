/**
 * HMAC: the signature that most providers put into a header, over the body and perhaps the time.
 *
 * Signatures are compared as text, because decoding would accept several texts for the same bytes. The time is checked after
 * the signature, so that only the provider can cause a warning about the clock.
 *
 * @module
 */

import { createHmac } from 'node:crypto'
import type { SignatureRefusal, WebhookPost, WebhookRequest } from '../../http/webhook/provider.ts'
import { hash, timingSafeEqual } from '../../shared/crypto.ts'
import { NO_MATCH, type Scheme } from './define.ts'
import { instantOf } from './payload.ts'
import { decodeSecret, type SecretEncoding } from './secrets.ts'

/** A header, or its parts that begin with `prefix`. Spaces, commas and semicolons separate the parts. */
export interface HeaderPart {
  readonly header: string
  /** For example `sha256=`. Default: none. */
  readonly prefix?: string | undefined
}

/** Where a signature is, and how it is made. */
export interface HmacSignature extends HeaderPart {
  /** Default `sha256`. With `token` the header holds the secret itself. */
  readonly algorithm?: 'sha256' | 'sha1' | 'sha384' | 'sha512' | 'token' | undefined
  /** Default `hex`. */
  readonly encoding?: 'hex' | 'base64' | 'base64url' | undefined
  /** Where the time of the delivery is: Unix time in seconds or milliseconds, or ISO 8601. Default: nowhere. */
  readonly timestamp?: HeaderPart | undefined
  /**
   * The signed text, with `{body}`, `{timestamp}` and names of headers in braces. Default `{body}`, or `{timestamp}.{body}`
   * with a timestamp.
   */
  readonly signed?: string | undefined
  /** How the secret becomes the key. Default `text`. */
  readonly secretEncoding?: SecretEncoding | undefined
}

export interface HmacSettings {
  readonly name: string
  readonly toleranceMs: number
  /** Accept hexadecimal digits in upper case too. */
  readonly ignoresCase?: boolean
  /** Replaces the HMAC, for signatures with a public key. */
  readonly isSigned?: (content: readonly (string | Uint8Array)[], signature: string, key: Buffer) => boolean
}

/** A verification with a public key is slow, and a header can hold hundreds of signatures. */
const SIGNATURES_MAX = 16

export function hmacScheme(signature: HmacSignature, settings: HmacSettings): Scheme {
  const { header, prefix = '', algorithm = 'sha256', encoding = 'hex', timestamp, secretEncoding = 'text' } = signature
  const { name, toleranceMs, ignoresCase = false, isSigned } = settings
  // Text and names of placeholders alternate.
  const template = (signature.signed ?? (timestamp === undefined ? '{body}' : '{timestamp}.{body}')).split(
    /\{([\w-]+)\}/,
  )
  const headerNames = template.filter((part, at) => at % 2 === 1 && part !== 'body' && part !== 'timestamp')
  const contentOf = ({ headers, body }: Omit<WebhookPost, 'url'>, time: string) =>
    template.map((part, at) => {
      if (at % 2 === 0) return part
      return part === 'body' ? body : part === 'timestamp' ? time : (headers[part.toLowerCase()] ?? '')
    })
  const signatureOf = (content: readonly (string | Uint8Array)[], key: Buffer) =>
    algorithm === 'token' ? key.toString() : hmacOf(algorithm, key, content, encoding)
  const matches = (content: readonly (string | Uint8Array)[], given: readonly string[], key: Buffer) => {
    if (isSigned !== undefined) return given.some((one) => isSigned(content, one, key))
    const expected = signatureOf(content, key)
    return given.some((one) => isSameText(ignoresCase ? one.toLowerCase() : one, expected))
  }
  return {
    key: (secret) => decodeSecret(name, secret, secretEncoding),
    signsBytes: algorithm !== 'token',
    check(post, key) {
      const missing = [header, timestamp?.header ?? header, ...headerNames].find(
        (one) => !post.headers[one.toLowerCase()],
      )
      if (missing !== undefined) return missingHeader(missing)
      const [time = ''] = timestamp === undefined ? [] : partsOf(post, timestamp)
      const signedAtMs = timestamp === undefined ? undefined : instantOf(time)
      if (Number.isNaN(signedAtMs)) return BAD_TIMESTAMP
      const whole = post.headers[header.toLowerCase()] ?? ''
      const given =
        algorithm === 'token' && whole.startsWith(prefix) ? [whole.slice(prefix.length)] : partsOf(post, signature)
      if (!matches(contentOf(post, time), given, key)) {
        return { ...NO_MATCH, checked: checkedIn(signature, given.length, signedAtMs) }
      }
      return signedAtMs === undefined ? undefined : clockRefusal(signedAtMs, toleranceMs)
    },
    sign(post, key, at) {
      const time = String(Math.floor(at.getTime() / 1_000))
      const headers = { ...post.headers }
      const parts = [prefix + signatureOf(contentOf({ headers, body: Buffer.from(post.body) }, time), key)]
      if (timestamp?.header.toLowerCase() === header.toLowerCase()) parts.unshift((timestamp.prefix ?? '') + time)
      else if (timestamp !== undefined) headers[timestamp.header.toLowerCase()] = (timestamp.prefix ?? '') + time
      // Paddle, whose prefix this is, separates the parts with a semicolon.
      const value = parts.join(prefix === 'h1=' ? ';' : ',')
      return { ...post, headers: { ...headers, [header.toLowerCase()]: value } }
    },
  }
}

export function hmacOf(
  algorithm: string,
  key: Buffer,
  content: readonly (string | Uint8Array)[],
  encoding: 'hex' | 'base64' | 'base64url',
): string {
  const hmac = createHmac(algorithm, key)
  for (const part of content) hmac.update(part)
  return hmac.digest(encoding)
}

/** In constant time. Hashes have the same length, which `timingSafeEqual` requires. */
export function isSameText(one: string, other: string): boolean {
  return timingSafeEqual(hash('sha256', one, 'buffer'), hash('sha256', other, 'buffer'))
}

export function missingHeader(name: string): SignatureRefusal {
  const next =
    'If the provider sent it, check that the endpoint has a secret there, and that no proxy removes the header'
  return { kind: 'refused', reason: 'missing-header', cause: `The post has no header ${name}. ${next}` }
}

function checkedIn({ header, prefix }: HeaderPart, signatures: number, signedAtMs: number | undefined): string[] {
  const found = signatures === 1 ? '1 signature' : `${signatures} signatures`
  const where = `${found}${prefix ? ` after "${prefix}"` : ''} in the header ${header}`
  if (signedAtMs === undefined) return [where]
  return [where, `a timestamp that is ${Math.floor((Date.now() - signedAtMs) / 1_000)} s old`]
}

const BAD_TIMESTAMP: SignatureRefusal = {
  kind: 'refused',
  reason: 'bad-timestamp',
  cause:
    'The signature has no valid time. If the provider sent the post, check that the option from names this provider',
}

function partsOf({ headers }: WebhookRequest, { header, prefix = '' }: HeaderPart): string[] {
  const value = headers[header.toLowerCase()] ?? ''
  const parts: string[] = []
  for (const { index } of value.matchAll(/(?<=^|[\s,;])[^\s,;]/g)) {
    if (!value.startsWith(prefix, index)) continue
    if (parts.push(/^[^\s,;]*/.exec(value.slice(index + prefix.length))?.[0] ?? '') === SIGNATURES_MAX) break
  }
  return parts
}

/** Uses the clock of the process, because a post must not reach the database before it is verified. */
function clockRefusal(signedAtMs: number, toleranceMs: number): SignatureRefusal | undefined {
  const ageSeconds = Math.floor(Date.now() / 1_000) - Math.floor(signedAtMs / 1_000)
  if (Math.abs(ageSeconds) * 1_000 <= toleranceMs) return undefined
  const [reason, side, guess] =
    ageSeconds > 0
      ? (['too-old', 'behind', 'the clock is fast or an old post was sent again'] as const)
      : (['too-new', 'ahead of', 'the clock is slow'] as const)
  const cause = `The signature is right, but its time is ${Math.abs(ageSeconds)} s ${side} this server's clock, so ${guess}`
  return { kind: 'refused', reason, cause: `${cause}. Set the clock, or raise toleranceMs (${toleranceMs})` }
}
