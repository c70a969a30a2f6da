/**
 * Errors: one class, a stable code, a hint that says what to do next.
 *
 * Codes are stable between majors; messages are free to improve. A message names the thing, the numbers and the state,
 * never a payload, a key or a secret. It ends with the hint, because most logs show nothing but the message. Wrong arguments
 * are `TypeError`s that name the option.
 *
 * @module
 */

/** Stable between majors. */
export type ErrorCode =
  | 'IDEMPOTENCY_KEY_MISSING'
  | 'IDEMPOTENCY_KEY_INVALID'
  | 'IDEMPOTENCY_KEY_REUSED'
  | 'OPERATION_IN_PROGRESS'
  | 'COMMIT_UNRESOLVED'
  | 'OUTCOME_UNKNOWN'
  | 'NOT_APPLIED'
  | 'RESULT_UNAVAILABLE'
  | 'ERASED'
  | 'SECRET_MISSING'
  | 'KEY_EXPIRED'
  | 'STORE_UNAVAILABLE'
  | 'TOO_BUSY'
  | 'LEASE_LOST'
  | 'OPERATION_PARKED'
  | 'STEP_CHANGED'
  | 'RESPONSE_NOT_STORABLE'
  | 'NOT_A_TRANSACTION'
  | 'NESTED_OPERATION'
  | 'OUTCOME_NOT_REPRESENTABLE'
  | 'OUTCOME_TOO_LARGE'
  | 'SCHEMA_MISSING'
  | 'SCHEMA_NEWER'
  | 'REPLICA_REFUSED'
  | 'HORIZON_TOO_SHORT'
  | 'WRONG_ENVIRONMENT'

/** The properties of an error code that callers can rely on. */
export interface ErrorFacts {
  /** HTTP status of the response; null: the status that the handler chose. */
  readonly status: number | null
  /** Whether the same call, with the same key and payload, may succeed later. */
  readonly retryable: boolean
  /** Whether the error has `retryAfterMs` and the HTTP response a Retry-After header. */
  readonly retryAfter: boolean
  /** Whether the same intent may be sent again with a new key; null: keys have nothing to do with this error. */
  readonly safeNewKey: boolean | null
  /** The situation in which this error is thrown. */
  readonly when: string
  /** The next step. */
  readonly hint: string
}

const facts = (
  status: number | null,
  retryable: boolean,
  retryAfter: boolean,
  safeNewKey: boolean | null,
  when: string,
  hint: string,
): ErrorFacts => ({ status, retryable, retryAfter, safeNewKey, when, hint })

