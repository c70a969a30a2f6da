/**
 * Kind: a handler with a name and a version, whose payload is stored, so that any process that knows the kind can
 * resume the jobs of another one.
 *
 * @module
 */

import type { CancelAnswer } from '../../contracts/store/cancel.ts'
import type { LibraryTransaction } from '../../contracts/store/library-transaction.ts'
import { type EncryptionKeys, ringWithin } from '../../encryption/key-ring.ts'
import { IGNORE_MEMBERS } from '../../fingerprint/members/option.ts'
import { FirstUse } from '../../shared/first-use.ts'
import { withIdsAsText } from '../../shared/object-id.ts'
import { AS_GIVEN, backoff, choice, integer, OptionTable } from '../../shared/option-table.ts'
import { refuseUnknownOptions, shown } from '../../shared/options.ts'
import { processWide, RELEASE } from '../../shared/process-wide.ts'
import { type StandardSchema, schemaOption } from '../../shared/standard-schema.ts'
import { BACKOFF_DEFAULT, type Backoff } from '../../shared/waiting.ts'
import type { RefusedEffect } from '../effect/failure.ts'
import { type Call, called } from '../operation/call.ts'
import type { Engine } from '../operation/engine.ts'
import { firstAttempt } from '../operation/first-attempt.ts'
import type { ScopeInput } from '../operation/identity.ts'
import { handleOf } from '../operation/inner.ts'
import type { Outcome, RejectionOf } from '../operation/operation.ts'
import type { Rejected } from '../operation/rejected.ts'
import type { Wanted } from '../operation/wanted.ts'
import { ALL_SENDERS } from '../retention/horizon.ts'
import {
  joinedOf,
  refuseOwnJob,
  reportLateCall,
  type WorkInTransaction,
  workInTransaction,
} from '../transaction/running.ts'
import { cancelJob } from './cancel/of-kind.ts'
import { encodeJob } from './encode-job.ts'
import { rememberRing } from './known-rings.ts'
import { type KindLimit, LIMIT } from './limit.ts'
import { owner, runWanted } from './run.ts'
import {
  LEASE_OPTIONS,
  type LeaseOptions,
  type LeaseSettings,
  type RunOptions,
  START_OPTIONS,
  type StartOptions,
  WAIT_OPTIONS,
} from './settings.ts'
import type { Start, Started, StartSettings } from './start.ts'
import type { StartedMany, StartManyOptions } from './start-many.ts'
import type { LiveOp, Op } from './step/op.ts'
import { type Signals, signalsOf } from './wait/of-kind.ts'
import type { Wakes } from './wakes.ts'

/** The handler of a kind of job. It gets the stored payload, in whichever process it runs. */
export type KindHandler<Tx, Payload, Result> = (op: Op<Tx>, payload: Payload) => Result

/** The same with every member of `op`. A test can call a `KindHandler` with an op that it has built. */
type GivenHandler<Tx, Payload, Result> = (op: LiveOp<Tx>, payload: Payload) => Result

export interface KindOptions<Tx, Payload, Result> extends LeaseOptions {
  /** Does the job. `op` is the same as in the handler of `once.run`. */
  readonly handler: KindHandler<Tx, Payload, Result>
  /**
   * Handlers of earlier versions, by version, for jobs that were started with them. A job whose version has no handler
   * here waits for a process that has one.
   */
  readonly earlier?: Readonly<Record<number, KindHandler<Tx, Payload, unknown>>> | undefined
  /**
   * Backoff between failed attempts, with random jitter, as `{ minMs, maxMs }`. Each may be up to 30 days. Default 1 s to 5 min.
   */
  readonly backoff?: Partial<Backoff> | undefined
  /**
   * Encrypts the payload, the outcome and everything that steps store with AES-256-GCM. Set `secrets` of `createOnce` too,
   * or short payloads can be guessed from their hashes. Default: `encryption` of `createOnce`.
   */
  readonly encryption?: EncryptionKeys | undefined
  /**
   * Paths of fields of the payload that may change between two starts of one job, such as `sentAt`. They are not compared.
   * Default none.
   */
  readonly ignoreMembers?: readonly string[] | undefined
  /** Jobs of this kind that run at the same time in one worker. Default: as many as the worker allows; 1 to 1_000. */
  readonly concurrency?: number | undefined
  /**
   * Limits for the workers of all processes together, as `{ perSecond, concurrency }`. A provider's `Retry-After` then holds back
   * the whole kind. `kind.run` is neither limited nor counted. Default none.
   */
  readonly limit?: KindLimit | undefined
  /** Workers take the due jobs of this kind as if they had waited so much longer, milliseconds. Default 0; 0 to 30 days. */
  readonly headStartMs?: number | undefined
  /**
   * If `latest` or a schedule replaces a job that has begun: `end` rejects it at once with `REPLACED` and skips its work of
   * `op.onRejected`; `cancel` always cancels it, also after a call. Default: it compensates if it has such work.
   */
  readonly whenReplaced?: 'end' | 'cancel' | undefined
  /**
   * If the handler does not catch a provider's refusal, other than a declined payment: `reject` (default) ends the job as
   * rejected. `park` keeps its steps, and `redrive` sends the refused call again.
   */
  readonly whenRefused?: 'reject' | 'park' | undefined
}

