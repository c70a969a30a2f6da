/**
 * Start many: stores the jobs of a list or a stream, each as `start` would.
 *
 * In a transaction, a list goes to ./start-list.ts. A generator may use that connection, and its caller may go on with it after an
 * error, so it is never read ahead there.
 *
 * Outside, it needs no method of its own in the store: starts that are under way together share statements (../../../shared/batcher.ts). That
 * also bounds the locks, because a statement has at most 100 rows and commits by itself.
 *
 * @module
 */

import { inOwnWords, isOwnError } from '../../../shared/error-name.ts'
import { type ErrorCode, isOnceError, OnceError } from '../../../shared/errors.ts'
import { nextTurn } from '../../../shared/fake-timer-safe-waits.ts'
import { OptionTable, SIGNAL } from '../../../shared/option-table.ts'
import { describe } from '../../../shared/options.ts'
import { InvalidPayload } from '../../../shared/standard-schema.ts'
import { bounded } from '../../../shared/waiting.ts'
import { joinedOf, type WorkInTransaction } from '../../transaction/current-work.ts'
import { START_OPTIONS, type StartOptions } from './options.ts'
import { isClosedByOperator, type Started, startAlone } from './start.ts'
import { type ListStarter, type StartHalves, startList } from './start-list.ts'

type ManyJobs<Job> = Iterable<Job> | AsyncIterable<Job>

export interface StartManyOptions extends StartOptions {
  /** Stops reading jobs. The call waits for those that are under way, and then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

export const START_MANY_OPTIONS: OptionTable<StartManyOptions, 'delayMaxMs' | 'signal'> =
  /* @__PURE__ */ new OptionTable(() => ({
    ...START_OPTIONS.rows(),
    signal: SIGNAL,
  }))

/** For how many jobs `start` would have returned each word. */
export type StartedMany = Readonly<Record<Started, number>>

/** The kind whose jobs are started. */
export interface Starter<Tx, Job> extends StartHalves<Tx, Job> {
  readonly name: string
  /** Called for each job that has committed by itself. */
  readonly stored: (delayMs?: number) => void
}

/** Jobs under way: the rows of two statements, and of the two that follow them. */
export const JOBS_MAX = 400
/** A replacement has a statement of its own, so more of them would fill the pool. */
export const REPLACING_MAX = 4
/** Characters of the payloads under way. One more job may exceed it. */
export const CHARS_MAX = 2_000_000
/** A store in this process answers without the event loop, which must still renew leases and serve requests. */
const JOBS_OF_A_TURN = 1_000
/** After a failure, how long a source that is waiting for its next job may take to close. */
const CLOSE_MS = 1_000
/** Errors that one job causes. Those of the database stay as they are, because a transaction is retried by them. */
const OF_ONE_JOB: readonly ErrorCode[] = [
  'IDEMPOTENCY_KEY_MISSING',
  'IDEMPOTENCY_KEY_INVALID',
  'IDEMPOTENCY_KEY_REUSED',
  'KEY_EXPIRED',
  'NESTED_OPERATION',
  'OPERATION_IN_PROGRESS',
  'OUTCOME_NOT_REPRESENTABLE',
  'OUTCOME_TOO_LARGE',
  'SECRET_MISSING',
]

/** @param work - The open transaction that the jobs join. */
export async function startMany<Tx, Job>(
  kind: Starter<Tx, Job>,
  jobs: ManyJobs<Job>,
  options: StartManyOptions,
  work: WorkInTransaction | undefined,
): Promise<StartedMany> {
  const { signal, ...each } = START_MANY_OPTIONS.read(`${kind.name}.startMany`, options)
  if (typeof jobs !== 'object' || jobs === null || !(Symbol.iterator in jobs || Symbol.asyncIterator in jobs)) {
    throw new TypeError(`${kind.name}.startMany takes an iterable or async iterable of jobs, got ${describe(jobs)}`)
  }
  signal?.throwIfAborted()
  if (work === undefined || !isList(jobs)) return await new ManyStarts(kind, each, work).run(jobs, signal)
  const counts = { started: 0, exists: 0, replaced: 0 }
  const starter: ListStarter<Tx, Job> = {
    prepared: async (given) => await kind.prepared(...jobAndOptions(given, each)),
    join: kind.join,
    answered: (answer) => void (counts[answer] += 1),
    errorAt: (error, index) => withIndex(error, kind.name, index),
  }
  await startList(starter, untilAborted(jobs, signal), work)
  signal?.throwIfAborted()
  return counts
}

function isList<Job>(jobs: ManyJobs<Job>): jobs is Iterable<Job> {
  return (Array.isArray(jobs) || jobs instanceof Set) && [...jobs].every((job) => !('then' in Object(job)))
}

function* untilAborted<Job>(jobs: Iterable<Job>, signal: AbortSignal | undefined): Iterable<Job> {
  for (const job of jobs) {
    if (signal?.aborted === true) return
    yield job
  }
}

/** A job may have a delay and a head start of its own. */
function jobAndOptions<Job>(given: Job, options: StartOptions): [Job, StartOptions] {
  if (typeof given !== 'object' || given === null) throw new TypeError(`a job is an object, got ${describe(given)}`)
  const { delayMs = options.delayMs, headStartMs = options.headStartMs, ...job } = given as StartOptions
  return [job as Job, { ...options, delayMs, headStartMs }]
}

class ManyStarts<Tx, Job> {
  readonly #kind: Starter<Tx, Job>
  readonly #options: StartOptions
  readonly #work: WorkInTransaction | undefined
  readonly #number: number | undefined
  readonly #jobsMax: number
  readonly #counts = { started: 0, exists: 0, replaced: 0 }
  /** The last start of each id. None of them rejects. */
  readonly #underWay = new Map<string, Promise<void>>()
  #jobs = 0
  #chars = 0
  #onRoom: (() => void) | undefined
  /** Of the earliest job. The index is infinite if no job is the cause. */
  #failure: { readonly index: number; readonly error: unknown } | undefined
  #onFailure: (() => void) | undefined

