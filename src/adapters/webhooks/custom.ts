/**
 * Custom: any other provider, described by its signature and by the id of its events.
 *
 * @module
 */

import { type WebhookReply, wholeReply } from '../../http/webhook/handler-reply.ts'
import type { WebhookPost, WebhookProvider } from '../../http/webhook/provider.ts'
import { describeError, inOwnWords } from '../../shared/error-name.ts'
import { choiceOption, functionOption, refuseUnknownOptions, shown } from '../../shared/options.ts'
import { DAY_MS } from '../../shared/time-units.ts'
import type { DateLike } from '../../shared/time-values.ts'
import {
  type Delivery,
  defineProvider,
  NO_MATCH,
  type Scheme,
  type TimedOptions,
  toleranceOf,
  type Unchecked,
} from './define.ts'
import { type HeaderPart, type HmacSignature, hmacScheme } from './hmac.ts'
import { isBrokenJson } from './malformed-body-checks.ts'
import type { WebhookSecrets } from './secrets.ts'

type Verify = (post: WebhookPost, secret: string) => boolean | Promise<boolean>

export interface CustomOptions<Payload = Unchecked> extends Omit<TimedOptions<Payload>, 'id' | 'secrets'> {
  /** Part of the scope of its records, so do not change it later. 1 to 50 letters, digits, `.`, `_` or `-`. */
  readonly name: string
  /** As for other providers. Required unless `signature` is `none`. */
  readonly secrets?: WebhookSecrets
  /**
   * An HMAC in a header, or a function that returns whether a post is signed with a secret. With `none` anyone can post, so
   * trust only what `events` fetches from the provider.
   *
   * @remarks
   * - Base64: `{ header: 'x-sig', encoding: 'base64' }`.
   * - A signature over `TIME.BODY`, with the time in its own header:
   *   `{ header: 'x-sig', timestamp: { header: 'x-time' } }`.
   * - `ts=TIME;h1=HEX` over `TIME:BODY`, as Paddle sends it:
   *   `{ header: 'x-sig', prefix: 'h1=', timestamp: { header: 'x-sig', prefix: 'ts=' }, signed: '{timestamp}:{body}' }`.
   * - A signature over URL and body, as Square sends it:
   *   `{ header: 'x-sig', encoding: 'base64', signed: 'https://shop.example/hooks/square{body}' }`.
   * - A signature over another header too: `{ header: 'x-sig', signed: '{x-event-id}.{body}' }`.
   * - The secret itself, as GitLab sends it: `{ header: 'x-gitlab-token', algorithm: 'token' }`.
   * - Anything else: `({ body, headers, url }, secret) => boolean`, which may be async.
   */
  readonly signature: HmacSignature | Verify | 'none'
  /**
   * Returns the values that every delivery of an event has in common, and no other event. With `body-hash`, posts with equal
   * bytes are one event.
   *
   * @remarks
   * The route responds with 400 if the id or a value of its list is missing or blank, or if the id is a string with the
   * word `undefined`. So give optional values a default.
   */
  readonly id: NonNullable<TimedOptions<Payload>['id']>
  /** Returns the type of an event. Required for handlers by type. */
  readonly type?: ((delivery: Delivery<Payload>) => string | undefined) | undefined
  /** Returns the account of an event, if its id is unique only within that. */
  readonly account?: ((delivery: Delivery<Payload>) => string | number | bigint | undefined) | undefined
  /** Returns when an event happened, for the route's `whenExpired`: a `Date` or `Temporal.Instant`, Unix time or ISO 8601. */
  readonly time?: ((delivery: Delivery<Payload>) => DateLike | string | number | undefined) | undefined
  /**
   * Returns the payloads of a post's events, if it holds several or only refers to them. Default: the body is one event.
   *
   * @remarks
   * For a provider that posts only a payment's id, return one event for the payment and for each refund and chargeback.
   * Mollie has them at `/v2/payments/ID?embed=refunds,chargebacks`. An id made of the payment's totals would lose
   * events, because a failed refund restores an earlier total.
   */
  readonly events?: ((delivery: Delivery) => readonly Payload[] | Promise<readonly Payload[]>) | undefined
  /** Returns the response if a signed post only tests the address. Then no handler runs. */
  readonly handshake?: ((delivery: Delivery) => WebhookReply | undefined) | undefined
  /** The 2xx that the provider expects, if it needs a certain status or body. Default: an empty 200 or 202. */
  readonly acknowledgement?: WebhookReply | undefined
}

/**
 * Events of any other provider. `repeatsForMs` is 30 days unless you set it.
 *
 * @throws {TypeError} An option is missing, unknown or wrong.
 */