/** `schema` is no member of `KindOptions`, because it changes the types of the other options. */
export interface AllKindOptions extends KindOptions<unknown, unknown, unknown> {
  /**
   * A Standard Schema for the payload. `start` takes its input and throws `InvalidPayload` for a bad one. The handler gets its
   * output. Default none.
   */
  readonly schema?: StandardSchema | undefined
}

/** `KindOptions` whose handlers get an op of the type `Given`. */
export interface LiveKindOptions<Tx, Payload, Result, Given = LiveOp<Tx>, Earlier = Payload>
  extends Omit<KindOptions<Tx, Payload, Result>, 'handler' | 'earlier'> {
  readonly handler: (op: Given, payload: Payload) => Result
  readonly earlier?: Readonly<Record<number, (op: Given, payload: Earlier) => unknown>> | undefined
}

/** 30 days. */
const BACKOFF_MS_MAX = 2_592_000_000

export const KIND_OPTIONS: OptionTable<
  AllKindOptions,
  'concurrency' | 'earlier' | 'encryption' | 'horizonMs' | 'ignoreMembers' | 'limit' | 'schema' | 'whenReplaced'
> = /* @__PURE__ */ new OptionTable(() => ({
  handler: AS_GIVEN,
  earlier: AS_GIVEN,
  schema: { default: undefined, check: schemaOption },
  backoff: backoff(BACKOFF_DEFAULT, { minMs: BACKOFF_MS_MAX, maxMs: BACKOFF_MS_MAX }),
  encryption: AS_GIVEN,
  ignoreMembers: IGNORE_MEMBERS,
  concurrency: integer(1, 1_000, undefined),
  limit: LIMIT,
  headStartMs: integer(0, 30 * 86_400_000, 0),
  whenReplaced: choice(['end', 'cancel'], undefined),
  whenRefused: choice(['reject', 'park'], 'reject'),
  ...LEASE_OPTIONS.rows(),
}))

/** One job. Scope and key name it; the handler gets the payload. */
export interface Job<Payload> {
  readonly scope: ScopeInput
  readonly key: string
  /** Plain JSON data. */
  readonly payload: Payload
  /** When the key was made, for `whenExpired`. Default: the time in a key that is a UUIDv7 or a ULID. */
  readonly madeAt?: Date | undefined
}

/** A job of `startMany`. */
export interface JobOfMany<Payload> extends Job<Payload> {
  /** Replaces the option `delayMs` for this job. */
  readonly delayMs?: number | undefined
}

export type { Started }

