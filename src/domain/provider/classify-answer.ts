/**
 * Classify answer: the meaning of a provider's answer for the effect.
 *
 * Two questions are kept apart. `kind` is the result, and `decides` names the attempts that it applies to: a 401 proves
 * that *this* attempt did nothing, and nothing about an earlier one whose answer was lost. An effect with such an
 * earlier attempt is over only by an answer that decides the effect. (B86, B87, R44)
 *
 * Pure: no clock, no I/O, nothing from the answer is kept but codes and the id of an object.
 *
 * @module
 */

import { codesIn, phrasesIn, readBody, valuesAt } from './body-error-codes.ts'
import type { AnswerKind, AnswerRule, ProviderProfile } from './profile.ts'

/** Headers as `fetch` returns them, or as an object. */
export type AnswerHeaders =
  { get(name: string): string | null } | Readonly<Record<string, string | readonly string[] | number | undefined>>

/** A provider's response. */
export interface ProviderAnswer {
  readonly status: number
  readonly headers?: AnswerHeaders | undefined
  /** Text, bytes, or already parsed. */
  readonly body?: unknown
}

/** The meaning of an attempt's end for the effect. */
export interface Classified {
  readonly kind: AnswerKind
  /** `effect`: true for every attempt with this key. `attempt`: only true for this one. */
  readonly decides: 'effect' | 'attempt'
  /** The provider marked this as the stored answer of an earlier attempt. */
  readonly replayed: boolean
  /** HTTP status; undefined if there was no response. */
  readonly status: number | undefined
  /** The provider's error codes, at most 64; for a failed connection, its error code. */
  readonly codes: readonly string[]
  /** How long the provider asks to wait before the next call, milliseconds; undefined if it does not say. */
  readonly retryAfterMs: number | undefined
  /** Whether the response contains the result. False if the effect exists and has to be read separately. */
  readonly isResult: boolean
  /** Id of the object that already exists, if the response names it without containing it. */
  readonly existingId: string | undefined
  /** Id of the object that the provider has refused. */
  readonly refusedId?: string
  /** @internal The kind of the client's last request, if an earlier one has made the call ambiguous. */
  readonly lastKind?: AnswerKind
}

/** The rules that apply if the profile has none for an answer. */
const GENERAL: readonly AnswerRule[] = [
  { kind: 'applied', status: [200, 299] },
  // A redirect does not answer the request, and its target may have been called.
  { kind: 'ambiguous', status: [300, 399] },
  // Sent by proxies too, about a request that the provider may have in full.
  { kind: 'ambiguous', status: 408 },
  { kind: 'inProgress', status: 409 },
  // About our credentials, not about the request: an expired key must not become the outcome of every payment.
  { kind: 'transient', status: 401 },
  { kind: 'transient', status: 403 },
  { kind: 'transient', status: 407 },
  { kind: 'transient', status: 425 },
  { kind: 'transient', status: 429 },
  { kind: 'refused', status: [400, 499] },
]

/**
 * Classifies a response. The profile's rules apply first, then general ones: 2xx applied, 409 in progress, 401, 403,
 * 407, 425 and 429 transient, other 4xx refused, everything else ambiguous. A 5xx with the profile's replay marker is a
 * stored failure.
 */