export function custom<Payload = Unchecked>(options: CustomOptions<Payload>): WebhookProvider<Payload> {
  const name = options?.name
  if (typeof name !== 'string' || !/^[\w.-]{1,50}$/.test(name)) {
    throw new TypeError(`custom needs name: 1 to 50 letters, digits and . _ -, got ${shown(name)}`)
  }
  if (options.id === undefined) {
    const ways = "a function that returns what all deliveries of an event have in common, or 'body-hash'"
    throw new TypeError(`${name} needs id: ${ways}, with which posts with equal bytes are one event`)
  }
  const events = functionOption(`${name}: events`, options.events)
  const handshake = functionOption(`${name}: handshake`, options.handshake)
  if (events !== undefined && options.id === 'body-hash') {
    throw new TypeError(`${name}: with events, id must be a function, because all events of a post have the same body`)
  }
  const acknowledgement = options.acknowledgement && wholeReply(options.acknowledgement)
  if ((acknowledgement?.status ?? 200) >= 300) throw new TypeError(`${name}: acknowledgement takes a 2xx status`)
  return defineProvider(
    {
      name,
      options: ['name', 'signature', 'toleranceMs', 'account', 'time', 'events', 'handshake', 'acknowledgement'],
      repeatsForMs: 30 * DAY_MS,
      scheme: schemeOf(options),
      takesOther: (post) => !isBrokenJson(post),
      // The option id replaces these two.
      idSource: '',
      id: () => undefined,
      account: functionOption(`${name}: account`, options.account),
      time: functionOption(`${name}: time`, options.time),
      events: events && (async (delivery) => listOf(name, await events(delivery))),
      handshake: (delivery) => {
        const reply = handshake?.(delivery)
        return reply ? wholeReply(reply) : undefined
      },
      acknowledge: acknowledgement && (() => acknowledgement),
    },
    options,
  )
}

function listOf(name: string, events: unknown): readonly unknown[] {
  if (!Array.isArray(events)) throw inOwnWords(new TypeError(`${name}: the function events must return a list`))
  return events
}

function schemeOf(options: Pick<CustomOptions, 'name' | 'signature' | 'secrets' | 'toleranceMs'>): Scheme | 'none' {
  const { name, signature } = options
  if (options.toleranceMs !== undefined && (signature as HmacSignature | undefined)?.timestamp === undefined) {
    throw new TypeError(`${name}: toleranceMs needs signature.timestamp`)
  }
  if (signature === 'none') {
    if ('secrets' in options) throw new TypeError(`${name}: secrets cannot be used with signature: 'none'`)
    return signature
  }
  if (typeof signature === 'function') return functionScheme(name, signature)
  checkHmac(`${name}: signature`, signature)
  const ignoresCase = (signature.encoding ?? 'hex') === 'hex' && signature.algorithm !== 'token'
  return hmacScheme(signature, { name, toleranceMs: toleranceOf(name, options), ignoresCase })
}

function checkHmac(where: string, signature: HmacSignature): void {
  checkPart(where, signature, ['algorithm', 'encoding', 'timestamp', 'signed', 'secretEncoding'])
  const { algorithm, encoding, secretEncoding, timestamp, signed } = signature
  choiceOption(`${where}.algorithm`, algorithm, ['sha256', 'sha1', 'sha384', 'sha512', 'token'], 'sha256')
  choiceOption(`${where}.encoding`, encoding, ['hex', 'base64', 'base64url'], 'hex')
  choiceOption(`${where}.secretEncoding`, secretEncoding, ['text', 'base64', 'hex'], 'text')
  if (timestamp !== undefined) checkPart(`${where}.timestamp`, timestamp, [])
  if (signed === undefined) return
  if (typeof signed !== 'string' || !signed.includes('{body}'))
    throw new TypeError(`${where}.signed must contain {body}`)
  if (signed.includes('{timestamp}') !== (timestamp !== undefined)) {
    throw new TypeError(`${where}.signed must contain {timestamp} if there is a timestamp, and only then`)
  }
}

function checkPart(where: string, part: HeaderPart, others: readonly string[]): void {
  if (typeof part?.header !== 'string' || !/^[\w-]+$/.test(part.header) || typeof (part.prefix ?? '') !== 'string') {
    throw new TypeError(`${where} takes the name of a header and perhaps a prefix, such as { header: 'x-signature' }`)
  }
  refuseUnknownOptions(where, part, ['header', 'prefix', ...others])
}

/** The functions of SDKs throw if a signature is wrong. */
function functionScheme(name: string, verify: Verify): Scheme {
  return {
    key: (secret) => Buffer.from(secret),
    async check(post, key) {
      try {
        const isSigned: unknown = await verify(post, key.toString())
        return isSigned === true ? undefined : NO_MATCH
      } catch (error) {
        return { ...NO_MATCH, cause: `The function signature threw ${describeError(error)}. Check it, and secrets` }
      }
    },
    sign() {
      throw new TypeError(`${name}: sign cannot be used if signature is a function`)
    },
  }
}
