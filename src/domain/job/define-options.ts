/**
 * The options of `once.define`.
 *
 * @module
 */

import type { EncryptionKeys } from '../../encryption/key-ring.ts'
import { IGNORE_MEMBERS } from '../../fingerprint/members/ignore-members-option.ts'
import { AS_GIVEN, backoff, CALLBACK, choice, duration, integer, OptionTable } from '../../shared/option-table.ts'
import { type StandardSchema, schemaOption } from '../../shared/standard-schema.ts'
import type { Duration } from '../../shared/time-values.ts'
import { BACKOFF_DEFAULT, type Backoff } from '../../shared/waiting.ts'
import type { RefundKind } from '../effect/undo-options.ts'
import type { BatchResult } from '../operation/storable-types.ts'
import type { BatchOptions, LiveJobBatchContext } from './kind-options/batch.ts'
import { type KindLimit, LIMIT } from './kind-options/limit.ts'
import type { NamingOptions } from './naming/naming.ts'
import { LEASE_OPTIONS, type LeaseOptions } from './options.ts'
import { checkErrorClasses, type ErrorClasses } from './step/error-classes.ts'
import type { LiveOp } from './step/op.ts'

/** The handler of a kind of job. It gets the stored payload, in whichever process it runs. */
export type KindHandler<Tx, Payload, Result> = (op: LiveOp<Tx>, payload: Payload) => Result

