/**
 * Options of a guarded route, as a user writes them. ./option-table.ts and ./policy.ts check them.
 *
 * @module
 */

import type { Isolation } from '../contracts/store/operation/operation-store.ts'
import type { LeaseOptions } from '../domain/job/options.ts'
import type { ScopeInput } from '../domain/operation/identity.ts'
import type { LateRepeatOptions } from '../domain/retention/late-repeat-options.ts'
import type { EncryptionKeys } from '../encryption/key-ring.ts'
import type { WholeResponse } from './response/response.ts'

/**
 * Returns the authenticated tenant or user. Keys of different scopes never conflict. If it returns nothing, or text
 * such as `user:undefined`, the request is refused. A route without authentication uses `{ anonymous: 'signup' }`: then all callers share one scope.
 */
export type RequestScope<Req> = ((request: Req) => ScopeInput | Promise<ScopeInput>) | { readonly anonymous: string }

/** The body of the request, for the options `fingerprint` and `finish`. */
export interface FingerprintBody {
  /** The body as received; undefined if the framework only keeps the parsed body. */
  readonly bytes: Uint8Array | undefined
  /** The parsed JSON, also of a compressed body; undefined if the body is not JSON. */
  json(): unknown
}

/** Facts about a stored response that are known without decrypting it. */
export interface ReplayMeta {
  /** The parts of the operation's scope. */
  readonly scope: readonly string[]
  readonly state: 'succeeded' | 'rejected'
  /** Status of the stored response. */
  readonly status: number
  /** The result of `reference` for this response, for use when its body is not stored any more. */
  readonly reference: string | undefined
}

/**
 * How much the caller may see of a stored response: `true` everything, `false` nothing (403), `'receipt'` only that the
 * operation completed, and its reference.
 */
export type ReplayDecision = boolean | 'receipt'

/** Why the guard refuses a request. The message is meant for the caller and contains no value of the request. */
export interface RouteRefusal extends Error {
  /** An error code such as `IDEMPOTENCY_KEY_REUSED`, or `IDEMPOTENCY_BODY_INVALID`, `IDEMPOTENCY_BODY_TOO_LARGE`, `IDEMPOTENCY_REPLAY_FORBIDDEN`, `IDEMPOTENCY_SERVER_ERROR`. */
  readonly code: string
  readonly status: number
  /** The same as `status`. */
  readonly statusCode: number
  /** Whether the same request with the same key may succeed later. */
  readonly retryable: boolean
  /** With `showDifferences`: the paths of the fields that differ, if they are known. */
  readonly differences?: readonly string[]
  /** Headers of the response, such as `retry-after`. The guard sets them. */
  readonly headers: Readonly<Record<string, string>>
}

/** The place of the key, for callers that cannot send `Idempotency-Key`. */
export type KeyFrom =
  { readonly header: string; readonly field?: undefined } | { readonly field: string; readonly header?: undefined }

/** Why the guard refuses a form. */
export interface FormRefusal {
  /** `IDEMPOTENCY_KEY_REUSED`: the form was sent before with other entries. The other codes are those of `RouteRefusal`. */
  readonly code: string
  /** Status of the response. */
  readonly status: number
  readonly retryable: boolean
  /** Sentences in English for the person who sent the form. */
  readonly message: string
  /** The value for the hidden field if you show the form again. Undefined: do not offer to send these entries again. */
  readonly key: string | undefined
  /** The entries that were sent, without key and files. Escape them in HTML, and leave out passwords and card data. */
  readonly fields: URLSearchParams
}

export interface FormOptions<Req> {
  /** Returns the HTML for a refused form, or undefined for the default: a plain page in English. */
  readonly page?: ((refusal: FormRefusal, request: Req) => string | undefined | Promise<string | undefined>) | undefined
}

/** The job that finishes the requests of a route. */
export interface FinishOptions<Req> {
  /** A kind from `once.define` with the steps, the version and the encryption of the route. A worker must have it too. */
  readonly job: { readonly name: string; readonly version: number }
  /** Returns the job's payload, plain JSON data, or a promise of it. It is stored until the operation is finished. */
  readonly payload: (request: Req, body: FingerprintBody) => unknown
  /** Status of the response that has the job's result as its JSON body. Default 200; 200 to 299. */
  readonly status?: number | undefined
}

