/**
 * Current work: the user's function that runs in this async context, and the calls that are refused inside it.
 *
 * @module
 */

import { AsyncLocalStorage } from 'node:async_hooks'
import type { OutboxRow } from '../../contracts/store/outbox/outbox-store.ts'
import { OnceError } from '../../shared/errors.ts'
import { processWide } from '../../shared/process-wide.ts'
import type { Outbox, OutboxBuffer } from '../outbox/buffer.ts'
import type { Message } from '../outbox/message.ts'
import { outsideHandler } from './handler-context.ts'
import { Joined, type Origin } from './joined-calls.ts'
import { filtered, isRolledBack, lateWrite, type Undoable } from './late-writes.ts'
import type { Cause, CauseSource, Link } from './links.ts'

/** One run of a step's function, and the lease under which it runs. */
interface Tried {
  readonly owner: object
}

/** A function of the user. Its timers and promises keep this context after it has ended, so `open` marks the end. */
interface Running {
  open: boolean
  /** The operation whose transaction it works in; undefined for a message, and for a step that is not a transaction. */
  readonly id: string | undefined
  /** The attempt whose step it is; undefined for the work of a transaction. */
  readonly stepOf: object | undefined
  readonly tried?: Tried | undefined
  /** The function that started it, if that was still running. */
  readonly around: Running | undefined
  /** The transaction in which it works; undefined when it has none. */
  readonly tx?: unknown
  readonly outbox?: Outbox
  /** Has the messages of `outbox`. */
  readonly buffer?: OutboxBuffer | undefined
  readonly origin?: Origin | undefined
  /** Made by the first call that joins the transaction. */
  joined?: Joined | undefined
  /** Set by the first inner transaction (./late-branches.ts). */
  branches?: Undoable['branches']
  /** Set when the work has thrown or was rolled back. */
  isUndone?: boolean
  /** When it was rolled back, by `performance.now()`. */
  undoneAtMs?: number
  /** A route sets this when it has refused its request for good, so that no retry repeats the handler (./late-writes.ts). */
  isFinal?: boolean
  /** Names the route whose handler it is or runs in, for warnings. */
  route?: (() => string) | undefined
  /** The error of its first write through the unwrapped pool or client (./refused-write.ts). */
  refusedWrite?: Error | undefined
  /** Set when a route's handler has given its response. */
  hasAnswered?: boolean
  /** The error that has left the work. */
  thrown?: unknown
  /** Set by `startIn`. A webhook route then answers 202. */
  hasStartedJob?: boolean
  /** The jobs that it has started, and the messages of `once.in(tx)`, for its links. */
  jobs?: Link[] | undefined
  rows?: OutboxRow[] | undefined
  readonly source?: CauseSource | undefined
  /** The answer of `source`, from the first start on. */
  cause?: Cause | undefined
  /** Set by a consumer without marks, for the messages of `once.in(tx)`. */
  withIds?: (message: Message) => Message
  /** Called before a work that has returned counts as ended. A pool sets it, to wait for statements still on their way. */
  beforeEnd?: (() => Promise<void>) | undefined
  /** Set by a pool. Resolves when the code of the work has stopped sending statements. */
  untilIdle?: (() => Promise<void>) | undefined
  /** Set by a pool. Whether `beforeEnd` waits for a transaction or a cursor that the work has left open. */
  isLeftOpen?: (() => boolean) | undefined
  /** Set when the application rolls back a transaction or a savepoint of its own after a write, perhaps for a thrown redirect. */
  hasUndoneWrites?: boolean
  /** Called after the commit or the rollback, and then set to null. */
  afterEnd?: (() => void)[] | null | undefined
  /** Set by a route whose handler has succeeded. It gets the verb and the table, such as `insert into orders`. */
  reportLateWrite?: ((write: string | undefined) => void) | undefined
  /** Set by a route whose handler has refused the request, and has neither failed nor timed out. */
  allowsLateReads?: boolean
}

/**
 * The work of a transaction. A class, because under load V8 would allocate an object literal in the old generation,
 * where it keeps the whole transaction alive until the next full collection.
 */
class Work implements Running {
  open = true
  readonly id: string | undefined
  readonly stepOf: undefined
  readonly around: Running | undefined
  readonly tx: unknown
  readonly outbox: Outbox
  readonly buffer: OutboxBuffer | undefined
  readonly origin: Origin | undefined
  joined: Joined | undefined
  isUndone = false
  route: (() => string) | undefined
  refusedWrite: Error | undefined
  hasAnswered = false
  thrown: unknown
  jobs: Link[] | undefined
  readonly source: Source
  cause: Cause | undefined
  beforeEnd: (() => Promise<void>) | undefined
  untilIdle: (() => Promise<void>) | undefined
  isLeftOpen: (() => boolean) | undefined
  afterEnd: (() => void)[] | null | undefined
  reportLateWrite: ((write: string | undefined) => void) | undefined

