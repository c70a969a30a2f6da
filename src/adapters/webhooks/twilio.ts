/**
 * Twilio. It signs the public URL with the fields of the form, or with a hash of the JSON body in the query. The URL is an
 * option, because proxies change scheme, host and path.
 *
 * @see https://www.twilio.com/docs/usage/webhooks/webhooks-security
 * @module
 */

import { wholeReply } from '../../http/webhook/handler-reply.ts'
import type { WebhookPost, WebhookProvider } from '../../http/webhook/provider.ts'
import { hash } from '../../shared/crypto.ts'
import { isBuild } from '../../shared/next-build.ts'
import { memberOf } from '../../shared/unknown-values.ts'
import { type Delivery, defineProvider, NO_MATCH, type ProviderOptions, type Scheme, type Unchecked } from './define.ts'
import { hmacOf, isSameText, missingHeader } from './hmac.ts'
import { FORM, formOf, jsonOf, textOf } from './payload.ts'

/** Escapes of the characters that people write as they are: `$ , / : ; ? @ [ ]`. */
const OPTIONAL_ESCAPES = /%(?:2[4CF]|3[ABF]|40|5[BD])/g

export interface TwilioOptions<Payload = Unchecked> extends ProviderOptions<Payload> {
  /** The route's address as Twilio knows it. If it has no path, or no query, those of the request are used. */
  readonly url: string
}

/** The fields are sorted before the sender is known, and millions of them would block the process. */
const FIELDS_MAX = 10_000
const SIGNATURE = 'x-twilio-signature'
const SETTINGS = 'x-twilio-webhooks-signature-settings'
const TOKEN = 'i-twilio-idempotency-token'
/** The first field that a callback has is its type. A new name goes to the end, so that no callback changes its type. */
const TYPES = [
  'EventType',
  'MessageStatus',
  'SmsStatus',
  'CallStatus',
  'StatusCallbackEvent',
  'RecordingStatus',
  'TranscriptionEvent',
  'TranscriptionStatus',
  'StreamEvent',
  'SiprecEvent',
  'AnsweredBy',
  'Status',
]

/**
 * Messages, calls and status callbacks of Twilio, sent with POST. The secret is the auth token or a shared key. The type is the
 * status or event, such as `delivered` or `conference-end`. Without a response of the handler, Twilio gets empty TwiML.
 *
 * @remarks
 * An event is identified by `I-Twilio-Idempotency-Token`, which the signature does not cover. Without that header, posts with the same
 * SID and fields are one event. Events do not show their age, so `whenExpired` cannot apply.
 *
 * Twilio retries after a 5xx only if the URL that you give it ends with `#rc=5&rp=all`. If a transcription includes the status of its
 * call, that status is the event's type. Event Streams are not supported.
 *
 * @throws {TypeError} An option is missing, unknown or wrong.
 */
export function twilio<Payload = Unchecked>(options: TwilioOptions<Payload>): WebhookProvider<Payload> {
  // A build lacks the variable for the address too. No post is signed for this one.
  const unset = isBuild() ? new URL('https://build.invalid') : undefined
  const address = URL.canParse(options?.url) ? new URL(options.url) : unset
  if (address === undefined || !/^https?:$/.test(address.protocol)) {
    throw new TypeError("twilio needs url, the route's public address, such as 'https://shop.example/hooks/twilio'")
  }
  const empty = wholeReply({ status: 200, body: '<Response/>' })
  return defineProvider(
    {
      name: 'twilio',
      options: ['url'],
      repeatsForMs: 15_000,
      scheme: scheme(address),
      parse: (post) => (bodyHashOf(queryOf(address, post.url)) === null ? formOf : jsonOf)(textOf(post.body)),
      idSource: 'the header I-Twilio-Idempotency-Token',
      id: (delivery) => delivery.headers[TOKEN] ?? contentId(address, delivery),
      type: ({ payload }) => firstOf(payload, TYPES),
      account: ({ payload }) => memberOf(payload, 'AccountSid'),
      acknowledge: () => ({ ...empty, headers: [['content-type', 'text/xml']] }),
      testHeaders: (id) => ({ [TOKEN]: id }),
      testPost: (fields) => ({
        headers: { 'content-type': FORM },
        body: String(new URLSearchParams(fields as Record<string, string>)),
      }),
    },
    options,
  )
}

