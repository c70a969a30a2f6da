/**
 * Define: makes a provider from its description, and checks the options that all providers share.
 *
 * @module
 */

import { RETENTION_MAX_MS } from '../../domain/retention/bounds.ts'
import { plausible } from '../../domain/retention/key-age.ts'
import { NO_BODY, type WholeResponse } from '../../http/response/response.ts'
import type { ReadEvent, SignedPost, SignOptions, WebhookPost, WebhookProvider } from '../../http/webhook/provider.ts'
import { hash, randomUUID } from '../../shared/crypto.ts'
import { stringifyExactly } from '../../shared/exact-json.ts'
import { excusedInBuild } from '../../shared/next-build.ts'
import { booleanOption, functionOption, integerOption, refuseUnknownOptions, shown } from '../../shared/options.ts'
import { DAY_MS } from '../../shared/time-units.ts'
import { type Duration, epochMsOf, millisecondsOf } from '../../shared/time-values.ts'
import { utf8Post } from './convert-to-utf8.ts'
import { matchingSecret, type Scheme } from './match-secret.ts'
import { instantOf, payloadOf } from './payload.ts'
import { LookedUpHashes } from './secret-hashes-for-workers.ts'
import { type KeyMaker, readLookedUp, readSecrets, type Secret, type WebhookSecrets } from './secrets.ts'

export { NO_MATCH, type Scheme } from './match-secret.ts'

/** The payload of a provider until you pass its type, as in `github<PushEvent>(...)`. */
// biome-ignore lint/suspicious/noExplicitAny: as the result of JSON.parse
export type Unchecked = any // oxlint-disable-line typescript/no-explicit-any

/** One event of a verified post, before its id is known. */
export interface Delivery<Payload = Unchecked> extends WebhookPost {
  readonly payload: Payload
}

type IdPart = string | number | bigint | boolean | null | undefined

/** A value, or a list of values that name the event together. If one is missing or blank, the event is refused. */
export type EventId = IdPart | readonly IdPart[]

export interface ProviderOptions<Payload = Unchecked> {
  /** The signing secret, a list of them during a rotation, or secrets by the name of their endpoint. */
  readonly secrets: WebhookSecrets
  /**
   * Returns the values that every delivery of an event has in common, instead of the provider's id. With `body-hash`, posts
   * with equal bytes are one event.
   */
  readonly id?: ((delivery: Delivery<Payload>) => EventId | Promise<EventId>) | 'body-hash' | undefined
  /** Returns the type of an event, instead of the provider's type. */
  readonly type?: ((delivery: Delivery<Payload>) => string | undefined) | undefined
  /** How long after its first delivery an event can come again, milliseconds. Default: the provider's schedule. */
  readonly repeatsForMs?: number | Duration | undefined
}

/** For providers that sign the time of each delivery. */
export interface TimedOptions<Payload = Unchecked> extends ProviderOptions<Payload> {
  /** Largest difference between the signed time and this server's clock, milliseconds. Default 5 min; 1_000 to 30 days. */
  readonly toleranceMs?: number | undefined
}

export interface Description {
  readonly name: string
  /** Options beside those of `ProviderOptions`. */
  readonly options?: readonly string[]
  readonly repeatsForMs: number
  readonly retriesOf?: (post: WebhookPost) => { readonly deliveries: number; readonly forMs: number } | undefined
  /** `none`: posts are not signed. */
  readonly scheme: Scheme | 'none'
  readonly idSource: string
  readonly id: (delivery: Delivery) => unknown
  /** The id in release 0.2.0, if it may differ. */
  readonly formerId?: ((delivery: Delivery) => unknown) | undefined
  /** Whether 0.2.0 may have stored the event with this id without an account. */
  readonly hadNoAccount?: (delivery: Delivery, id: string) => boolean
  readonly type?: ((delivery: Delivery) => unknown) | undefined
  readonly action?: (delivery: Delivery) => unknown
  readonly account?: ((delivery: Delivery) => unknown) | undefined
  /** When the event happened: Unix time or ISO 8601. */
  readonly time?: ((delivery: Delivery) => unknown) | undefined
  /** Gets the whole post. */
  readonly isLive?: (delivery: Delivery) => unknown
  readonly parse?: (post: WebhookPost) => unknown
  /** Whether a body that is neither an object, a list nor a form is a payload. Default: it is refused. */
  readonly takesOther?: (post: WebhookPost) => boolean
  readonly handshake?: ((delivery: Delivery) => WholeResponse | undefined) | undefined
  readonly events?: ((delivery: Delivery) => readonly unknown[] | Promise<readonly unknown[]>) | undefined
  readonly acknowledge?: WebhookProvider['acknowledge'] | undefined
  /** The headers of a test event. */
  readonly testHeaders?: (id: string, type: string | undefined) => Record<string, string>
  readonly testPost?: (payload: unknown) => Pick<SignedPost, 'headers' | 'body'>
}

type Options = Partial<ProviderOptions> & { readonly live?: boolean | undefined }

const UNPARSED = {
  kind: 'unreadable',
  cause: 'It is cut off, or is not JSON. Check the format that the endpoint has at the provider',
} as const