/** A kind of job. Some members are optional here, so that a test double or a wrapper does not need them. */
export interface Kind<Tx, Payload, Result> {
  readonly name: string
  readonly version: number
  /**
   * Stores the job for the workers. A stored job runs until it is finished or parked, even if processes crash.
   *
   * Inside a guarded transaction of the same store, the job commits or rolls back with that transaction. Anywhere else, and in
   * `outside()`, it is committed when this returns.
   *
   * @throws {OnceError} IDEMPOTENCY_KEY_REUSED for another payload or kind, unless `whenExists` allows it;
   *   OPERATION_IN_PROGRESS if an uncommitted transaction uses the key; STORE_UNAVAILABLE.
   */
  start(job: Job<Payload>, options?: StartOptions): Promise<Started>
  /**
   * The same inside a transaction that you pass: the job exists if and only if the transaction commits.
   *
   * @throws {OnceError} NOT_A_TRANSACTION; OPERATION_IN_PROGRESS if another uncommitted transaction uses the key; and
   *   the errors of `start`.
   */
  startIn(tx: Tx | LibraryTransaction, job: Job<Payload>, options?: StartOptions): Promise<Started>
  /**
   * Starts each job of a list or a stream, in bounded memory and with many jobs in one statement. They commit in portions, so
   * repeat the call after a failure. Inside a guarded transaction they join it one by one, as with `start`.
   *
   * @throws The errors of `start`, of `jobs` and of the signal. If one job is the cause, the error has its `index`, from 0.
   *   Every job before that one has been started, and some later ones may have been.
   */
  startMany?(
    jobs: Iterable<JobOfMany<Payload>> | AsyncIterable<JobOfMany<Payload>>,
    options?: StartManyOptions,
  ): Promise<StartedMany>
  /**
   * Ends the job as rejected with `{ code: 'CANCELLED' }`: at once if it has stored no step, and otherwise after a worker has
   * run its work of `op.onRejected`. Inside a guarded transaction it commits or rolls back with that transaction, like `start`.
   *
   * @throws {OnceError} STORE_UNAVAILABLE; COMMIT_UNRESOLVED, after which it may be repeated.
   */
  cancel?(job: Pick<Job<Payload>, 'scope' | 'key'>): Promise<Exclude<CancelAnswer, 'needsRetry'>>
  /**
   * Runs the job in this process and returns its outcome. If another process already works on it, see `whenInProgress`.
   * If this process crashes, a worker continues the job.
   */
  run(
    job: Job<Payload>,
    options?: Pick<RunOptions, 'whenInProgress' | 'waitMs' | 'signal'>,
  ): Promise<Outcome<Exclude<Awaited<Result>, Rejected<unknown>>, RefusedEffect | RejectionOf<Result>>>
}

/** A kind of job, as `once.define` returns it. Later releases add members. */
export interface LiveKind<Tx, Payload, Result> extends FullKind<Tx, Payload, Result>, Signals<Tx> {}

/** The members that `LiveKind` had in 0.3.0. */
export interface FullKind<Tx, Payload, Result> extends Required<Kind<Tx, Payload, Result>> {}

/** A kind as workers see it. */
export interface DefinedKind<Tx> {
  readonly name: string
  readonly settings: LeaseSettings
  readonly concurrency?: number | undefined
  /** By version. */
  readonly handlers: ReadonlyMap<number, KindHandler<Tx, unknown, unknown>>
  /** While this returns true, workers claim no job of the kind. */
  readonly isResting?: () => boolean
  /** A worker takes this kind too, unless it has another one of that name. */
  readonly former?: DefinedKind<Tx>
}

/** A member of the options of a kind whose keys the application does not choose, so that `weakKeys` does not apply. */
export const OUR_KEYS: unique symbol = Symbol.for(`${RELEASE} our keys`)

/** A member of a job that a listener or `accept` starts: `digests` of `Wanted`. */
export const DIGESTS: unique symbol = Symbol.for(`${RELEASE} digests`)

/** The kind of a webhook's parked events ends with the route's scope, which may hold a tenant. */
export function withoutScope(kind: string): string {
  return kind.startsWith('webhook.') ? kind.split('.', 2).join('.') : kind
}

export const KIND_NAME: RegExp = /^[a-z][\w.-]{0,99}$/i

const starts = /* @__PURE__ */ new FirstUse(() => import('./start.ts'))
const manyStarts = /* @__PURE__ */ new FirstUse(() => import('./start-many.ts'))
const payloadChecks = /* @__PURE__ */ new FirstUse(() => import('./checked-payload.ts'))
const isChange = (started: Started): boolean => started !== 'exists'

/** By the results of `once.define`. */
export const kinds: WeakMap<object, DefinedKind<unknown>> = /* @__PURE__ */ processWide('kinds', () => new WeakMap())

/** The kind inside a result of `once.define`. @throws {TypeError} for anything else. */
export function definedKind<Tx>(given: object, takes = 'once.worker takes kinds'): DefinedKind<Tx> {
  const kind = typeof given === 'object' && given !== null ? kinds.get(given) : undefined
  if (kind === undefined) throw new TypeError(`${takes} from once.define()`)
  return kind
}

