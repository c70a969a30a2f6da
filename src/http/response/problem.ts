/**
 * Problem: the response if a caller does not get the handler's response (RFC 9457).
 *
 * A status alone does not say whether the same key may be sent again, so the members do. A problem never contains error
 * messages, SQL, keys or payloads.
 *
 * @module
 */

import { ERRORS, type ErrorCode, type OnceError } from '../../shared/errors.ts'
import { type HeaderList, NO_BODY, type WholeResponse } from './response.ts'
import { retentionHeader } from './retention-header.ts'

/** The addresses that name and explain problems. */
export interface ProblemSettings {
  /** Start of `type`; the problem's name follows. */
  readonly typeBase: string
  /** Target of `Link: <...>; rel="describedby"`; undefined = no such header. */
  readonly describedBy: string | undefined
  /** For example `field request_id`; undefined = the header `Idempotency-Key`. */
  readonly keyPlace?: string | undefined
}

export const PROBLEM_TYPE_BASE = 'urn:effectively-once:problem:'

/** `operation_state` of a problem. `not-started`: nothing ran; `unknown`: the server cannot know. */
export type OperationState =
  'not-started' | 'in-progress' | 'completed' | 'not-applied' | 'parked' | 'unknown' | 'not-found'

interface ProblemText {
  /** Last part of `type`. */
  readonly name: string
  readonly title: string
  readonly state: OperationState
  readonly detail: string
}

const text = (name: string, title: string, state: OperationState, detail: string): ProblemText => ({
  name,
  title,
  state,
  detail,
})

const SETUP = text('server-error', 'Server configuration error', 'unknown', 'The request was not processed.')

const TEXTS: Readonly<Partial<Record<ErrorCode, ProblemText>>> = {
  IDEMPOTENCY_KEY_MISSING: text(
    'key-missing',
    'Idempotency-Key is missing',
    'not-started',
    'Send an Idempotency-Key header: one key for each intent, and the same key with every retry.',
  ),
  IDEMPOTENCY_KEY_INVALID: text(
    'key-invalid',
    'Idempotency-Key is invalid',
    'not-started',
    'Send one Idempotency-Key line with 1 to 255 visible ASCII characters, with or without quotes, for example a UUID.',
  ),
  IDEMPOTENCY_KEY_REUSED: text(
    'key-reused',
    'Idempotency-Key was used with another request',
    'not-started',
    'For a retry, send the original request. For a new intent, send a new key.',
  ),
  OPERATION_IN_PROGRESS: text(
    'in-progress',
    'The operation is in progress',
    'in-progress',
    'The first request with this key is still being processed. Retry later with the same key.',
  ),
  COMMIT_UNRESOLVED: text(
    'commit-unresolved',
    'The outcome is not known yet',
    'unknown',
    'The operation may or may not have taken place. Retry with the same key to find out.',
  ),
  OUTCOME_UNKNOWN: text(
    'outcome-unknown',
    'The outcome is unknown',
    'unknown',
    'A call to another service may or may not have taken effect. Do not send a new key. Ask the operator of this service.',
  ),
  NOT_APPLIED: text(
    'not-applied',
    'The operation was not applied',
    'not-applied',
    'An operator has ended the operation as not applied. If it is still wanted, send it with a new key.',
  ),
  RESULT_UNAVAILABLE: text(
    'result-unavailable',
    'The response is no longer available',
    'completed',
    'The operation completed, but its response is not stored any more. Read the resource instead, and do not send a new key.',
  ),
  ERASED: text(
    'erased',
    'The response was erased',
    'completed',
    'The operation has ended, and its data was erased. Do not send a new key.',
  ),
  SECRET_MISSING: text(
    'secret-missing',
    'The operation cannot be read here at the moment',
    'unknown',
    'Another server can read the record of this operation. Retry with the same key.',
  ),
  KEY_EXPIRED: text(
    'key-expired',
    'Idempotency-Key is too old',
    'unknown',
    'The service may have forgotten this key. Check whether the operation took place before you send a new one.',
  ),
  STORE_UNAVAILABLE: text(
    'store-unavailable',
    'The database is not available',
    'unknown',
    'The request cannot be processed safely at the moment. Retry with the same key.',
  ),
  REPLICA_REFUSED: text(
    'store-unavailable',
    'The database is not available',
    'unknown',
    'The request cannot be processed safely at the moment. Retry with the same key.',
  ),
  TOO_BUSY: text(
    'too-busy',
    'The server is too busy',
    'unknown',
    'The operation did not complete in time. Retry with the same key.',
  ),
  LEASE_LOST: text(
    'lease-lost',
    'The operation was interrupted',
    'unknown',
    'Another server continues the operation. Retry with the same key.',
  ),
  OPERATION_PARKED: text(
    'operation-parked',
    'The operation needs attention',
    'parked',
    'The operation failed too often and is no longer retried automatically. Do not send a new key. Ask the operator of this service.',
  ),
  RESPONSE_NOT_STORABLE: text(
    'response-not-storable',
    'The response cannot be stored',
    'not-applied',
    'The response is too large, a stream or has trailers. The operation was rolled back.',
  ),
}