const UNDECODED = {
  kind: 'unreadable',
  cause: 'Its bytes are invalid in its charset. The provider must send UTF-8, or name a known charset in Content-Type',
} as const

/** The text of a missing value in a template. As an id it would make all events one. */
const BLANK = /^\s*(?:undefined|null|NaN|\[object \w+\])?\s*$/
/** A missing value inside a longer template, such as `order-undefined`. */
const GAP = /(?<![A-Za-z\d])undefined(?![A-Za-z\d])|\[object Object\]/

/** @throws {TypeError} An option is missing, unknown or wrong. */
export function defineProvider<Payload>(description: Description, options: Options): WebhookProvider<Payload> {
  const { name, scheme, parse = payloadOf } = description
  refuseUnknownOptions(name, options, ['secrets', 'id', 'type', 'repeatsForMs', ...(description.options ?? [])])
  const { secrets: given, live } = options
  booleanOption(`${name}: live`, live, true)
  const fixed = () => (scheme === 'none' || typeof given === 'function' ? [] : readSecrets(name, given, scheme))
  const secrets = excusedInBuild(fixed)
  const secretsFor = async ({ url, headers }: Omit<WebhookPost, 'body'>, maker: KeyMaker) =>
    typeof given === 'function' ? readLookedUp(name, await given({ url, headers }), maker) : (secrets ?? fixed())
  const lookedUp =
    scheme === 'none'
      ? undefined
      : new LookedUpHashes(async (request, endpoint) => hashesAt(endpoint, await secretsFor(request, scheme)))
  const { id, idSource, formerId } = identityOf(description, options)
  const type = functionOption(`${name}: type`, options.type) ?? description.type
  const repeatsForMs = millisecondsOf(`${name}: repeatsForMs`, options.repeatsForMs)
  const bounds = { min: 0, max: RETENTION_MAX_MS, default: description.repeatsForMs }
  return {
    name,
    repeatsForMs: integerOption(`${name}: repeatsForMs`, repeatsForMs, bounds),
    idSource,
    hasTypes: type !== undefined,
    hasSubtypes: description.action !== undefined,
    ...(description.retriesOf && { retriesOf: description.retriesOf }),
    hasIdHeader: description.testHeaders !== undefined,
    hasBatches: description.events !== undefined,
    signsBytes: scheme !== 'none' && scheme.signsBytes === true,
    secretHashes: hashesOf(secrets ?? []),
    ...(lookedUp && { lookUpHashes: lookedUp.of.bind(lookedUp) }),
    acknowledge: description.acknowledge ?? ((status) => ({ status, headers: [], body: NO_BODY })),
    sign: (payload, signOptions = {}) => signed(description, secrets ?? fixed(), payload, signOptions),
    async read(post, compressed) {
      const tried = scheme === 'none' ? [] : await secretsFor(post, scheme)
      const match = scheme === 'none' ? { endpoint: undefined } : await matchingSecret(scheme, tried, post, compressed)
      if ('reason' in match) return match
      const { endpoint } = match
      const secretHashes = endpoint === undefined ? undefined : hashesAt(endpoint, tried)
      if (secretHashes !== undefined) lookedUp?.remember(endpoint, secretHashes)
      const reading = { kind: 'events', endpoint, ...(secretHashes && { secretHashes }) } as const
      const text = utf8Post(post)
      if (text === undefined) return UNDECODED
      const whole = { ...post, payload: parse(text) }
      const response = description.handshake?.(whole)
      if (response !== undefined) return { kind: 'handshake', response }
      const isParsed = typeof whole.payload === 'object' && whole.payload !== null
      if (!isParsed && description.takesOther?.(text) !== true) return UNPARSED
      const isOtherMode = live !== undefined && description.isLive?.(whole) === !live
      const chosen = { ...description, id, formerId, type }
      const events = await eventsOf<Payload>(chosen, whole, isOtherMode)
      if (text === post) return { ...reading, events }
      const garbled = await eventsOf(chosen, { ...post, payload: parse(post) }, isOtherMode).catch(() => [])
      return { ...reading, events: events.map((one, at) => withFormer(one, garbled[at])) }
    },
  }
}

/** Checks the option `toleranceMs`. */
export function toleranceOf(name: string, options: Pick<TimedOptions, 'toleranceMs'> | undefined): number {
  return integerOption(`${name}: toleranceMs`, options?.toleranceMs, { min: 1_000, max: 30 * DAY_MS, default: 300_000 })
}

function hashesOf(secrets: readonly Secret[]): string[] {
  return secrets.map(({ key }) => hash('sha256', key, 'hex').slice(0, 6))
}

function hashesAt(endpoint: string | undefined, secrets: readonly Secret[]): string[] {
  return hashesOf(secrets.filter((one) => one.endpoint === endpoint))
}