/** The one table of codes. docs/errors.md is generated from it; a check fails when either side has a code the other lacks. */
export const ERRORS: Readonly<Record<ErrorCode, ErrorFacts>> = {
  IDEMPOTENCY_KEY_MISSING: facts(
    400,
    false,
    false,
    true,
    'The request or operation has no idempotency key.',
    'Create one key for each intent before the first attempt, and send it with every retry.',
  ),
  IDEMPOTENCY_KEY_INVALID: facts(
    400,
    false,
    false,
    true,
    'The idempotency key is empty, too long, sent twice or contains control characters.',
    'Use 1 to 255 bytes of text without control characters, over HTTP visible ASCII only; a UUID is a good key.',
  ),
  IDEMPOTENCY_KEY_REUSED: facts(
    422,
    false,
    false,
    false,
    'The key was already used in this scope with another payload.',
    'For a retry, send the original payload; for a new intent, create a new key.',
  ),
  OPERATION_IN_PROGRESS: facts(
    409,
    true,
    true,
    false,
    'Another process is still working on this operation.',
    'Retry with the same key after `retryAfterMs`.',
  ),
  COMMIT_UNRESOLVED: facts(
    503,
    true,
    true,
    false,
    'The database did not confirm a commit in time, so it may or may not have taken place.',
    'Retry with the same key: the retry gets the committed outcome, or runs the work if nothing was committed.',
  ),
  OUTCOME_UNKNOWN: facts(
    409,
    false,
    false,
    false,
    'A call to another service may or may not have taken effect.',
    'Do not use a new key. Find the call with `npx --no effectively-once list`, check it at the provider, then run `resolve`.',
  ),
  NOT_APPLIED: facts(
    409,
    false,
    false,
    true,
    'An operator has ended the operation as not applied. This is final, and has undone none of its steps.',
    'If the work is still wanted, start it again with a new key; that repeats any steps that had finished.',
  ),
  RESULT_UNAVAILABLE: facts(
    409,
    false,
    false,
    false,
    'The operation completed, but its result is not stored any more or cannot be read.',
    'Read the resource that the operation created, and do not repeat the operation with a new key.',
  ),
  ERASED: facts(
    410,
    false,
    false,
    false,
    'The operation has ended, and an operator has erased its data.',
    'Do not repeat the operation with a new key.',
  ),
  SECRET_MISSING: facts(
    503,
    true,
    true,
    false,
    'The record was written with a secret or an encryption key that this process does not have.',
    'During a deploy, retry with the same key. If it lasts, add the old key to `secrets.keys` or `encryption.keys` again.',
  ),
  KEY_EXPIRED: facts(
    412,
    false,
    false,
    false,
    'The key is older than the time for which retries are recognised.',
    'Check whether the operation took place before you create a new key for it.',
  ),
  STORE_UNAVAILABLE: facts(
    503,
    true,
    true,
    false,
    'The database cannot be reached or did not answer in time.',
    'Check that the database is running and that the connection settings are right, then retry with the same key.',
  ),
  TOO_BUSY: facts(
    503,
    true,
    true,
    false,
    'This process reached one of its own limits: transactions, waiting callers or time.',
    'Retry with the same key; if this happens often, raise the limit that the message names.',
  ),
  LEASE_LOST: facts(
    503,
    true,
    true,
    false,
    'This process lost the operation while working on it, or `once.stop()` ended the work; its late result was not stored.',
    'Retry with the same key; if this happens without a stop, raise `leaseMs`.',
  ),
  OPERATION_PARKED: facts(
    409,
    false,
    false,
    false,
    'The operation crashed or failed too often and is no longer retried automatically.',
    'See the reason with `npx --no effectively-once list`, fix the cause, then run `redrive`.',
  ),
  STEP_CHANGED: facts(
    500,
    false,
    false,
    false,
    'The code of the operation does not match the steps that an earlier attempt stored.',
    'The handler may decide by a value that it reads outside a step, such as a row or the time: read that in `op.memo` or `op.transaction`. After a deploy that changed the steps, raise `version`, and give the former version both handlers, as in `earlier: { 1: [handler, former] }`. For `once.run` or a route, go back to the former code.',
  ),
  RESPONSE_NOT_STORABLE: facts(
    null,
    false,
    false,
    false,
    'The response is too large or has trailers, and the route does not allow that.',
    "Return a complete body, or set `unstorable: 'pass'` on the route; retries then do not get this response.",
  ),
  NOT_A_TRANSACTION: facts(
    500,
    false,
    false,
    null,
    'The client has no open transaction, or the callback ended its transaction itself.',
    'Pass the client on which BEGIN ran, not the pool, and run no BEGIN, COMMIT or ROLLBACK on `tx`.',
  ),
  NESTED_OPERATION: facts(
    500,
    false,
    false,
    null,
    'An operation was started inside the callback of another one, on a second connection.',
    'Use `once.in(tx)` inside the callback, or start the second operation after the first has returned.',
  ),
  OUTCOME_NOT_REPRESENTABLE: facts(
    500,
    false,
    false,
    null,
    'The result contains a value that JSON cannot keep unchanged, such as a Date, a BigInt, a Map, or undefined in a list.',
    'Return plain data: dates and big integers as strings, bytes as base64.',
  ),
  OUTCOME_TOO_LARGE: facts(
    500,
    false,
    false,
    null,
    'The result is larger than `outcomeBytesMax`, or the payload or result of a job is larger than `jobPayloadBytesMax`.',
    'Return a reference to the data instead of the data, or raise `outcomeBytesMax` of createOnce().',
  ),
  SCHEMA_MISSING: facts(
    500,
    false,
    false,
    null,
    'The effectively-once tables are missing or outdated, or the database role may not use them.',
    'Run `npx --no effectively-once migrate`.',
  ),
  SCHEMA_NEWER: facts(
    500,
    false,
    false,
    null,
    'A newer release changed the effectively-once tables in a way that this release cannot work with.',
    'Deploy the newer release here as well.',
  ),
  REPLICA_REFUSED: facts(
    503,
    true,
    true,
    false,
    'The connection leads to a standby or to another read-only server.',
    'Retry with the same key; if this lasts, connect the pool to the primary server.',
  ),
  WRONG_ENVIRONMENT: facts(
    500,
    false,
    false,
    null,
    'The database is a copy, or belongs to another `environment`.',
    'Check the connection settings. In a copy, run `npx --no effectively-once reset-copy`.',
  ),
  HORIZON_TOO_SHORT: facts(
    500,
    false,
    false,
    null,
    'Keys or message ids would be forgotten while repeats can still come.',
    'Raise `retentionMs`.',
  ),
}