/** The options of `once.define`. `Earlier` is the payload of earlier versions, and `Input` that of `add`. */
export interface LiveKindOptions<Tx, Payload, Result, Earlier = Payload, Input = Payload>
  extends LeaseOptions,
    NamingOptions<Input> {
  /** Does the job. `op` is the same as in the handler of `once.run`. */
  readonly handler: KindHandler<Tx, Payload, Result>
  /**
   * Handlers of earlier versions, by version, for jobs that were started with them. A job whose version has no handler
   * here waits for a process that has one. If a deploy has changed the steps without a new version, give that version a list of
   * handlers, the newest first. Each job then continues with the first one that takes all its stored steps.
   */
  readonly earlier?: Readonly<Record<number, OneOrList<KindHandler<Tx, Earlier, unknown>>>> | undefined
  /**
   * The classes of the errors that the handler catches from its steps, as `{ OutOfStock }`. After a wait or a crash the handler gets
   * a stored copy of such an error, which then has its class again. Default: only the classes of JavaScript and `OnceError`.
   *
   * @remarks
   * These names are stored, so keep them while jobs wait. The copy has up to 16 kB of JSON fields, without `config`, `headers`, credentials
   * and private fields.
   */
  readonly errors?: ErrorClasses | undefined
  /**
   * Backoff between failed attempts, with random jitter, as `{ minMs, maxMs }`. Each may be up to 30 days. Default 1 s to 5 min.
   */
  readonly backoff?: { readonly [Half in keyof Backoff]?: number | Duration } | undefined
  /**
   * Encrypts the payload, the outcome and everything that steps store with AES-256-GCM. If only some kinds or routes are encrypted,
   * every kind must have this option; `null` says that it needs no keys of its own. Default: `encryption` of `createOnce`.
   */
  readonly encryption?: EncryptionKeys | null | undefined
  /**
   * Paths of fields of the payload that may change between two starts of one job, such as `sentAt`. They are not compared.
   * Default none.
   */
  readonly ignoreMembers?: readonly string[] | undefined
  /** Jobs of this kind that run at the same time in one worker. Default: as many as the worker allows; 1 to 1_000. */
  readonly concurrency?: number | undefined
  /**
   * Limits for the workers of all processes together, as `{ perSecond, concurrency, perScope }`. A slower rate is `perMinute`,
   * `perHour` or `perDay`, and `perScope` may be an object with a rate and `concurrency` for each tenant. A provider's `Retry-After` then
   * holds back the whole kind, or with `perScope` the job's scope. Kinds with the same `name` share one limit, and `cost` with
   * `costPerMinute` gives each job a weight. `kind.run` is neither limited nor counted. Default none.
   *
   * @remarks
   * A limit covers all versions of the kind, and the requests that it finishes. Each worker takes it from the `once.define` in its own
   * process, so a worker without the option is neither limited nor counted.
   *
   * A `Retry-After` holds jobs back for at most five minutes, and running jobs continue. `list`, the console and `held` of
   * `once.admin.standstills()` name each hold, and each scope that waits for `perScope`. Neither needs a person.
   */
  readonly limit?: KindLimit<NoInfer<Input>> | undefined
  /**
   * Workers take the due jobs of this kind as if they had waited this much longer, milliseconds. Default 0; 0 to 30 days.
   *
   * @remarks
   * A head start also counts after a retry or a wait. It interrupts no running job, and makes no job due earlier.
   */
  readonly headStartMs?: number | Duration | undefined
  /**
   * If a job is cancelled before its first step: `end` ends it without its handler. With `compensate`, the handler runs up to its
   * `op.onRejected`, whose work undoes what you did at the start of the job. Default: `end`; required if the handler calls `op.onRejected`
   * before its first step.
   *
   * @remarks
   * `compensate` holds for every cancel, also that of a parent, and for a job that `latest` or a schedule replaces. The job is then due at
   * once, under the kind's `limit`. Use `end` if the work of an early `op.onRejected` undoes a later step.
   * - The option is stored with the job. A job that was started without it and has never run is compensated only if the cancelling
   *   process has defined its kind, with the job's version.
   * - `whenExists` gives a waiting job another payload without compensating the former one. If `add` returns `replaced`, release the former
   *   reservation in the same transaction.
   */
  readonly whenCancelled?: 'end' | 'compensate' | undefined
  /** How to treat a weak key of this kind. `allow` also frees a scope such as `dev-null`. Default: the option of `createOnce`. */
  readonly weakKeys?: 'report' | 'refuse' | 'allow' | undefined
  /**
   * If `latest` or a schedule replaces a job that has begun: `end` rejects it at once with `REPLACED` and skips its
   * compensation (`op.onRejected`); `cancel` always cancels it, also after a call. Default: the job runs its compensation,
   * if it has one.
   */
  readonly whenReplaced?: 'end' | 'cancel' | undefined
  /**
   * If the handler does not catch a provider's refusal, other than a declined payment: `reject` (default) ends the job as
   * rejected. `park` keeps its steps, and `redrive` sends the refused call again.
   *
   * @remarks
   * With `park`, a redrive sends the call with a new provider key, and with the request that the current code builds. It reopens only the
   * call that the job's `reason` names.
   * - If you catch a refusal and throw it again, take no step in between, or the job is rejected. With `unordered: true` it is still parked,
   *   but fails with `STEP_CHANGED` if the call then succeeds and the code skips that step.
   * - A call is not sent again while it is listed because a proof has contradicted its refusal. A refund, a payout or a compensation is then
   *   never sent again, so end its operation by hand.
   */
  readonly whenRefused?: 'reject' | 'park' | undefined
  /**
   * After the last failure that `failuresMax` allows: `park` (default) leaves the job to a person. `reject` runs its compensation,
   * and ends it with `{ code: 'EXHAUSTED' }`.
   *
   * @remarks
   * The failure may be an error of the handler, its `timeoutMs`, or a provider's failure. A call in doubt is settled first, as after a
   * cancel. The job is still parked:
   * - after crashes, `STEP_CHANGED`, a failure of the store, a given-up call, or 12 hours of waiting for a provider;
   * - if the handler has caught the failure of a step, changed something, and thrown that failure again;
   * - with `whenCancelled: 'compensate'`, if the handler fails before its first `op.onRejected`;
   * - after a step with `final`;
   * - if its compensation fails too often, or a call stays in doubt.
   *
   * A payment that the compensation does not return is listed. A job that finishes a request ignores the option.
   */
  readonly whenExhausted?: 'park' | 'reject' | undefined
  /**
   * The signals that stand for a payment, each with its kind from `once.defineRefund`, as `{ paid: refund }`. Send them with `deliver`.
   * That kind gets each payment once if the job is rejected, or already has another one. Default none.
   *
   * @remarks
   * The sender of a late payment cannot see a refund that the job has made in another way. So until the job has read all these signals, two
   * calls throw a `TypeError` before they are sent: one whose direction is `refund`, and one whose `undo` is not among these kinds. For a
   * second means of payment, such as a gift card, add its kind here under a name of its own.
   * If the job has read a payment and then makes a call that could be its refund, a rejection lists the payment instead of refunding it.
   * Such a call has the direction `refund`, or has no direction, `undo`, `mayStay` or `at-least-once`.
   */
  readonly whenUnused?: Readonly<Record<string, RefundKind>> | undefined
}