function scheme(address: URL): Scheme {
  // Without the query, which may hold a token.
  const checked =
    address.pathname === '/' ? `${address.origin} with the request's path` : address.origin + address.pathname
  const cause = `The signature does not match for the URL ${checked}. If Twilio sent the post, check secrets, and set url to exactly the address there, with its path and query, which a proxy may change`
  return {
    key: (secret) => Buffer.from(secret),
    check(post, key) {
      const given = post.headers[SIGNATURE]
      if (!given) return missingHeader(SIGNATURE)
      const bodyHash = bodyHashOf(queryOf(address, post.url))
      if (bodyHash !== null && bodyHash !== hash('sha256', post.body, 'hex')) return NO_MATCH
      const form = bodyHash === null ? textOf(post.body) : ''
      if (form.split('&', FIELDS_MAX).length === FIELDS_MAX) return NO_MATCH
      const fields = signedFields(form)
      const isSigned = urlsOf(address, post).some((url) =>
        isSameText(given, hmacOf(algorithmOf(post), key, [url, fields], 'base64')),
      )
      return isSigned ? undefined : { ...NO_MATCH, cause }
    },
    sign(post, key) {
      const url = address.origin + address.pathname + address.search
      const signature = hmacOf(algorithmOf(post), key, [url, signedFields(post.body)], 'base64')
      return { ...post, headers: { ...post.headers, [SIGNATURE]: signature } }
    },
  }
}

/** Only a post that is signed with a shared key names its algorithm. */
function algorithmOf({ headers }: Pick<WebhookPost, 'headers'>): string {
  return /(?:^|,)\s*algorithm\s*=\s*HMAC_SHA256\s*(?:,|$)/i.test(headers[SETTINGS] ?? '') ? 'sha256' : 'sha1'
}

/** Twilio signs with or without the port, depending on the product, and never the user and password. */
function urlsOf(address: URL, { url }: WebhookPost): string[] {
  const { protocol, hostname, port, pathname, search } = address
  const path = pathname === '/' ? (url.split('?')[0] ?? '') : pathname
  const query = queryOf(address, url)
  const queries = spellingsOf(query, [search, `${search}&bodySHA256=${bodyHashOf(query)}`])
  const ports = ['', `:${port || (protocol === 'https:' ? 443 : 80)}`]
  return ports.flatMap((one) => queries.map((spelling) => `${protocol}//${hostname}${one}${path}${spelling}`))
}

/** The request's own query comes first, so that the handler sees no query that was not signed. */
function queryOf(address: URL, url: string): string {
  return url.includes('?') ? url.slice(url.indexOf('?')) : address.search
}

function bodyHashOf(query: string): string | null {
  return new URLSearchParams(query).get('bodySHA256')
}

function signedFields(form: string): string {
  return Object.entries(formOf(form))
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .flatMap(([name, values]) => [...new Set([values].flat())].sort().map((value) => name + value))
    .join('')
}

/** A SID alone is not an id: each status of a message, and each step of a call, has the same one. */
function contentId({ search }: URL, { payload, url, body }: Delivery<unknown>): unknown {
  const sid = firstOf(payload, ['MessageSid', 'SmsSid', 'CallSid', 'ConferenceSid', 'AccountSid'])
  // A retry may arrive with the query in another order.
  const target = url.replace(/\?.*/s, (query) => (search !== '' && isSameQuery(query, search) ? search : query))
  return [sid, hash('sha256', `${target} ${signedFields(textOf(body))}`, 'hex')]
}

function firstOf(payload: unknown, names: readonly string[]): unknown {
  return names.map((name) => memberOf(payload, name)).find((value) => value !== undefined)
}

/**
 * The spellings in which a provider may have signed a query. Twilio sorts the parameters after it has signed them, and a
 * gateway passes them decoded, in any order.
 *
 * All results have the parameters of `received`, so the handler sees none that was not signed.
 *
 * @param known - Queries as the provider may know them.
 */
function spellingsOf(received: string, known: readonly string[]): string[] {
  const parameters = new URLSearchParams(received)
  const escaped = `?${[...parameters].map((pair) => pair.map(encodeURIComponent).join('=')).join('&')}`
  const written = [escaped, `?${String(parameters)}`].flatMap((query) => [
    query,
    query.replaceAll(OPTIONAL_ESCAPES, decodeURIComponent),
  ])
  // Python and PHP escape these too.
  const strict = escaped.replaceAll(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`)
  const others = parameters.size === 0 ? [] : [...known, ...written, strict]
  return [...new Set([received, ...others.filter((query) => isSameQuery(query, received))])]
}

/** The order counts only among the values of one name. */
function isSameQuery(one: string, other: string): boolean {
  return sorted(one) === sorted(other)
}

function sorted(query: string): string {
  const parameters = new URLSearchParams(query)
  parameters.sort()
  return String(parameters)
}