/** Details of one error. */
export interface OnceErrorOptions {
  /** Milliseconds after which a retry makes sense. Default 1000 for codes with `retryAfter`; others ignore it. */
  readonly retryAfterMs?: number | undefined
  /** The next step, where it is more exact than the one of the code. */
  readonly hint?: string | undefined
  /** Paths of the members that differ. */
  readonly differences?: readonly string[] | undefined
  /** The error that led to this one. */
  readonly cause?: unknown
}

/** A path inside the package, written like an import. */
const DOCS = 'effectively-once/docs/errors.md'
const BRAND = Symbol.for('effectively-once.OnceError')
const RETRY_AFTER_DEFAULT_MS = 1_000

/** Every error of this package, except wrong arguments. Distinguish them by `code`, not by the message. */
export class OnceError extends Error {
  /** Stable between major releases. */
  readonly code: ErrorCode
  /** Whether the same call, with the same key and payload, may succeed later. */
  readonly retryable: boolean
  /** HTTP status of the response; null: the status that the handler chose. */
  readonly status: number | null
  /** Whether the same intent may be sent again with a new key; null: keys have nothing to do with this error. */
  readonly safeNewKey: boolean | null
  /** Milliseconds to wait before a retry; undefined if a retry does not help. */
  readonly retryAfterMs: number | undefined
  /** The next step. The message ends with it. */
  readonly hint: string
  /** The section of the documentation that explains the code. */
  readonly docs: string
  /**
   * With IDEMPOTENCY_KEY_REUSED: the paths of the fields that differ, if they are known. That needs `secrets`.
   *
   * @remarks
   * A path looks like `card.last` or `items[2].price`. A difference outside the fields is `(method)`, `(path)`, `(query)`,
   * `(content-type)`, `(header NAME)`, `(kind)`, `(type)` or `(payload)`. An empty list means that only order or spelling differ.
   * The paths are unknown while the first transaction runs, and for an operation with `fingerprint`.
   *
   * A record has digests of up to 200 fields on up to 8 levels. A part that does not fit is named as a whole, and so is a payload
   * above 4 MiB. At most 20 paths are listed.
   *
   * The name of a field is stored if it looks like an identifier of at most 48 characters with at most four digits. Other names are
   * shown as a star. A user name such as `ann` looks like an identifier, so keep personal data in values.
   */
  declare readonly differences?: readonly string[]
  /** From `startMany`: the position of the job that failed, from 0. */
  declare readonly index?: number

  constructor(code: ErrorCode, message: string, options: OnceErrorOptions = {}) {
    const known = ERRORS[code]
    const hint = options.hint ?? known.hint
    const what = message.endsWith('.') ? message : `${message}.`
    super(`${what} ${hint} [${code}]`, options.cause === undefined ? undefined : { cause: options.cause })
    this.name = 'OnceError'
    this.code = code
    this.retryable = known.retryable
    this.status = known.status
    this.safeNewKey = known.safeNewKey
    this.retryAfterMs = known.retryAfter ? (options.retryAfterMs ?? RETRY_AFTER_DEFAULT_MS) : undefined
    this.hint = hint
    this.docs = `${DOCS}#${code.toLowerCase()}`
    if (options.differences) this.differences = options.differences
    asOnceError(this)
  }

  /** The members with the message, which `JSON.stringify` would drop. Without `cause`, because that may quote data. */
  toJSON(): Record<string, unknown> {
    return { ...Object.fromEntries(Object.entries(this)), message: this.message }
  }

  /** True for errors of another installed copy of the package as well. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === 'object' && value !== null && BRAND in value
  }
}

/** Makes `instanceof OnceError` true, also for the stored copy of one. */
export function asOnceError(error: object): object {
  return Object.defineProperty(error, BRAND, { value: true })
}

/** Whether `error` is a OnceError, optionally with that code. */
export function isOnceError(error: unknown, code?: ErrorCode): error is OnceError {
  return error instanceof OnceError && (code === undefined || error.code === code)
}
