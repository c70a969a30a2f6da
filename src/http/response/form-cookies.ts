/**
 * Cookies of a form's response, for the second click. A browser drops the response to the first click, and with it the
 * session or message that this response has set.
 *
 * A cookie may be a credential. So they are encrypted with a secret made of the form's key, which a finished record holds
 * only as a hash, and are given out for a minute: a page that is restored later must not start a session. People can share a
 * key, for example from a cached page, so the repeat must also look like the same browser.
 *
 * @module
 */

import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto'
import type { RequestHeaders } from '../../fingerprint/request.ts'
import { hash } from '../../shared/crypto.ts'
import { requestHeader } from '../request/read-header.ts'
import { weaknessOfSent } from '../request/weak-key.ts'
import type { HeaderList } from './response.ts'

/** The stored header that holds them. It is never sent. */
export const STORED_COOKIES = 'idempotency-cookies'

const REPEATED_MS = 60_000
/** A shorter key could be found by trying. */
const KEY_LENGTH_MIN = 20
const CIPHER = 'aes-256-gcm'
const NONCE_BYTES = 12
const TAG_BYTES = 16

/** The request that sends a form. */
export interface FormSender {
  readonly key: string
  readonly headers: RequestHeaders
}

interface Sealed {
  readonly setAtMs: number
  readonly cookies: readonly string[]
  readonly browser: string
}

/** The header to store for the cookies among `headers`, if there are any. */
export function storedCookies(headers: HeaderList, id: string, sender: FormSender): HeaderList {
  const { key } = sender
  const cookies = headers.filter(([name]) => name === 'set-cookie').map(([, value]) => value)
  if (cookies.length === 0 || key.length < KEY_LENGTH_MIN || weaknessOfSent(key) !== undefined) return []
  const sealed: Sealed = { setAtMs: Date.now(), cookies, browser: browserOf(sender, cookies) }
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, secretOf(id, key), nonce)
  const content = [cipher.update(JSON.stringify(sealed)), cipher.final()]
  return [[STORED_COOKIES, Buffer.concat([nonce, cipher.getAuthTag(), ...content]).toString('base64')]]
}

/** Stored headers as they are sent. Without `sender` they get no cookies. */
export function withCookies(headers: HeaderList, id: string, sender: FormSender | undefined): HeaderList {
  const stored = headers.find(([name]) => name === STORED_COOKIES)
  if (stored === undefined) return headers
  const cookies = sender === undefined ? [] : freshCookies(Buffer.from(stored[1], 'base64'), id, sender)
  return [...headers.filter((header) => header !== stored), ...cookies.map((value) => ['set-cookie', value] as const)]
}

function freshCookies(bytes: Buffer, id: string, sender: FormSender): readonly string[] {
  const secret = secretOf(id, sender.key)
  try {
    const decipher = createDecipheriv(CIPHER, secret, bytes.subarray(0, NONCE_BYTES), { authTagLength: TAG_BYTES })
    decipher.setAuthTag(bytes.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES))
    const text = Buffer.concat([decipher.update(bytes.subarray(NONCE_BYTES + TAG_BYTES)), decipher.final()]).toString()
    const { setAtMs, cookies, browser } = JSON.parse(text) as Sealed
    if (browser !== browserOf(sender, cookies)) return []
    return Math.abs(Date.now() - setAtMs) <= REPEATED_MS ? cookies : []
  } catch {
    return []
  }
}

/**
 * The browser, and its values of the cookies that the response replaces. So a repeat never overwrites a newer value. Other
 * cookies do not count, because scripts for analytics change theirs with each click.
 */
function browserOf({ headers }: FormSender, cookies: readonly string[]): string {
  const nameOf = (cookie: string) => cookie.split('=')[0]?.trim()
  const names = new Set(cookies.map(nameOf))
  const sent = (requestHeader(headers, 'cookie') ?? '').split(';').map((cookie) => cookie.trim())
  const replaced = sent.filter((cookie) => names.has(nameOf(cookie))).sort()
  return hash('sha256', JSON.stringify([requestHeader(headers, 'user-agent'), replaced]), 'hex')
}

function secretOf(id: string, key: string): Buffer {
  return createHmac('sha256', key).update(`effectively-once form cookies 1\n${id}`).digest()
}