export function defineKind<Tx, Payload, Result>(
  engine: Engine<Tx>,
  wake: Pick<Wakes, 'ring' | 'ringSoon'>,
  name: string,
  options: LiveKindOptions<Tx, Payload, unknown>,
): LiveKind<Tx, Payload, Result> {
  if (typeof name !== 'string' || !KIND_NAME.test(name)) {
    throw new TypeError(`once.define: the name of a kind takes 1 to 100 letters, digits and . _ -, got ${shown(name)}`)
  }
  const checked = KIND_OPTIONS.read<typeof options>('once.define', options)
  if (typeof options.handler !== 'function') throw new TypeError('once.define needs handler, a function')
  if (checked.whenRefused === 'park' && engine.store.jobs.refused === undefined)
    throw new TypeError("this store does not support whenRefused: 'park'")
  if ((checked.limit !== undefined || checked.headStartMs > 0) && engine.store.jobs.controls === undefined)
    throw new TypeError('this store supports neither limit nor headStartMs')
  const ring = ringWithin(engine.ring, options.encryption)
  if (ring !== undefined) rememberRing(engine, ring)
  const encryption = ring && { ring, outcome: true }
  const isOurKey = OUR_KEYS in options
  const eventName = isOurKey ? withoutScope(name) : name
  const settings: LeaseSettings = {
    ...checked,
    encryption,
    kind: name,
    eventName,
    countsWaits: options.failuresMax !== undefined,
  }
  const handlers = handlersOf(options, settings.version)
  engine.horizons.state(`Job "${name}"`, settings, ALL_SENDERS)
  const wantedOf = (job: Job<Payload>): Wanted | Promise<Wanted> => {
    // A delay passed here by mistake would otherwise be ignored.
    refuseUnknownOptions(`a job of ${name}`, job, ['scope', 'key', 'payload', 'madeAt'])
    const { scope, key, payload, madeAt } = job
    const making = firstAttempt(engine, { scope, key, payload, madeAt, ignoreMembers: checked.ignoreMembers }, name)
    const text = encodeJob(key, payload, engine.jobPayloadBytesMax)
    const digests = (job as { [DIGESTS]?: Uint8Array })[DIGESTS]
    const rest = { key, kind: name, payload: text, digests, retentionMs: settings.retentionMs }
    return making instanceof Promise ? making.then((attempt) => ({ attempt, ...rest })) : { attempt: making, ...rest }
  }
  const { schema } = settings
  const toStore = async (making: Wanted | Promise<Wanted>): Promise<Wanted> => {
    let wanted = making instanceof Promise ? await making : making
    if (schema !== undefined)
      wanted = await (await payloadChecks.get()).checkedStart(schema, wanted, engine.jobPayloadBytesMax)
    if (encryption === undefined) return wanted
    const { encryptedPayload } = await owner.get()
    return { ...wanted, payload: encryptedPayload(wanted.payload, name, wanted.attempt.scope, encryption) }
  }
  const prepared = async (job: Job<Payload>, startOptions: StartOptions): Promise<Start<Tx>> => {
    const wanted = await toStore(wantedOf(job))
    refuseOwnJob(wanted.attempt.id, name)
    return { engine, name, wanted, settings, how: startSettings(startOptions), isOurKey }
  }
  const subject = `The job "${name}"`
  const startAlone = async (job: Job<Payload>, startOptions: StartOptions, ended?: WorkInTransaction) => {
    const start = await prepared(job, startOptions)
    const started = await (starts.value ?? (await starts.get())).startAlone(start)
    if (isChange(started)) {
      wake.ring(name, start.how.delayMs)
      if (ended !== undefined) reportLateCall(ended, subject)
    }
    return started
  }
  const kind: LiveKind<Tx, Payload, Result> = {
    name,
    version: settings.version,
    start(job, startOptions = {}) {
      const work = workInTransaction()
      if (work === undefined || work.origin?.store !== engine.flow.origin?.store) return startAlone(job, startOptions)
      if (!work.open) return startAlone(job, startOptions, work)
      const call = async (turn: Promise<unknown>) => {
        const start = await prepared(job, startOptions)
        await turn
        return await (starts.value ?? (await starts.get())).startJoined(start, work)
      }
      const afterCommit = () => wake.ring(name, startOptions.delayMs)
      return joinedOf(work).run(call, { subject, isMade: isChange, afterCommit })
    },
    async startIn(given, job, startOptions = {}) {
      const tx = handleOf(engine, given)
      // The caller may change its objects once this call has returned. `write` gets an error, unless the mark fails first.
      const preparing = prepared(job, startOptions)
      preparing.catch(() => {})
      const call = (turn?: Promise<unknown>) => {
        const write = async (mark?: unknown) => {
          if (turn !== undefined) await turn
          return (starts.value ?? (await starts.get())).startIn(await preparing, tx, mark)
        }
        // Nothing is awaited before `markedIn`, or the caller's next statement would come first.
        return engine.store.operations.markedIn?.(tx, write) ?? write()
      }
      const work = workInTransaction()
      // A schema may take longer than the rest of a work that does not await this call.
      const started = await (schema !== undefined && work?.open === true ? joinedOf(work).run(call) : call())
      if (!isChange(started)) return started
      const { delayMs } = (await preparing).how
      if (work?.open === true) joinedOf(work).afterCommit.push(() => wake.ring(name, delayMs))
      else if (delayMs === 0) wake.ringSoon(name)
      return started
    },
    startMany(jobs, manyOptions = {}) {
      const around = workInTransaction()
      const work = around?.origin?.store === engine.flow.origin?.store ? around : undefined
      const open = work?.open === true ? work : undefined
      const stored = (delayMs?: number) => {
        wake.ring(name, delayMs)
        if (work !== undefined) reportLateCall(work, subject)
      }
      const starter = { name, prepared, stored, start: kind.start.bind(kind) }
      const starting = manyStarts.get().then(({ startMany }) => startMany(starter, jobs, manyOptions, open))
      return open === undefined ? starting : joinedOf(open).hold(starting)
    },
    ...signalsOf(engine, wake, name, ring),
    cancel: (job) => cancelJob(engine, wake, name, settings.retentionMs, job),
    run(job, runOptions = {}) {
      const run = { ...settings, ...WAIT_OPTIONS.read(`${name}.run`, runOptions), versions: [...handlers.keys()] }
      const handler = (op: LiveOp<Tx>, payload: unknown) =>
        op.version === settings.version
          ? options.handler(op, payload as Payload)
          : handlers.get(op.version)?.(op, payload as Payload)
      const handle = (op: LiveOp<Tx>) =>
        schema === undefined
          ? handler(op, withIdsAsText(job.payload))
          : payloadChecks.get().then(({ callWithStored }) => callWithStored(engine, handler, op, settings))
      const flow = (call?: Call) =>
        toStore(wantedOf(job)).then((wanted) =>
          runWanted<Tx, never, never>(engine, wanted, handle, run, isOurKey, call),
        )
      const { events } = engine.reporter
      return events.isHeard && !isOurKey ? called(events, 'run', name, undefined, flow) : flow()
    },
  }
  kinds.set(kind, { name, settings, handlers, concurrency: checked.concurrency } as DefinedKind<unknown>)
  return kind
}

function handlersOf<Tx, Payload, Result>(
  { handler, earlier }: LiveKindOptions<Tx, Payload, Result>,
  version: number,
): ReadonlyMap<number, GivenHandler<Tx, Payload, unknown>> {
  const handlers = new Map<number, GivenHandler<Tx, Payload, unknown>>([[version, handler]])
  for (const [name, older] of Object.entries(earlier ?? {})) {
    const number = Number(name)
    if (!Number.isSafeInteger(number) || number < 1 || number >= version || typeof older !== 'function') {
      throw new TypeError(`once.define: earlier takes handlers by versions from 1 to ${version - 1}`)
    }
    handlers.set(number, older)
  }
  return handlers
}

function startSettings(options: StartOptions): StartSettings {
  const { delayMs, whenExists } = START_OPTIONS.read('start', options)
  const replaceInMs = { refuse: undefined, replace: delayMs, keepTime: null, latest: undefined }
  return { delayMs, replaceInMs: replaceInMs[whenExists], latest: whenExists === 'latest' }
}
