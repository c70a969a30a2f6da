/**
 * Secrets: checks the option `secrets` of a provider. No message quotes a secret.
 *
 * @module
 */

import type { WebhookRequest } from '../../http/webhook/provider.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { bareSecret, doubtAbout, mistakeIn } from './copied-secret.ts'

/** `undefined` is refused. It is in the type so that a member of `process.env` can be passed. */
type SecretList = string | undefined | readonly (string | undefined)[]
type NamedSecrets = Readonly<Record<string, SecretList>>

/**
 * A secret, or a list of them during a rotation. With names, such as `{ own: a, connect: b }`, each name is an endpoint
 * with event ids of its own. A function returns the named secrets for one request, or nothing for an unknown tenant.
 *
 * @remarks
 * If a secret is unset, or is an API key by mistake, the application fails at its start. White space, quotes and `NAME=` around a
 * secret are ignored. Use a list also for two endpoints if an event that reaches both should run once. Do not rename a secret, because
 * its earlier events would not be recognised.
 *
 * A worker that retries a kept event calls the function with the post's path, without query and headers. If that yields no secret, and
 * the worker's process has verified no post with it, the event is parked as `other-secret`.
 */
export type WebhookSecrets =
  | SecretList
  | NamedSecrets
  | ((request: WebhookRequest) => NamedSecrets | undefined | Promise<NamedSecrets | undefined>)

export interface Secret {
  readonly endpoint: string | undefined
  /** Signs test events. */
  readonly key: Buffer
  /** `key`, and the other keys that the text can mean. A post may be signed with any of them. */
  readonly keys: readonly Buffer[]
  /** Why it may be the wrong secret. */
  readonly doubt: string | undefined
}

/** How the text of a secret becomes a key. */
export interface KeyMaker {
  key(secret: string): Buffer
  /** For a format whose senders disagree about that. */
  otherKey?(secret: string): Buffer | undefined
}

export type SecretEncoding = 'text' | 'base64' | 'hex'

/** Each matches the longest valid start of a secret. */
const SHAPES = { base64: /^(?:[\w+/-]{2,}={0,2})?/, hex: /^(?:0x)?[0-9a-f]*/i }

/** `Buffer.from` skips the characters that it cannot decode, which could leave an empty key. */
export function decodeSecret(where: string, secret: string, encoding: SecretEncoding): Buffer {
  if (encoding === 'text') return Buffer.from(secret)
  const valid = SHAPES[encoding].exec(secret)?.[0].length ?? 0
  const key = Buffer.from(encoding === 'hex' ? secret.replace(/^0x/i, '') : secret, encoding)
  const isCut = key.byteLength === 0 || (encoding === 'hex' && valid % 2 === 1)
  if (valid === secret.length && !isCut) return key
  const odd = /\s/.test(secret.charAt(valid)) ? 'white space' : 'another character'
  const fault = valid < secret.length ? `it has ${odd} after ${valid} valid characters` : 'a character is missing'
  throw wrong(`${where}: a secret in secrets is not ${encoding}: ${fault}. Copy it again`)
}

/** @throws {TypeError} A secret is missing or cannot be one. */
export function readSecrets(where: string, given: unknown, maker: KeyMaker): Secret[] {
  const named: [string | undefined, unknown][] = isNamed(given) ? Object.entries(given) : [[undefined, given]]
  const texts = named.flatMap(([endpoint, list]) => {
    const all: unknown[] = Array.isArray(list) && list.length > 0 ? [...list] : [list]
    return all.map((text) => ({ endpoint, text }))
  })
  if (texts.length === 0) throw missing(where)
  const secrets = texts.map(({ endpoint, text }, at) => {
    try {
      return { endpoint, ...secretOf(where, text, maker) }
    } catch (error) {
      // Not by its name, which may be a tenant's.
      throw texts.length === 1 ? error : wrong(`${(error as Error).message} (secret ${at + 1} of ${texts.length})`)
    }
  })
  const shareKey = (one: Secret, other: Secret) => one.keys.some((key) => other.keys.some((own) => own.equals(key)))
  if (secrets.some((one) => secrets.some((other) => one.endpoint !== other.endpoint && shareKey(one, other)))) {
    throw wrong(`${where}: two names in secrets have the same secret, so their events cannot be told apart`)
  }
  return secrets
}

/** Reads the result of a function. Without a name, one tenant could use up the event ids of another. */
export function readLookedUp(where: string, found: unknown, maker: KeyMaker): Secret[] {
  if (found === undefined || found === null) return []
  if (!isNamed(found)) throw wrong(`${where}: the function secrets must return { [tenant]: secret }, or nothing`)
  return readSecrets(where, found, maker)
}

function secretOf(where: string, text: unknown, maker: KeyMaker): Omit<Secret, 'endpoint'> {
  if (text instanceof Uint8Array) throw wrong(`${where}: secrets takes text, not bytes. Read a file with 'utf8'`)
  const bare = typeof text === 'string' ? bareSecret(text) : undefined
  if (bare === undefined) throw missing(where)
  const mistake = mistakeIn(where, bare)
  if (mistake !== undefined) throw wrong(`${where}: secrets has ${mistake}`)
  const key = maker.key(bare)
  // Quotes and `=` may belong to a secret that a person has chosen, so a key that is plain text is tried with them too.
  const whole = Buffer.from(String(text).trim())
  const asCopied = key.equals(Buffer.from(bare)) && !key.equals(whole) ? whole : undefined
  const keys = [key, asCopied, maker.otherKey?.(bare)].filter((one) => one !== undefined)
  return { key: bare.startsWith('whsec_') ? key : (asCopied ?? key), keys, doubt: doubtAbout(where, bare) }
}

function missing(where: string): TypeError {
  return wrong(`${where}: secrets is missing or has an empty secret. Is its environment variable set?`)
}

function isNamed(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array)
}

function wrong(message: string): TypeError {
  return inOwnWords(new TypeError(message))
}