/** `schema` is no member of `LiveKindOptions`, because it changes the types of the other options. */
export interface AllKindOptions extends LiveKindOptions<unknown, unknown, unknown>, BatchOptions {
  /**
   * In place of `handler`: does several jobs in one transaction, which also stores their outcomes. It returns nothing, or a list
   * with the result of each job. If it throws, the batch is halved until the failing job is alone.
   *
   * @remarks
   * A batch occupies one slot, and has only first attempts. A job gets a batch of its own:
   * - on MongoDB, the memory store or a store of your own, and if its kind has `limit` or `claimsMax: 1`;
   * - in a retry, with `whenExists: 'latest'`, and in `kind.run`.
   *
   * A job whose payload is above 16 KiB can begin a batch, but is not added to one. A result cannot be `rejected()`, because the jobs
   * share their transaction. After `handlerTimeoutMs`, each job is tried alone. Batches that update the same rows can deadlock, so write
   * rows in the order of their ids.
   *
   * A job can succeed although its cancel has answered `cancelling`. A pause lets a running call complete. A job that the batch adds
   * belongs to all jobs of the batch, in the timeline and for `erase`.
   *
   * To move a kind from `handler` to `handleBatch`, raise `version` and keep the handler in `earlier`. To keep a `handleBatch` in
   * `earlier`, write it as `(op, payload) => op.transaction('batch', work)`.
   */
  readonly handleBatch?: ((context: LiveJobBatchContext<unknown, unknown>) => unknown) | undefined
  /**
   * A Standard Schema for the payload. `start` takes its input and throws `InvalidPayload` for a bad one. The handler gets its
   * output. Default none.
   *
   * @remarks
   * A repeated `add` is compared by its input. The first output is stored too: it is encrypted and erased with the input, and counts
   * towards `jobPayloadBytesMax`. The schema runs again before each attempt:
   * - A default keeps its first value, if that is JSON, a `Date` or a `bigint`. A transformation must always have the same result.
   * - If a check fails only later, as "the date is in the future" can, a job that has stored a step continues with its first output.
   * - A handler in `earlier` gets the first output, or the input if its version had no schema. Write the type of its payload yourself.
   *
   * No output is stored if it has an instance of a class other than `Date`, nor for a finishing job or a job from before the schema.
   * These jobs get new defaults in each attempt, so raise `version` when you add a default that varies.
   *
   * A stored job that does not fit is parked at once: change the schema and redrive it, or cancel it. A payload that does not fit also
   * stops a schedule (`tick-failed`), sends a listener's message to quarantine, or fails a route's finishing job. The schema of a
   * listener's `job` describes `{ id, topic, body }`.
   */
  readonly schema?: StandardSchema | undefined
}

/** The options of a kind with `handleBatch`. Later releases add members. */
export interface BatchKindOptions<Tx, Payload, Result, Earlier = Payload, Input = Payload>
  extends Omit<LiveKindOptions<Tx, Payload, unknown, Earlier, Input>, 'handler' | 'whenCancelled' | 'whenUnused'>,
    BatchOptions {
  readonly handleBatch: (context: LiveJobBatchContext<Tx, Payload>) => Results<Result> | Promise<Results<Result>>
  readonly handler?: undefined
}

type Results<Result> = readonly BatchResult<Result>[] | void

type OneOrList<T> = T | readonly T[]

/** 30 days. */
const BACKOFF_MS_MAX = 2_592_000_000

export const KIND_OPTIONS: OptionTable<
  AllKindOptions,
  | 'concurrency'
  | 'earlier'
  | 'encryption'
  | 'errors'
  | 'handleBatch'
  | 'horizonMs'
  | 'ignoreMembers'
  | 'limit'
  | 'schema'
  | 'weakKeys'
  | 'whenCancelled'
  | 'whenReplaced'
  | 'whenUnused'
  | keyof NamingOptions<unknown>
> = /* @__PURE__ */ new OptionTable(() => ({
  handler: AS_GIVEN,
  handleBatch: CALLBACK,
  batchMax: integer(1, 1_000, 50),
  handlerTimeoutMs: integer(100, 3_600_000, 30_000),
  key: CALLBACK,
  scope: CALLBACK,
  exactScope: AS_GIVEN,
  earlier: AS_GIVEN,
  errors: { default: undefined, check: checkErrorClasses },
  schema: { default: undefined, check: schemaOption },
  backoff: backoff(BACKOFF_DEFAULT, { minMs: BACKOFF_MS_MAX, maxMs: BACKOFF_MS_MAX }),
  encryption: AS_GIVEN,
  ignoreMembers: IGNORE_MEMBERS,
  concurrency: integer(1, 1_000, undefined),
  limit: LIMIT,
  headStartMs: duration(0, 30 * 86_400_000, 0),
  weakKeys: choice(['report', 'refuse', 'allow'], undefined),
  whenCancelled: choice(['end', 'compensate'], undefined),
  whenReplaced: choice(['end', 'cancel'], undefined),
  whenRefused: choice(['reject', 'park'], 'reject'),
  whenExhausted: choice(['park', 'reject'], 'park'),
  whenUnused: AS_GIVEN,
  ...LEASE_OPTIONS.rows(),
}))