/** A problem as it is sent, and its facts for a route that gives it another format. */
export interface ProblemResponse extends WholeResponse {
  readonly facts: {
    readonly code: string
    readonly title: string
    readonly detail: string
    readonly retryable: boolean
    readonly differences: readonly string[] | undefined
    readonly safeNewKey: boolean
    readonly resource: string | undefined
  }
}

export function isProblem(response: WholeResponse): response is ProblemResponse {
  return 'facts' in response
}

/** Codes of the problems that stand for no OnceError, by status. */
export const PLAIN_CODES = {
  400: 'IDEMPOTENCY_BODY_INVALID',
  403: 'IDEMPOTENCY_REPLAY_FORBIDDEN',
  413: 'IDEMPOTENCY_BODY_TOO_LARGE',
  500: 'IDEMPOTENCY_SERVER_ERROR',
} as const

/** Additional members. */
export type ProblemMembers = Readonly<Record<string, string | readonly string[] | null>>

/**
 * Longest Retry-After for an operation in progress. The rest of the lease, half a minute, would suit only a dead owner, and
 * most owners finish in a moment. Seven retries outlast the lease of a dead one too.
 */
const LOOK_AGAIN_MS_MAX = 5_000

/** The Retry-After header for an operation in progress. */
export function lookAgain(leaseLeftMs: number): HeaderList[number] {
  return ['retry-after', secondsOf(Math.min(leaseLeftMs, LOOK_AGAIN_MS_MAX))]
}

function secondsOf(ms: number): string {
  return String(Math.max(1, Math.ceil(ms / 1000)))
}

/** The problem for a `OnceError`. */
export function problemOf(
  error: OnceError,
  settings: ProblemSettings,
  options: {
    readonly status?: number | undefined
    readonly title?: string
    readonly detail?: string
    readonly members?: ProblemMembers
    readonly headers?: HeaderList
  } = {},
): ProblemResponse {
  const { name, title, state, detail } = textOf(error.code, settings)
  const facts = ERRORS[error.code]
  const { code, retryAfterMs } = error
  const retryAfter: HeaderList =
    retryAfterMs === undefined
      ? []
      : [code === 'OPERATION_IN_PROGRESS' ? lookAgain(retryAfterMs) : ['retry-after', secondsOf(retryAfterMs)]]
  return problem(settings, {
    code,
    type: settings.typeBase + name,
    title: options.title ?? title,
    status: options.status ?? error.status ?? 500,
    detail: options.detail ?? detail,
    members: {
      code: error.code,
      retryable: facts.retryable,
      safe_new_key: facts.safeNewKey ?? false,
      operation_state: state,
      ...options.members,
    },
    headers: [...retryAfter, ...(options.headers ?? [])],
  })
}

