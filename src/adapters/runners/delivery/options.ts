/**
 * Options that every wrapper of a job runner takes, and their checks.
 *
 * @module
 */

import type { LeaseOptions } from '../../../domain/job/options.ts'
import { LEASE_OPTIONS } from '../../../domain/job/options.ts'
import type { ScopeInput } from '../../../domain/operation/identity.ts'
import type { TransactionOptions } from '../../../domain/operation/options.ts'
import { likelyKeyTimeMs } from '../../../domain/retention/key-age.ts'
import type { LateRepeatOptions } from '../../../domain/retention/late-repeat-options.ts'
import { checkedPaths } from '../../../fingerprint/members/ignore-members-option.ts'
import { choiceOption, functionOption, integerOption, refuseUnknownOptions } from '../../../shared/options.ts'
import type { DateLike } from '../../../shared/time-values.ts'
import type { Poison } from './permanent-errors.ts'

/** Names the work of a job. */
export interface IntentOptions<Job> {
  /** Tenant and kind of work, or a function that returns them. */
  readonly scope: ScopeInput | ((job: Job) => ScopeInput)
  /**
   * Returns the business id of the work, for example an order id. It must be the same if the job is delivered or
   * enqueued again, so do not use the job id of the runner. An empty key is refused.
   */
  readonly key: (job: Job) => string | undefined
  /** Every value that changes the effect, as plain JSON data. Default: the job's data. */
  readonly payload?: ((job: Job) => unknown) | undefined
  /** Paths of fields of the payload that may change between deliveries, such as `enqueuedAt`. Default none. */
  readonly ignoreMembers?: readonly string[] | undefined
  /**
   * Returns when the work was made, for `whenExpired`. Default: the time in a key that is a UUIDv7 or a ULID, or else the
   * time at which BullMQ or pg-boss got a job that it delivers again.
   *
   * @remarks
   * The time of a pg-boss job is known only with `includeMetadata`. pg-boss does not keep `startAfter`, so return the due time of a
   * long-delayed job here.
   *
   * After `whenExpired: 'keep'` has parked a key, the runner retries for as long as it has the job. pg-boss drops the job after its
   * own retention, and a Graphile Worker job with a `jobKey` uses up its attempts meanwhile. `refuse` calls `onPoison`.
   */
  readonly timeOf?: ((job: Job) => DateLike | undefined) | undefined
  /**
   * The job's result after `rejected()` or a declined payment. `complete` (default): the job is completed with the result `{
   * rejected }`. `fail`: the job fails permanently.
   *
   * @remarks
   * In pg-boss and Graphile Worker, `fail` uses up the job's retries.
   */
  readonly whenRejected?: 'complete' | 'fail' | undefined
}

/** Options for `mode: 'atomic'`: the handler runs in one transaction. */
export interface AtomicOptions
  extends Pick<TransactionOptions, 'isolation' | 'attemptsMax' | 'retentionMs'>,
    LateRepeatOptions {
  /** With `atomic` (default), the handler runs in one transaction and gets `tx`. */
  readonly mode?: 'atomic' | undefined
  /** Time limit of one attempt, milliseconds. Default 30_000; 100 to 3_600_000. */
  readonly timeoutMs?: number | undefined
  /** Warn if the transaction is not finished after this time, milliseconds. Default 3_000; 100 to 86_400_000. */
  readonly warnAfterMs?: number | undefined
}

/** Options for `mode: 'run'`: the handler works in steps. */
export interface LeasedOptions extends LeaseOptions {
  /** With `run`, the handler works in steps and gets `op`. */
  readonly mode: 'run'
}

/**
 * Called with a job that must not be tried again, before the runner gets the result. If it throws, the runner tries the
 * job again.
 *
 * @remarks
 * A job must not be tried again if it has no key, its key was used with other data, its steps have changed, or its
 * operation is parked. The same holds after it has lost its database connection ten times within a day, because the job
 * may be crashing the database.
 */
export type OnPoison<Job> = (job: Job, poison: Poison) => void | Promise<void>

const INTENT_OPTIONS = ['scope', 'key', 'payload', 'ignoreMembers', 'timeOf', 'whenRejected', 'onPoison'] as const
const ATOMIC_OPTIONS = [
  'mode',
  'timeoutMs',
  'warnAfterMs',
  'isolation',
  'attemptsMax',
  'retentionMs',
  'whenExpired',
  'horizonMs',
] as const
const LEASED_OPTIONS = ['mode', ...Object.keys(LEASE_OPTIONS.rows())] as (keyof LeasedOptions)[]