  constructor(
    source: Source,
    around: Running | undefined,
    { tx, outbox }: Transaction,
    origin?: Origin,
    buffer?: OutboxBuffer,
  ) {
    this.id = source.id
    this.source = source
    this.around = around
    this.route = around?.route
    this.tx = tx
    this.outbox = outbox
    this.buffer = buffer
    this.origin = origin
  }
}

/** `id` is that of the operation, if the work is one. */
type Source = CauseSource & { readonly id?: string | undefined }

interface Transaction {
  readonly tx: unknown
  readonly outbox: Outbox
}

/** A work with a transaction. */
export type WorkInTransaction = Omit<Running, 'stepOf' | 'around'>

const running = /* @__PURE__ */ processWide('running', () => new AsyncLocalStorage<Running | undefined>())

/**
 * Refuses an operation started inside the work of another one: it would wait for a second connection while the first
 * is held, and commit on its own. (B107)
 *
 * @param call - The public function, for the error.
 */
export function refuseNesting(call = 'An operation'): void {
  if (isInWork())
    throw new OnceError('NESTED_OPERATION', `${call} was started inside the callback of another operation`)
}

/** Whether the caller runs in the work of a transaction that has not ended, also in `outside`. */
export function isInWork(): boolean {
  const work = running.getStore()
  return work?.open === true && work.stepOf === undefined
}

/**
 * Refuses a claim, inside the work of an operation, of that same operation: its outcome would be stored twice, and the
 * second time would undo the first and everything with it. (B107)
 */
export function refuseOwnClaim(id: string): void {
  const work = running.getStore()
  if (work?.open === true && work.id === id) {
    throw new OnceError('NESTED_OPERATION', 'The callback of an operation claims the same operation again')
  }
}

/** Refuses a job with the scope and key of the operation whose work starts it: the two would be one, and wait for each other. */
export function refuseOwnJob(id: string, kind: string): void {
  const work = running.getStore()
  if (work?.open !== true || work.id !== id) return
  throw new OnceError('NESTED_OPERATION', `The job "${kind}" has the scope and key of the operation that starts it`, {
    hint: `Give the job a key of its own, such as the operation's key followed by ":${kind}".`,
  })
}

/**
 * Refuses a step started inside another one of its attempt: when the outer one is stored its function is not called again,
 * and the inner one would never run.
 */
export function refuseNestedStep(attempt: object): void {
  refuseNesting('A step')
  for (let around = running.getStore(); around !== undefined; around = around.around) {
    if (around.open && around.stepOf === attempt) {
      throw new OnceError('NESTED_OPERATION', 'A step was started inside another step')
    }
  }
}

/** The function that runs here, for `isInside`. Undefined outside of all. */
export function currentWork(): object | undefined {
  return running.getStore()
}

/** Call it in the work or step that runs a route's handler, which it returns. */
export function noteRoute(route: () => string): WorkInTransaction | undefined {
  const work = running.getStore()
  if (work !== undefined) work.route = route
  return work
}

/** Whether the caller was started by this function (`currentWork`), directly or in a step. */
export function isInside(work: object): boolean {
  let around = running.getStore()
  while (around !== undefined && around !== work) around = around.around
  return around !== undefined
}

/** The nearest object of this class for which `runStep` has started the caller. */
export function stepAround<T>(Attempt: new () => T): T | undefined {
  let around = running.getStore()
  while (around !== undefined && !(around.stepOf instanceof Attempt)) around = around.around
  return around?.stepOf as T | undefined
}

/** The nearest try of this owner for which `runStep` has started the caller. It may be over. */
export function tryAround(owner: object): Tried | undefined {
  let around = running.getStore()
  while (around !== undefined && around.tried?.owner !== owner) around = around.around
  return around?.tried
}

/** The nearest work or step around the caller that can name itself as the cause of a job. */
function causingWork(): Running | undefined {
  let around = running.getStore()
  while (around !== undefined && !(around.open && around.source?.cause !== undefined)) around = around.around
  return around
}

export function causeSourceAround(): CauseSource | undefined {
  return causingWork()?.source
}

export function causeAround(): Cause | undefined {
  const work = causingWork()
  return work && (work.cause ??= work.source?.cause?.())
}