export function classifyAnswer(profile: ProviderProfile, answer: ProviderAnswer): Classified {
  const header = headerReader(answer.headers)
  const body = readBody(answer.body)
  const codes = [
    ...(profile.codesInText ? phrasesIn(body, profile.codesInText) : []),
    ...codesIn(body, profile.codesAt),
  ]
  const replayed = profile.replayMarker !== undefined && carries(header, profile.replayMarker)
  const rule =
    profile.rules.find((candidate) => fits(candidate, answer.status, header, codes, body)) ??
    (replayed && answer.status >= 500 ? STORED : undefined) ??
    GENERAL.find((candidate) => fits(candidate, answer.status, header, codes, body)) ??
    UNDECIDED
  const existing = profile.existingIdAt === undefined ? [] : valuesAt(body, profile.existingIdAt)
  const id = existing.find((value) => typeof value === 'string')
  const [refusedId] = typeof body === 'object' ? codesIn(body, profile.refusedIdAt ?? []) : []
  return {
    kind: rule.kind,
    // A replay is the result of the first attempt, so it speaks for all of them.
    decides: rule.decides ?? (replayed || SPEAKS_FOR_ALL.has(rule.kind) ? 'effect' : 'attempt'),
    replayed,
    status: answer.status,
    codes,
    retryAfterMs: retryAfterOf(header),
    isResult: rule.kind === 'applied' && answer.status < 300,
    existingId: rule.kind === 'applied' ? id : undefined,
    ...(refusedId !== undefined && { refusedId }),
  }
}

const STORED: AnswerRule = { kind: 'storedFailure' }
const UNDECIDED: AnswerRule = { kind: 'ambiguous' }
const SPEAKS_FOR_ALL: ReadonlySet<AnswerKind> = new Set(['applied', 'storedFailure', 'mismatch'])

type HeaderReader = (name: string) => string | undefined

function fits(
  rule: AnswerRule,
  status: number,
  header: HeaderReader,
  codes: readonly string[],
  body: unknown,
): boolean {
  if (rule.status !== undefined) {
    const [from, to] = typeof rule.status === 'number' ? [rule.status, rule.status] : rule.status
    if (status < from || status > to) return false
  }
  if (rule.codes !== undefined && !rule.codes.some((code) => codes.includes(code))) return false
  if (rule.header !== undefined && !carries(header, rule.header)) return false
  return rule.has === undefined || valuesAt(body, rule.has).length > 0
}

function carries(
  header: HeaderReader,
  wanted: { readonly name: string; readonly value?: string | undefined },
): boolean {
  const value = header(wanted.name)
  return value !== undefined && (wanted.value === undefined || value.trim().toLowerCase() === wanted.value)
}

function headerReader(headers: AnswerHeaders | undefined): HeaderReader {
  if (headers === undefined) return () => undefined
  if (isHeaders(headers)) return (name) => headers.get(name) ?? undefined
  const byName = new Map<string, string>()
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) byName.set(name.toLowerCase(), String(Array.isArray(value) ? value[0] : value))
  }
  return (name) => byName.get(name)
}

function isHeaders(headers: AnswerHeaders): headers is { get(name: string): string | null } {
  return typeof Reflect.get(headers, 'get') === 'function'
}

const HTTP_DATE = /^[A-Z][a-z]{2}, \d{2} [A-Z][a-z]{2} \d{4} \d{2}:\d{2}:\d{2} GMT$/
/** A day. Longer waits are not followed: the provider's clock or units are off. */
const WAIT_MAX_MS = 86_400_000

/**
 * Milliseconds to wait; undefined when the answer does not say. A date is compared with the answer's own `Date`, which
 * comes from the same clock. (RFC 9110, sections 6.6.1 and 10.2.3)
 */
export function retryAfterOf(header: (name: string) => string | undefined): number | undefined {
  // The SDKs of OpenAI and Anthropic prefer this header, and take fractions.
  const exact = header('retry-after-ms')?.trim() ?? ''
  if (/^\d{1,12}(\.\d+)?$/.test(exact) && Number(exact) > 0) return Math.min(Math.ceil(Number(exact)), WAIT_MAX_MS)
  const text = header('retry-after')?.trim() ?? ''
  if (/^\d{1,9}$/.test(text)) return Math.min(Number(text) * 1_000, WAIT_MAX_MS)
  const until = instant(text)
  const from = instant(header('date')?.trim() ?? '')
  if (until === undefined || from === undefined) return undefined
  return Math.min(Math.max(0, until - from), WAIT_MAX_MS)
}

function instant(text: string): number | undefined {
  if (!HTTP_DATE.test(text)) return undefined
  const at = Date.parse(text)
  return Number.isNaN(at) ? undefined : at
}