function textOf(code: ErrorCode, { keyPlace }: ProblemSettings): ProblemText {
  const known = TEXTS[code] ?? SETUP
  if (keyPlace === undefined) return known
  const detail = known.detail.replace(/(?:an|one) Idempotency-Key (?:header|line)/, `the ${keyPlace}`)
  const title = known.title.replace('Idempotency-Key', 'The idempotency key')
  return { ...known, title, detail: detail.replace(' with or without quotes,', '') }
}

/** COMMIT_UNRESOLVED for a request without a key. Its retry would run again, so nothing here may invite one. */
export function unresolvedWithoutKey(settings: ProblemSettings): ProblemResponse {
  const code = 'COMMIT_UNRESOLVED'
  return problem(settings, {
    code,
    type: `${settings.typeBase}commit-unresolved`,
    title: 'The outcome is unknown',
    status: 500,
    detail: 'The request may or may not have taken effect. Check that before you send it again.',
    members: { code, retryable: false, safe_new_key: false, operation_state: 'unknown' },
    headers: [],
  })
}

/** A handler that failed. Nothing of it is stored, and the same key may be sent again. */
export function failureProblem(settings: ProblemSettings, detail: string): ProblemResponse {
  return plainProblem(settings, 500, 'Internal Server Error', detail, true)
}

/** A problem without a `OnceError`: 400, 403, 413 and 500. */
export function plainProblem(
  settings: ProblemSettings,
  status: keyof typeof PLAIN_CODES,
  title: string,
  detail: string,
  retryable = false,
): ProblemResponse {
  return problem(settings, {
    code: PLAIN_CODES[status],
    type: 'about:blank',
    title,
    status,
    detail,
    members: {
      retryable,
      safe_new_key: false,
      operation_state: status === 400 || status === 413 ? 'not-started' : 'unknown',
    },
    headers: [],
  })
}

interface ProblemParts {
  readonly code: string
  readonly type: string
  readonly title: string
  readonly status: number
  readonly detail: string
  readonly members: Readonly<Record<string, ProblemMembers[string] | boolean>>
  readonly headers: HeaderList
}

function problem(
  settings: ProblemSettings,
  { code, type, title, status, detail, members, headers }: ProblemParts,
): ProblemResponse {
  const differences = Array.isArray(members['differences']) ? members['differences'] : undefined
  const { retryable, safe_new_key: safeNewKey, resource } = members
  return {
    facts: {
      code,
      title,
      detail,
      differences,
      retryable: retryable === true,
      safeNewKey: safeNewKey === true,
      resource: typeof resource === 'string' ? resource : undefined,
    },
    status,
    headers: [
      ['content-type', 'application/problem+json'],
      ['cache-control', 'no-store'],
      ...(settings.describedBy === undefined
        ? []
        : [['link', `<${settings.describedBy}>; rel="describedby"`] as const]),
      ...headers,
    ],
    body: jsonBytes({ type, title, status, detail, ...members }),
  }
}

/** 202 for a repeat of an operation in progress, with the address of its status resource. */
export function acceptedResponse(
  { statusPath, transaction }: { readonly statusPath: string; readonly transaction: { readonly retentionMs: number } },
  ref: string,
  error: OnceError,
): WholeResponse {
  return jsonResponse(202, { operation_ref: ref, state: 'in-progress' }, [
    ['location', `${statusPath}/${ref}`],
    lookAgain(error.retryAfterMs ?? 0),
    ...retentionHeader(transaction.retentionMs),
  ])
}

/** A JSON response that must not be cached. */
export function jsonResponse(status: number, content: unknown, headers: HeaderList = []): WholeResponse {
  return {
    status,
    headers: [['content-type', 'application/json'], ['cache-control', 'no-store'], ...headers],
    body: content === undefined ? NO_BODY : jsonBytes(content),
  }
}

function jsonBytes(content: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(content), 'utf8')
}