/** The work in whose transaction the caller runs, or ran before that work ended; undefined outside of all. */
export function workInTransaction(): WorkInTransaction | undefined {
  const work = running.getStore()
  return work?.tx === undefined ? undefined : work
}

/** `workInTransaction` if its transaction is one of this engine's store, which a call can join while the work is `open`. */
export function workInOwnStore({ flow }: { readonly flow: Pick<Running, 'origin'> }): WorkInTransaction | undefined {
  const work = workInTransaction()
  return work?.origin?.store === flow.origin?.store ? work : undefined
}

/** Resolves when the transaction around the caller has committed or rolled back, also in `outside`. Undefined without a transaction. */
export function transactionEnd(): Promise<void> | undefined {
  let work = running.getStore()
  while (work !== undefined && work.tx === undefined) work = work.around
  if (work === undefined || work.afterEnd === null) return undefined
  const waiting = (work.afterEnd ??= [])
  return new Promise((resolve) => waiting.push(resolve))
}

export function noteTransactionEnd(work: WorkInTransaction): void {
  const waiting = work.afterEnd
  work.afterEnd = null
  if (waiting) for (const resolve of waiting) resolve()
}

export function joinedOf(work: WorkInTransaction): Joined {
  work.joined ??= new Joined(work)
  return work.joined
}

/** A write after the end of its work commits by itself, so it may follow only a commit. Call it in the context of that work. */
export async function admitLateCall(work: WorkInTransaction | undefined, name: string): Promise<void> {
  if (work === undefined) return
  if (!work.open) await transactionEnd()
  if (isRolledBack(work)) throw lateWrite(work, name)
}

export function refuseAfterRollback(name: string): void {
  const work = workInTransaction()
  if (work !== undefined && isRolledBack(work)) throw lateWrite(work, name)
}

/** For the error of a `tx` whose transaction has ended. */
export function lateUse<E extends Error>(error: E): E {
  const work = workInTransaction()
  return work !== undefined && isRolledBack(work) ? filtered(error, work, 'tx') : error
}

/** Runs `call` as a part of the work around it that does not belong to its transaction. */
export function outsideTransaction<T>(call: () => T): T {
  const around = running.getStore()
  if (around?.tx === undefined) return call()
  const { id, stepOf } = around
  const own: Running = {
    get open() {
      return around.open
    },
    id,
    stepOf,
    around,
  }
  return running.run(own, call)
}

/** Runs `call` in the context of no work. A socket that it opens keeps that context for all later users. */
export function withoutWork<T>(call: () => T): T {
  return running.getStore() === undefined ? outsideHandler(call) : running.run(undefined, outsideHandler<T>, call)
}

/** Skips ended functions. Otherwise works that each start the next would form an endless chain. */
function openAround(): Running | undefined {
  let around = running.getStore()
  while (around?.open === false) around = around.around
  return around
}

/**
 * Runs a work so that operations started inside it are refused until it has ended. It takes callbacks to save a
 * promise (./run-transaction.ts).
 */
export function startWork<T>(
  work: () => Promise<T> | T,
  succeed: (value: T) => void,
  failed: (error: Error) => void,
  transaction: Transaction,
  source: Source = {},
  origin?: Origin,
  buffer?: OutboxBuffer,
): WorkInTransaction {
  const own = new Work(source, openAround(), transaction, origin, buffer)
  const fail = (error: unknown) => {
    own.open = false
    own.isUndone = true
    own.thrown = error
    failed(error as Error)
  }
  try {
    running.run(own, started<T>, work).then((value) => {
      // Code that the pool waits for may make another joined call.
      const end = (hasPoolEnded: boolean): void => {
        if (own.joined?.isBusy === true) void own.joined.idle().then(() => end(hasPoolEnded))
        else if (own.beforeEnd !== undefined && !hasPoolEnded) own.beforeEnd().then(() => end(true), fail)
        else {
          own.open = false
          succeed(value)
        }
      }
      end(false)
    }, fail)
  } catch (error) {
    fail(error)
  }
  return own
}

/** A query of Prisma, Knex or Drizzle that the work returns starts when it is resolved, so that happens in its context. */
function started<T>(work: () => Promise<T> | T): Promise<T> {
  return Promise.resolve(work())
}

/** Runs the function of a step that is not a transaction, so that no other step of its attempt starts in it. */
export async function runStep<T>(attempt: object, step: () => T, tried?: Tried): Promise<Awaited<T>> {
  const own: Running = { open: true, id: undefined, stepOf: attempt, source: attempt, around: openAround(), tried }
  try {
    return await running.run(own, step)
  } finally {
    own.open = false
  }
}