function identityOf(description: Description, { id }: Options): Pick<Description, 'id' | 'idSource' | 'formerId'> {
  if (id === undefined) return description
  if (id === 'body-hash') return { id: ({ body }) => hash('sha256', body, 'hex'), idSource: 'the hash of the body' }
  if (typeof id === 'function') {
    const complete = async (delivery: Delivery) => {
      const result = await id(delivery)
      return typeof result === 'string' && GAP.test(result) ? undefined : result
    }
    return { id: complete, idSource: "the result of the provider's option id" }
  }
  throw new TypeError(`${description.name}: id takes a function or 'body-hash', got ${shown(id)}`)
}

async function eventsOf<Payload>(
  description: Description,
  whole: Delivery<unknown>,
  isOtherMode: boolean,
): Promise<ReadEvent<Payload>[]> {
  const events: ReadEvent<Payload>[] = []
  for (const payload of (await description.events?.(whole)) ?? [whole.payload]) {
    events.push(await eventOf(description, { ...whole, payload }, isOtherMode))
  }
  return events
}

/** Release 0.2.0 read every body as UTF-8, and stored the event under the id and scope that it found so. */
function withFormer<Payload>(event: ReadEvent<Payload>, garbled: ReadEvent<unknown> | undefined): ReadEvent<Payload> {
  const { id, account } = garbled?.former ?? garbled ?? {}
  return id === undefined ? event : { ...event, former: { id, account, payload: garbled?.payload } }
}

/** The user's functions may throw for a type of event that has another shape, which must not fail the rest of the post. */
async function eventOf<Payload>(
  description: Description,
  delivery: Delivery<unknown>,
  isOtherMode: boolean,
): Promise<ReadEvent<Payload>> {
  const unknown = { id: undefined, type: undefined, subtype: undefined, account: undefined, madeAt: undefined }
  let event: ReadEvent<Payload> = { ...unknown, payload: delivery.payload as Payload, isOtherMode }
  try {
    const type = textOf(description.type?.(delivery))
    const action = textOf(description.action?.(delivery))
    event = { ...event, type, subtype: type === undefined || action === undefined ? undefined : `${type}.${action}` }
    const id = idOf(isOtherMode ? undefined : await description.id(delivery))
    const account = textOf(description.account?.(delivery))
    const former = id === undefined ? undefined : formerOf(description, delivery, { id, account })
    return { ...event, id, account, former, madeAt: dateOf(description.time?.(delivery)) }
  } catch (error) {
    return { ...event, failure: { error } }
  }
}

function formerOf(
  { formerId, hadNoAccount }: Description,
  delivery: Delivery<unknown>,
  today: NonNullable<ReadEvent<unknown>['former']>,
): ReadEvent<unknown>['former'] {
  const id = idOf(formerId?.(delivery)) ?? today.id
  const account = hadNoAccount?.(delivery, id) === true ? undefined : today.account
  return id === today.id && account === today.account ? undefined : { id, account }
}

function idOf(value: unknown): string | undefined {
  return Array.isArray(value) ? joined(value) : textOf(value)
}

/** Colons are escaped, so that `['a:b', 'c']` and `['a', 'b:c']` differ. */
function joined(parts: readonly unknown[]): string | undefined {
  const texts = parts.map((part) => (typeof part === 'boolean' ? String(part) : textOf(part)))
  if (texts.length === 0 || texts.includes(undefined)) return undefined
  return texts.map((text = '') => text.replaceAll(/[\\:]/g, '\\$&')).join(':')
}

function textOf(value: unknown): string | undefined {
  const text = typeof value === 'number' || typeof value === 'bigint' ? String(value) : value
  return typeof text === 'string' && !(text.length < 1_000 ? BLANK.test(text) : text.trim() === '') ? text : undefined
}

function dateOf(time: unknown): Date | undefined {
  const atMs = plausible(typeof time === 'object' ? epochMsOf(time) : instantOf(textOf(time) ?? ''))
  return atMs === undefined ? undefined : new Date(atMs)
}

function signed(
  { name, scheme, testHeaders, testPost }: Description,
  [secret, ...others]: readonly Secret[],
  payload: unknown,
  options: SignOptions,
): SignedPost {
  refuseUnknownOptions('sign', options, ['id', 'type', 'at', 'headers'])
  if (testHeaders === undefined && (options.id ?? options.type) !== undefined) {
    throw new TypeError(`${name}: sign takes the id and the type in the payload, or in its option headers`)
  }
  const { id = randomUUID(), type, at = new Date(), headers = {} } = options
  const json = () => (typeof payload === 'string' ? payload : stringifyExactly(payload))
  const content = testPost?.(payload) ?? { headers: { 'content-type': 'application/json' }, body: json() }
  const own = Object.fromEntries(Object.entries(headers).map(([header, value]) => [header.toLowerCase(), value]))
  const all = { ...content.headers, ...testHeaders?.(id, type), ...own }
  const post = { method: 'POST', headers: all, body: content.body } as const
  if (scheme === 'none') return post
  if (secret === undefined) throw new TypeError(`${name}: sign needs a provider whose secrets are not a function`)
  const rotated = others.filter(({ endpoint }) => endpoint === secret.endpoint).map(({ key }) => key)
  return scheme.sign(post, secret.key, new Date(epochMsOf(at)), rotated)
}