/** A first route only needs `scope`. Add `mode: 'run'` if its handler calls other services. */
export interface RouteOptions<Req> extends LateRepeatOptions {
  /** The tenant or user that the key belongs to. */
  readonly scope: RequestScope<Req>
  /**
   * `atomic` (default): the handler runs in one database transaction. `run`: it works in steps and may call other
   * services; a retry continues after the last completed step.
   *
   * @remarks
   * With `run`, a 2xx body without `Content-Length` is streamed while steps go on, and ends cleanly only after the outcome is stored.
   * With `atomic`, a stream is held until the commit.
   * - A stream has ten minutes unless you set `timeoutMs`. Its body is kept in memory, so a slow caller holds up no call.
   * - Return or pipe the stream before its first step ends. Inside a step, pipe with `{ end: false }`, because the response finishes only
   *   after its steps. A timer may write comments of server-sent events, such as a heartbeat.
   * - A retry gets RESULT_UNAVAILABLE if it needs bytes that could not be stored: with `keepResponse: false`, behind a compression inside
   *   the guard, or if parallel steps have written to a web stream.
   * - A serverless host may freeze the process when the caller leaves. The retry then continues after the lease has ended.
   */
  readonly mode?: 'atomic' | 'run' | undefined
  /** Lease, version and limits of a route with `mode: 'run'`. */
  readonly run?: Omit<LeaseOptions, 'retentionMs' | 'timeoutMs' | keyof LateRepeatOptions> | undefined
  /**
   * With `mode: 'run'`: the job that finishes a request after a crash or a failure, even if its caller never comes back.
   * Default: none.
   */
  readonly finish?: FinishOptions<Req> | undefined
  /**
   * Only for Cosmos DB and other partitioned stores, which need it: returns the partition that the handler writes to. It
   * must be the same for every retry, because the same key in another partition counts as a new operation.
   */
  readonly partition?: ((request: Req, body: FingerprintBody) => string) | undefined
  /**
   * Name of the operation, for example `POST /orders/:id`. Default: method and path of the route, where the framework
   * reveals them; otherwise required. The names of parameters make no difference. 1 to 255 bytes.
   */
  readonly operation?: string | undefined
  /**
   * `operation` (default): the same key on another route is another operation. `tenant`: a key belongs to one route,
   * and using it on another one is refused as a mismatch.
   */
  readonly uniqueWithin?: 'operation' | 'tenant' | undefined
  /** Methods to guard. Default `POST` and `PATCH`, and `PUT` and `DELETE` with a key. Other requests pass unchanged. */
  readonly methods?: readonly ('POST' | 'PATCH' | 'PUT' | 'DELETE')[] | undefined
  /**
   * Takes the key from a header of another name, or from a field of a form or of a JSON body, such as `meta.requestId`.
   * Default: the header `Idempotency-Key`.
   */
  readonly keyFrom?: KeyFrom | undefined
  /**
   * For an HTML form with the hidden field `idempotency_key`. A second click waits for the first response, a 4xx leaves the
   * key free for corrected entries, CSRF tokens are not compared, and refusals are pages. Default: off.
   */
  readonly form?: boolean | FormOptions<Req> | undefined
  /**
   * Whether a request must have a key. With `false`, requests without a key run in a transaction but are not protected
   * against repeats; `once.admin.routeCounts()` counts them. Default true, or false with `doubleSubmitMs`.
   */
  readonly required?: boolean | undefined
  /**
   * Protects requests without a key against double submits: an equal request of the same scope gets the response of the
   * first, while that runs and for this many milliseconds after it succeeded. 1_000 to 3_600_000. Default: off.
   */
  readonly doubleSubmitMs?: number | undefined
  /**
   * Only reports which requests the guard would have refused or replayed. Every request reaches the handler, which gets no
   * `tx`, and the database is not used. Default false.
   */
  readonly observe?: boolean | undefined
  /**
   * Gives refusals your application's format. Return the JSON body, or an error for your framework's error handler, which may
   * be `refusal` itself. Default: `application/problem+json`.
   */
  readonly formatRefusal?: ((refusal: RouteRefusal, request: Req) => object) | undefined
  /**
   * How to treat a key that two intents are likely to share, such as `1`, `test` or a date: `report` it once for each scope,
   * `refuse` it with 400, or `allow` it. Default: the option of `createOnce`.
   */
  readonly weakKeys?: 'report' | 'refuse' | 'allow' | undefined
  /** Accept only the quoted form of the header, as the IETF draft defines it. Default false. */
  readonly strictKeys?: boolean | undefined
  /**
   * The response to a retry while the first request is still running. `reject` (default): 409 with Retry-After. `wait`: the
   * response of the first request, if it arrives within `waitMs`, otherwise 409. `accept`: 202 with the Location of a
   * status resource below `statusPath`.
   */
  readonly whenInProgress?: 'reject' | 'wait' | 'accept' | undefined
  /** How long a retry waits, milliseconds. Default 10_000; 1 to 300_000. */
  readonly waitMs?: number | undefined
  /**
   * Path at which `operationStatus` is mounted, for example `/operations`. Required with `whenInProgress: 'accept'`, and if the handler calls `accept`.
   *
   * @remarks
   * With `Accept: text/event-stream`, the status URL of an accepted job sends the events of `kind.follow`. The data of `output` and
   * `reset` is `{ step, value }`, and that of `end` is the usual status. While the job runs, `authorizeReplay` gets the state
   * `succeeded`. A connection ends after 15 seconds and at `once.close()`; the caller resumes with `Last-Event-ID`, and its rights are
   * checked again. If the job waits for a person, the last event is `status`.
   */
  readonly statusPath?: string | undefined
  /** Status for a key that was used with another request. Default 422. */
  readonly mismatchStatus?: 422 | 409 | undefined
  /**
   * Decides whether an error response (400 to 499) is stored and returned to retries. Default: yes. Responses with 401,
   * 403, 407, 408, 425, 429 and from 500 on are never stored; a retry runs the handler again.
   */
  readonly storeIf?: ((status: number) => boolean) | undefined
  /**
   * Decides whether the handler's writes are committed when a stored response is an error. Default: no, they are rolled
   * back from 400 on.
   */
  readonly commitOn?: ((status: number) => boolean) | undefined
  /**
   * Selects the fields of the body that matter, so that values which change with every attempt are ignored. A key can
   * be reused with other values in all other fields.
   */
  readonly fingerprint?: ((request: Req, body: FingerprintBody) => { readonly fields: unknown }) | undefined
  /**
   * Paths of fields of a JSON body, or names of a form's fields, that may change between retries, such as `sentAt`. They are
   * not compared. Default none.
   */
  readonly ignoreMembers?: readonly string[] | undefined
  /**
   * Lists the paths that differ as `differences` in the response to a reused key. Needs `secrets`. A caller with the key can then
   * guess the first request field by field, so do not set it where strangers share a scope. Default false.
   */
  readonly showDifferences?: boolean | undefined
  /** Request headers that change the meaning of the request, for example `api-version`. Default none. */
  readonly fingerprintHeaders?: readonly string[] | undefined
  /**
   * Additional response headers to store. Cookies, credentials and connection headers cannot be named. Default none.
   */
  readonly keepHeaders?: readonly string[] | undefined
  /** Largest request body, bytes; larger requests get 413. Default 1_048_576; 0 to 67_108_864. */
  readonly bodyBytesMax?: number | undefined
  /** Largest response body to store, bytes. Default 262_144, or 8_388_608 for a stream; 0 to 16_777_216. */
  readonly responseBytesMax?: number | undefined
  /**
   * How to treat a response that is larger, or has trailers. `refuse` (default): roll back and answer RESPONSE_NOT_STORABLE.
   * `pass`: commit and send it, and an event stream too; a retry gets RESULT_UNAVAILABLE or the response of `reconstruct`.
   * With `mode: 'run'` such a response is always sent; without `pass` it is also reported to `onError`.
   */
  readonly unstorable?: 'refuse' | 'pass' | undefined
  /** Whether to store responses. With `false` only their status and reference are stored. Default true. */
  readonly keepResponse?: boolean | undefined
  /** How long a response is stored, milliseconds. Default 24 hours; 1 to `retentionMs`. */
  readonly responseRetentionMs?: number | undefined
  /** How long the key stays in use, milliseconds. Default 30 days; 1_000 to 10 years. */
  readonly retentionMs?: number | undefined
  /**
   * Returns a short text that identifies the result, at most 2_048 characters. Retries get it when the response is not
   * stored any more. Default: the `Location` header. A name that the handler gives to `resource` takes precedence.
   */
  readonly reference?: ((response: WholeResponse) => string | undefined) | undefined
  /** Makes the response for a retry if the first response is not stored (any more). */
  readonly reconstruct?: ((meta: ReplayMeta, request: Req) => Promise<WholeResponse | undefined>) | undefined
  /**
   * Encrypts stored responses with AES-256-GCM; with `mode: 'run'` also everything that steps store. Status and reference
   * stay readable, unless `createOnce` has `encryption`. Default: `encryption` of `createOnce`.
   */
  readonly encryption?: EncryptionKeys | undefined
  /**
   * Decides how much a caller may see of a stored response, for example because rights were withdrawn. Called before the
   * response is read or decrypted.
   */
  readonly authorizeReplay?: ((request: Req, meta: ReplayMeta) => ReplayDecision | Promise<ReplayDecision>) | undefined
  /** Beginning of the `type` of problem responses. Default `urn:effectively-once:problem:`. */
  readonly problemTypeBase?: string | undefined
  /**
   * URL of your documentation of errors. Problem responses get it as `Link: rel="describedby"`. Default: no such
   * header.
   */
  readonly describedBy?: string | undefined
  /** Name of the header that marks a repeated response. Default `Idempotent-Replayed`. */
  readonly replayHeader?: string | undefined
  /**
   * Time limit of a handler until its response is complete, milliseconds. After that everything is rolled back and the
   * caller gets 503.
   * Default 30_000; with `mode: 'run'` 60_000, or 600_000 after a stream has begun; 100 to 3_600_000.
   */
  readonly timeoutMs?: number | undefined
  /** Warn if a handler has not responded after this time, milliseconds. Default 3_000; 100 to 86_400_000. */
  readonly warnAfterMs?: number | undefined
  /**
   * Operations that this process handles at the same time for one tenant, over all routes; more get 503 `TOO_BUSY`.
   * Tenants take turns for connections, so one of them cannot block the others at any limit. Default 1_000; 1 to
   * 100_000.
   */
  readonly inProgressMax?: number | undefined
  /**
   * When to check for a duplicate. `before-handler` (default): before the handler starts. `first-statement`: together
   * with the handler's first statement on `tx`, which saves a round trip. For a duplicate the handler then starts, and
   * its first statement throws; nothing it writes is stored, and its response is not sent. Use it only for handlers
   * that do nothing outside of `tx` before that statement, and that do not catch its error. If a retry waits for an
   * attempt in another process and that attempt fails, the retry gets 503 with Retry-After.
   */
  readonly gate?: 'before-handler' | 'first-statement' | undefined
  /**
   * `none`: the handler writes nothing to the database. Without it, a route that responds with 2xx and has sent no statement in its
   * transaction is reported once, because its writes elsewhere are not protected.
   */
  readonly writes?: 'none' | undefined
  /** Isolation level of the transaction. Default: the setting of the database. */
  readonly isolation?: Isolation | undefined
  /**
   * Called once with the cause of each 5xx that the guard sends, and with other errors that neither the caller nor the
   * framework gets. Default: a warning, with repeats summed up.
   */
  readonly onError?: ((error: unknown, request: Req) => void) | undefined
}