  constructor(kind: Starter<Tx, Job>, options: StartOptions, work: WorkInTransaction | undefined) {
    this.#kind = kind
    this.#options = options
    this.#work = work
    this.#number = work && ++joinedOf(work).calls
    this.#jobsMax = options.whenExists === 'refuse' ? JOBS_MAX : REPLACING_MAX
  }

  async run(jobs: ManyJobs<Job>, signal: AbortSignal | undefined): Promise<StartedMany> {
    const abort = () => this.#fail(signal?.reason)
    signal?.addEventListener('abort', abort)
    await new Promise<void>((resolve) => {
      const reading = this.#read(jobs).catch((error: unknown) => this.#fail(error))
      void reading.then(resolve)
      const end = () => void bounded(reading, CLOSE_MS).then(() => resolve())
      if (this.#failure === undefined) this.#onFailure = end
      else end()
    })
    signal?.removeEventListener('abort', abort)
    while (this.#underWay.size > 0) await Promise.all(this.#underWay.values())
    if (this.#failure !== undefined) throw this.#failure.error
    return this.#counts
  }

  async #read(jobs: ManyJobs<Job>): Promise<void> {
    let index = 0
    for await (const job of jobs) {
      if (this.#failure !== undefined) return
      try {
        await this.#add(job, index)
      } catch (error) {
        this.#fail(error, index)
      }
      index += 1
      if (index % JOBS_OF_A_TURN === 0) await nextTurn()
      while (this.#jobs >= this.#jobsMax || this.#chars >= CHARS_MAX) {
        await new Promise<void>((resolve) => {
          this.#onRoom = resolve
        })
      }
      if (this.#failure !== undefined) return
    }
  }

  async #add(given: Job, index: number): Promise<void> {
    const [job, options] = jobAndOptions(given, this.#options)
    if (this.#work !== undefined) {
      if (!this.#work.open) throw new OnceError('NOT_A_TRANSACTION', 'The transaction ended before startMany did')
      return await this.#follow(
        '',
        0,
        index,
        this.#kind.join(this.#kind.prepared(job, options), this.#work, this.#number),
      )
    }
    const start = await this.#kind.prepared(job, options)
    const { attempt, payload } = start.wanted
    // Two jobs with one key take effect in the order of the list.
    const earlier = this.#underWay.get(attempt.id)
    const afterEarlier = () => {
      if (this.#failure !== undefined && this.#failure.index < index) throw this.#failure.error
      return startAlone(start)
    }
    void this.#follow(
      attempt.id,
      payload?.length ?? 0,
      index,
      earlier?.then(afterEarlier) ?? startAlone(start),
      start.how.delayMs,
    )
  }

  #follow(id: string, chars: number, index: number, starting: Promise<Started>, delayMs?: number): Promise<void> {
    const leave = () => {
      if (this.#underWay.get(id) === followed) this.#underWay.delete(id)
      this.#jobs -= 1
      this.#chars -= chars
      this.#onRoom?.()
      this.#onRoom = undefined
    }
    const followed: Promise<void> = starting.then(
      (answer) => {
        leave()
        this.#counts[answer] += 1
        if (answer !== 'exists' && this.#work === undefined) this.#kind.stored(delayMs)
      },
      (error: unknown) => {
        leave()
        // A repeated sweep would stop here for ever.
        if (isClosedByOperator(error)) this.#counts.exists += 1
        else this.#fail(error, index)
      },
    )
    this.#underWay.set(id, followed)
    this.#jobs += 1
    this.#chars += chars
    return followed
  }

  #fail(error: unknown, index = Number.POSITIVE_INFINITY): void {
    if (this.#failure !== undefined && this.#failure.index <= index) return
    this.#failure = { index, error: Number.isFinite(index) ? withIndex(error, this.#kind.name, index) : error }
    this.#onFailure?.()
    this.#onFailure = undefined
  }
}

/** A new error, because other callers of a shared statement may have the same one. */
function withIndex(cause: unknown, name: string, index: number): unknown {
  const where = `${name}.startMany has started every job before index ${index}, and that job failed:`
  if (cause instanceof InvalidPayload) return Object.assign(cause, { index, message: `${where} ${cause.message}` })
  if (cause instanceof TypeError) {
    // A getter or `toJSON` of the payload may have thrown it.
    const error = /* quotes data */ new TypeError(`${where} ${cause.message}`, { cause })
    return Object.assign(isOwnError(cause) ? inOwnWords(error) : error, { index })
  }
  if (!isOnceError(cause) || !OF_ONE_JOB.includes(cause.code)) return cause
  const { code, message, hint, differences, retryAfterMs } = cause
  const what = message.slice(0, message.lastIndexOf(` ${hint}`))
  return Object.assign(new OnceError(code, `${where} ${what}`, { hint, differences, retryAfterMs, cause }), { index })
}
