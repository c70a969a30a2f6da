/**
 * Options of a guarded route, as a user writes them. ./option-table.ts and ./policy.ts check them.
 *
 * @module
 */

import type { Isolation } from '../contracts/store/operation/operation-store.ts'
import type { LeaseOptions } from '../domain/job/options.ts'
import type { ScopeInput } from '../domain/operation/identity.ts'
import type { SerializeBy } from '../domain/operation/serialize-by.ts'
import type { LateRepeatOptions } from '../domain/retention/late-repeat-options.ts'
import type { EncryptionKeys } from '../encryption/key-ring.ts'
import type { Duration } from '../shared/time-values.ts'
import type { WholeResponse } from './response/response.ts'

/**
 * Returns the authenticated tenant or user. Keys of different scopes never conflict. If it returns nothing, or text
 * such as `user:undefined`, the request is refused. A route without authentication uses `{ anonymous: 'signup' }`: then all callers share one scope.
 */
export type RequestScope<Req> = ((request: Req) => ScopeInput | Promise<ScopeInput>) | { readonly anonymous: string }

/** The body of the request, for options such as `fingerprint` and `serializeBy`. */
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
  /**
   * Returns the HTML for a refused form, or undefined for the default: a plain page in English.
   *
   * @remarks
   * The default page keeps the user's entries, except files and fields with names such as `password`, `otp`, `cardNumber` and `cvc`.
   * A form that is too large always gets the default page, and a script that accepts only JSON gets `application/problem+json`.
   */
  readonly page?: ((refusal: FormRefusal, request: Req) => string | undefined | Promise<string | undefined>) | undefined
}

/** The job that finishes the requests of a route. */
export interface FinishOptions<Req> {
  /** A kind from `once.define` with the steps, the version and the encryption of the route. A worker must have it too. */
  readonly job: { readonly name: string; readonly version: number }
  /**
   * Returns the job's payload, plain JSON data, or a promise of it. It is stored until the operation is finished.
   *
   * @remarks
   * If it throws or does not return JSON, the request runs without a finishing job, and the guard logs `finish-payload-failed`.
   * `body.json()` parses an integer that is too large for a number as a BigInt, so convert that to a string.
   */
  readonly payload: (request: Req, body: FingerprintBody) => unknown
  /** Status of the response that has the job's result as its JSON body. Default 200; 200 to 299. */
  readonly status?: number | undefined
}