/** Options that were checked. */
export interface Guarded<Job> {
  readonly scope: (job: Job) => ScopeInput
  readonly key: (job: Job) => string | undefined
  readonly payload: (job: Job) => unknown
  readonly madeAt: (job: Job, key: string | undefined) => DateLike | undefined
  readonly ignoreMembers: readonly string[] | undefined
  readonly whenRejected: 'complete' | 'fail'
  readonly onPoison: OnPoison<Job> | undefined
  readonly mode: 'atomic' | 'run'
  /** Names a job in warnings. */
  readonly nameOf: (job: Job) => string
  /** Names a job in events. */
  readonly queueOf: ((job: Job) => string | undefined) | undefined
  readonly warnAfterMs: number
  readonly leaseMs: number
  /** undefined = not given. */
  readonly timeoutMs: number | undefined
  readonly atomic: Pick<TransactionOptions, 'isolation' | 'attemptsMax' | 'retentionMs' | 'whenExpired'>
  readonly leased: LeaseOptions
}

type Given<Job> = IntentOptions<Job> &
  (AtomicOptions | LeasedOptions) & { readonly onPoison?: OnPoison<Job> | undefined }

/**
 * @param own - Options of this wrapper alone.
 * @param leaseMaxMs - When the runner gives the job to another worker, which a longer lease would block.
 * @throws {TypeError} an option that is unknown, missing or out of its bounds.
 */
export function guarded<Job>(
  where: string,
  options: Given<Job>,
  facts: {
    readonly own: readonly string[]
    readonly dataOf: (job: Job) => unknown
    readonly nameOf: (job: Job) => string
    readonly queueOf?: (job: Job) => string | undefined
    /** When the runner first offered a job that it now delivers again. A first delivery repeats nothing, however late it is. */
    readonly repeatedSince?: (job: Job) => Date | undefined
    readonly leaseMaxMs: number
  },
): Guarded<Job> {
  const mode = choiceOption('mode', options?.mode, ['atomic', 'run'], 'atomic')
  const ofMode = mode === 'run' ? LEASED_OPTIONS : ATOMIC_OPTIONS
  refuseUnknownOptions(where, options, [...INTENT_OPTIONS, ...ofMode, ...facts.own])
  const { scope, key, payload, timeOf, onPoison } = options
  functionOption('timeOf', timeOf)
  if (typeof key !== 'function')
    throw new TypeError(`${where} needs key, a function that returns the business id of a job`)
  if (scope === undefined || scope === null) throw new TypeError(`${where} needs scope`)
  if (payload !== undefined && typeof payload !== 'function')
    throw new TypeError(`${where}: payload must be a function`)
  if (onPoison !== undefined && typeof onPoison !== 'function')
    throw new TypeError(`${where}: onPoison must be a function`)
  const leased = options.mode === 'run' ? pick(options, LEASED_OPTIONS) : {}
  const max = Math.min(3_600_000, facts.leaseMaxMs)
  return {
    scope: typeof scope === 'function' ? scope : () => scope,
    key,
    payload: payload ?? facts.dataOf,
    madeAt: (job, key) =>
      timeOf?.(job) ?? (likelyKeyTimeMs(String(key)) === undefined ? facts.repeatedSince?.(job) : undefined),
    ignoreMembers: checkedPaths(`${where}: ignoreMembers`, options.ignoreMembers ?? []),
    whenRejected: choiceOption('whenRejected', options.whenRejected, ['complete', 'fail'], 'complete'),
    onPoison,
    mode,
    nameOf: facts.nameOf,
    queueOf: facts.queueOf,
    warnAfterMs: LEASE_OPTIONS.read(where, { warnAfterMs: options.warnAfterMs }).warnAfterMs,
    leaseMs: integerOption('leaseMs', leased.leaseMs, { min: 1_000, max, default: Math.min(30_000, max) }),
    timeoutMs: options.timeoutMs,
    atomic: options.mode === 'run' ? {} : pick(options, ['isolation', 'attemptsMax', 'retentionMs', 'whenExpired']),
    leased,
  }
}

function pick<T extends object, K extends keyof T & string>(from: T, names: readonly K[]): Partial<Omit<T, 'mode'>> {
  const picked = names.filter((name) => name !== 'mode' && from[name] !== undefined)
  return Object.fromEntries(picked.map((name) => [name, from[name]])) as unknown as Partial<Omit<T, 'mode'>>
}