/** A first route only needs `scope`. Add `mode: 'run'` if its handler calls other services. */
export interface RouteOptions<Req> extends LateRepeatOptions {
  /**
   * The tenant or user that the key belongs to.
   *
   * @remarks
   * Put authentication before the guard, because a replay skips everything after it. The guard looks for `user`, `currentUser`,
   * `userId`, `auth`, `jwtPayload`, `claims`, `principal`, `customer`, `customerId` and `session`: on the request, in `res.locals`,
   * in `ctx.state` and in Hono's variables. If one appears after the guard, and none that is earlier in this list was there, the
   * response is sent but not stored. Retries then get 409 RESULT_UNAVAILABLE, unless the route has `authorizeReplay`. A sign-in with
   * an anonymous scope is still replayed.
   */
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
   *
   * With `run`, the database can fail after the last step. The caller still gets the response, and the process tries to store it for
   * up to ten minutes. It holds at most 32 MiB of such responses. If the process dies first, a retry may get another response.
   */
  readonly mode?: 'atomic' | 'run' | undefined
  /** Lease, version and limits of a route with `mode: 'run'`. */
  readonly run?: Omit<LeaseOptions, 'retentionMs' | 'timeoutMs' | keyof LateRepeatOptions> | undefined
  /**
   * With `mode: 'run'`: the job that finishes a request after a crash or a failure, even if its caller never comes back.
   * Default: none.
   *
   * @remarks
   * The job runs only if the route has stored an `op.effect` or `op.transaction`, and not if the handler refused the first request
   * with a 4xx. An `at-least-once` call is stored only after its response. If the caller retries before a worker starts, the route's
   * handler continues instead. While the job runs, `whenInProgress` applies to a retry. Afterwards a retry gets the job's response:
   *
   * - A returned value is sent as JSON with `finish.status`, and a returned `Response` as it is.
   * - `rejected(value)` gives 422, and an uncaught `EffectRefused` gives 402.
   * - Nothing is stored if the job throws, or returns a status that is never stored. After `failuresMax` attempts the operation
   *   waits for a retry or a redrive.
   *
   * The job must take the stored steps first, with the same names, requests and `delivery`. Return the same response from the route
   * and the job: if the database fails while the route stores its response, later retries may get the job's. Your framework's
   * serializers do not see the job's response, so return only fields that the caller may read. The route's retention,
   * `keepResponse`, `encryption` and `authorizeReplay` apply to it, but `reference`, `storeIf`, `keepHeaders` and `responseBytesMax`
   * do not.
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
   *
   * @remarks
   * In a method with a path, the constraints of parameters, upper case and a final slash make no difference either. A colon directly
   * after a word, as in `/orders:refund`, does not start a parameter. Any other name, such as `orders.create`, must never change, or
   * a retry from before the deploy runs again. Records and lists spell a route as it was at its first request.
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
   *
   * @remarks
   * The value of a field is an integer of any size, or 1 to 255 ASCII characters. With `form`, this option renames the hidden field, whose value
   * must not contain quotes, `<`, `>` or `&`. If callers compress their bodies, put the parser before the guard, and for integers
   * above 2^53 after it.
   */
  readonly keyFrom?: KeyFrom | undefined
  /**
   * For an HTML form with the hidden field `idempotency_key`. A second click waits for the first response, a 4xx leaves the
   * key free for corrected entries, CSRF tokens are not compared, and refusals are pages. Default: off.
   *
   * @remarks
   * The guard compares the fields, and the names, types and contents of files. It ignores `_csrf`, `csrfToken`, `xsrf-token` and
   * similar spellings, `authenticity_token`, `__RequestVerificationToken`, `g-recaptcha-response`, `h-captcha-response` and
   * `cf-turnstile-response`. Name other changing fields in `ignoreMembers`, such as the `x` and `y` of an image button. The whole
   * body is held in memory, and a form without files may have 10,000 fields. Fastify needs `@fastify/formbody` or
   * `@fastify/multipart`.
   *
   * A form without a key gets a page to confirm its entries, and each confirmation runs the handler. If other entries arrive while
   * the first ones run, or the database is down, a page offers to send them again with the same key. After `responseRetentionMs`, a
   * repeat is redirected to the resource.
   *
   * For one minute, a duplicate gets the cookies of the first response. It must have the same `User-Agent`, and send the same
   * earlier values of those cookies. They are stored encrypted with the form's key, and not at all if that key is weak or shorter
   * than 20 characters.
   *
   * A duplicate must not save the session that it loaded before the first request changed it. The guard prevents that for
   * `express-session`, `cookie-session`, `koa-session`, `hono-sessions` and Fastify's session plugins. Make other session middleware
   * skip saving if the response has `Idempotent-Replayed`.
   */
  readonly form?: boolean | FormOptions<Req> | undefined
  /**
   * Whether a request must have a key. With `false`, requests without a key run in a transaction but are not protected
   * against repeats; `once.admin.routeCounts()` counts them. Default true, or false with `doubleSubmitMs`.
   *
   * @remarks
   * An empty or invalid key still gets 400. A request without a key may have a body and a response of any size. It holds a
   * connection and must respond within `timeoutMs`, which includes the upload of a body above `bodyBytesMax`. A 4xx rolls its writes
   * back, unless `commitOn` keeps them.
   *
   * A streamed response commits when it ends or exceeds `responseBytesMax`, and server-sent events commit when they start. If the
   * database does not confirm the commit, the caller gets 500 COMMIT_UNRESOLVED with `retryable: false`. The warning `without-key`
   * is logged for the 1st, 10th, 100th request and so on.
   */
  readonly required?: boolean | undefined
  /**
   * Protects requests without a key against double submits: an equal request of the same scope gets the response of the
   * first, while that runs and for this many milliseconds after it succeeded. 1_000 to 3_600_000. Default: off.
   *
   * @remarks
   * The second request gets no cookies, and gets 409 RESULT_UNAVAILABLE if the response could not be stored. A response whose writes
   * were rolled back is not stored, so the caller can try again at once. A request runs unprotected, and is reported, if it has no
   * scope, exceeds `bodyBytesMax`, or is an upload that was parsed before the guard. The handler gets no `key`. The option does not
   * work with `mode: 'run'`.
   */
  readonly doubleSubmitMs?: number | undefined
  /**
   * Only reports which requests the guard would have refused or replayed. Every request reaches the handler, which gets no
   * `tx`, and the database is not used. Default false.
   *
   * @remarks
   * Each process remembers its latest 50,000 operations in memory. It misses a duplicate that reaches another process, so with
   * several replicas the counts of `once.admin.routeCounts()` are a lower bound. The option does not work with `mode: 'run'`.
   */
  readonly observe?: boolean | undefined
  /**
   * Gives refusals your application's format. Return the JSON body, or an error for your framework's error handler, which may
   * be `refusal` itself. Default: `application/problem+json`.
   *
   * @remarks
   * The status and `Retry-After` stay, and the header `Idempotency-Refusal` has the code. On NestJS, return `new
   * HttpException(message, status)` for your filters. A returned error cannot reach the error handler after your handler has
   * started, nor on `node:http` and `fetch`. The caller then gets the default body. A returned JSON body works in every case.
   */
  readonly formatRefusal?: ((refusal: RouteRefusal, request: Req) => object) | undefined
  /**
   * How to treat a key that two intents are likely to share, such as `1`, `test` or a date: `report` it once for each scope,
   * `refuse` it with 400, or `allow` it. Default: the option of `createOnce`.
   *
   * @remarks
   * On a route, a key is weak if it is a date, the current time, a placeholder, a number of up to nine digits, or shorter than three
   * characters. `invoice:8812` is not weak. A key that already has a record is never refused.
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
  /**
   * Returns names, such as `cart:7`. Works with a common name run one at a time. Default none.
   *
   * @remarks
   * That holds until their commit, in all processes. After `waitMs` without its turn, a request gets 503.
   *
   * It is not called for a replay. A request without a key gets 413 too if its body exceeds `bodyBytesMax`. With `mode: 'run'`, pass the
   * option to `op.transaction` instead.
   */
  readonly serializeBy?: ((request: Req, body: FingerprintBody) => SerializeBy | Promise<SerializeBy>) | undefined
  /** How long a retry waits, or a request for `serializeBy`, milliseconds. Default 10_000; 1 to 300_000. */
  readonly waitMs?: number | undefined
  /**
   * Path at which `operationStatus` is mounted, for example `/operations`. Required with `whenInProgress: 'accept'`, and if the handler calls `accept`.
   *
   * @remarks
   * With `Accept: text/event-stream`, the status URL of an accepted job sends the events of `kind.follow`. The data of `output` and
   * `reset` is `{ step, value }`, and that of `end` is the usual status. While the job runs, `authorizeReplay` gets the state
   * `succeeded`. A connection ends after 15 seconds and at `once.close()`; the caller resumes with `Last-Event-ID` or `?lastEventId=`,
   * and its rights are checked again. If the job waits for a person, the last event is `status`.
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
   * Decides whether the writes of a 4xx other than 408 commit. `true` commits them with a response that is stored, so not with a
   * 401, 403 or 429. `'unstored'` commits them and stores nothing, so a retry writes again. Default: they are rolled back.
   */
  readonly commitOn?: ((status: number) => boolean | 'unstored') | undefined
  /**
   * Selects the fields of the body that matter, so that values which change with every attempt are ignored. A key can
   * be reused with other values in all other fields.
   *
   * @remarks
   * Extend the selection when the request gains a field. `body.json()` rounds integers above 2^53 here, so two such ids can
   * count as equal. Read them from `body.bytes`.
   *
   * The request is compared by its bytes instead if `body.json()` cannot decode it, or if it would exceed
   * `bodyBytesMax` after decompression.
   */
  readonly fingerprint?: ((request: Req, body: FingerprintBody) => { readonly fields: unknown }) | undefined
  /**
   * Paths of fields of a JSON body, or names of a form's fields, that may change between retries, such as `sentAt`. They are
   * not compared. Default none.
   *
   * @remarks
   * Write `meta.attempt` for a nested field, `items[*].trace` or `prices.*.checkedAt` for a field of every item or value, and
   * `["a.b"]` for a name with a dot, a bracket or a space. Paths start at the body as it was sent, or at the result of
   * `fingerprint`. A body that is neither JSON nor a form, or that repeats a field, is still compared by its bytes.
   *
   * A retry that continues after some steps brings its own values of the ignored fields. So read such a field in `op.memo` before
   * you put it into a call.
   *
   * If you set or change the option while records exist, nothing runs twice. But without `secrets`, or while the first transaction
   * still runs, a retry may be refused as a mismatch.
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
   *
   * @remarks
   * These are always stored: the headers that describe the body, `location`, `link`, `etag`, `last-modified`, `x-accel-redirect`,
   * `x-sendfile`, and those of htmx, Inertia, Turbo and Unpoly. Unless the body is JSON, so are `refresh` and security headers such
   * as `content-security-policy`.
   *
   * A replayed page needs its policy with the original nonce. If a middleware sets the policy only while the response is being sent,
   * mount it after the guard. Hono's `secureHeaders` works in any position.
   *
   * A kept header can hold the version of a response, so that you can convert older ones outside the guard. During a rolling
   * update, old processes also replay what new ones have stored. So deploy code that reads both shapes of the response before
   * code that writes the new shape.
   */
  readonly keepHeaders?: readonly string[] | undefined
  /**
   * Largest request body, bytes; larger requests get 413. Default 1_048_576; 0 to 67_108_864.
   *
   * @remarks
   * If a parser has read the body before the guard, JSON with an integer above 2^53, the character U+FFFD or more than 128 levels
   * gets 400. To accept it, put the guard first, or keep the bytes in `req.rawBody`. If such a parser drops uploaded files, the
   * route responds with 500.
   */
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
  /** How long a response is stored, milliseconds. Default 24 hours, or the stated horizon if that is longer; 1 to `retentionMs`. */
  readonly responseRetentionMs?: number | Duration | undefined
  /** How long the key stays in use, milliseconds. Default 30 days; 1_000 to 10 years. */
  readonly retentionMs?: number | Duration | undefined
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
   *
   * @remarks
   * The keys also protect the route's fingerprints. After a rotation, keep the former key for `retentionMs`.
   */
  readonly encryption?: EncryptionKeys | undefined
  /**
   * Decides how much a caller may see of a stored response, for example because rights were withdrawn. Called before the
   * response is read or decrypted.
   *
   * @remarks
   * It also decides who may see `result` at the status URL. Pass the same function to `operationStatus`, or `result` is missing for
   * the route's jobs, and in a process that does not serve the route.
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
   *
   * @remarks
   * Errors of the store name your database. If your error handler copies one into an uncompressed 5xx, the guard sends its own
   * refusal instead.
   */
  readonly onError?: ((error: unknown, request: Req) => void) | undefined
}
