/**
 * Attempt: one try of an operation on one connection, from the first statement to a decided COMMIT.
 *
 * Every end is a named result; only errors that belong to the caller are thrown. Whether to try again, wait or give
 * up is decided one level up (./transaction.ts).
 *
 * @module
 */

import type { Attempt, Isolation, NewRecord, OpenOperation } from '../../contracts/store/operation.ts'
import type { OutboxRow } from '../../contracts/store/outbox.ts'
import type { OperationVerdict as Verdict } from '../../contracts/store/transaction.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { type Outbox, OutboxBuffer } from '../outbox/buffer.ts'
import { OperationContext } from './context.ts'
import { type Ending, endingOf } from './ending.ts'
import type { Engine } from './engine.ts'
import { newRecord } from './operation.ts'
import { startWork } from './running.ts'

/** The argument of `work`. */
export interface WorkContext<Tx> {
  /** Your own database client, inside the transaction of this operation. Do not run COMMIT or ROLLBACK on it. */
  readonly tx: Tx
  /** Adds messages that are published if and only if this transaction commits. */
  readonly outbox: Outbox
  /** The time of the database. Needs a statement of its own. */
  readonly now: () => Promise<Date>
  /** Aborts when `work` runs longer than `timeoutMs`. */
  readonly signal: AbortSignal
}

export interface AttemptOptions {
  readonly gated: boolean
  /** true = ask the gate before running any of the user's code (one trip more). */
  readonly eager: boolean
  /** true = a failure of the work is told only when the store has let it run; what it threw may be an answer to a caller. */
  readonly decided: boolean
  readonly isolation: Isolation | undefined
  readonly timeoutMs: number
  readonly retentionMs: number
}

/**
 * - `stored`: committed by this attempt.
 * - `recorded`, `busy`, `otherPayload`: the store's decision against it; nothing of it is there.
 * - `again`: rolled back for certain (deadlock, serialization failure, lost connection); a fresh one may succeed.
 * - `undecided`: COMMIT may have taken place.
 * - `failed`: the work threw, rolled back; somebody else's record may be there all the same.
 */
export type AttemptResult =
  | { readonly kind: 'stored'; readonly record: NewRecord }
  | { readonly kind: Exclude<Verdict, 'claimed'> }
  | { readonly kind: 'again'; readonly cause: unknown }
  | { readonly kind: 'undecided'; readonly record: NewRecord }
  | { readonly kind: 'failed'; readonly error: unknown }

/** Runs `work` once under `attempt`. */
export async function runAttempt<Tx, W>(
  engine: Engine<Tx>,
  attempt: Attempt,
  work: (context: WorkContext<Tx>) => Promise<W> | W,
  options: AttemptOptions,
): Promise<AttemptResult> {
  const opened = await engine.store.operations.open(attempt, {
    gated: options.gated,
    isolation: options.isolation,
    idleTimeoutMs: serverLimitMs(options.timeoutMs),
  })
  const outbox = new OutboxBuffer(engine.outboxLimits)
  // Finishing has ended the transaction, whatever came of it.
  let finished = false
  try {
    if (options.eager) {
      const verdict = await opened.decide()
      if (verdict !== 'claimed') return { kind: verdict }
    }
    const value = await runWork(opened, outbox, work, options.timeoutMs, attempt.id)
    // A work that swallowed it must not make it final.
    if (opened.conflict !== undefined) return { kind: 'again', cause: opened.conflict }
    const ending = endingOf(value)
    if (ending.state === 'rejected') {
      const decided = await refusal(opened)
      return decided === undefined ? await storeRejection(engine, attempt, opened, ending, options) : { kind: decided }
    }
    // A refusal that the work has not met is met here; `whyFailed` names it.
    const record = recordOf(engine, attempt, ending, options)
    const rows = outbox.end()
    const result = resultOf(engine, record, rows, await opened.finish(record, rows))
    finished = true
    return result
  } catch (error) {
    return await whyFailed(engine, opened, error, options)
  } finally {
    outbox.end()
    if (!finished) await opened.rollback()
  }
}

/** The gate's own answer comes first: statements sent behind it only report that the transaction is aborted. */
async function whyFailed<Tx>(
  engine: Engine<Tx>,
  opened: OpenOperation<Tx>,
  thrown: unknown,
  { decided: mustBe }: AttemptOptions,
): Promise<AttemptResult> {
  let error = thrown
  try {
    // A work that was cut off has no transaction left to ask in.
    if (mustBe && opened.verdict() === undefined && !isOnceError(thrown, 'TOO_BUSY')) await opened.decide()
    const decided = await refusal(opened)
    if (decided !== undefined) return { kind: decided }
  } catch (gateError) {
    error = gateError
  }
  const failure = engine.store.operations.failureOf(error)
  if (failure === 'other') {
    if (opened.conflict !== undefined) return { kind: 'again', cause: opened.conflict }
    // A handler of a route answers a lost connection like any other error of its own; that answer is not the operation's.
    const lost = mustBe && !isOnceError(error) && (await opened.rollback()) === 'lost'
    return lost ? { kind: 'again', cause: undefined } : { kind: 'failed', error }
  }
  // It may be some other connection of the work (a cache, an API) that was lost: then the error is the work's own.
  if (failure === 'connectionLost' && (await opened.rollback()) === 'rolledBack') return { kind: 'failed', error }
  return { kind: 'again', cause: error }
}

/** What the store's answer to the last trip makes of the attempt. */
function resultOf<Tx>(
  engine: Engine<Tx>,
  record: NewRecord,
  rows: readonly OutboxRow[],
  finished: Awaited<ReturnType<OpenOperation<Tx>['finish']>>,
): AttemptResult {
  switch (finished) {
    case 'stored':
      if (rows.length > 0) engine.store.outbox.bell.ring()
      return { kind: 'stored', record }
    case 'lost':
      return { kind: 'recorded' }
    case 'retry':
      return { kind: 'again', cause: undefined }
    case 'unresolved':
      return { kind: 'undecided', record }
    case 'fenced':
      throw endedByWork()
    case 'recorded':
    case 'busy':
    case 'otherPayload':
      return { kind: finished }
  }
}

function endedByWork(): OnceError {
  return new OnceError('NOT_A_TRANSACTION', 'The work ended its transaction itself, with COMMIT or ROLLBACK')
}

/** The work is rolled back first; the rejection is stored by a transaction of its own, and told only then. */
async function storeRejection<Tx>(
  engine: Engine<Tx>,
  attempt: Attempt,
  opened: OpenOperation<Tx>,
  ending: Ending,
  options: AttemptOptions,
): Promise<AttemptResult> {
  const record = recordOf(engine, attempt, ending, options)
  if (!(await opened.untouched())) throw endedByWork()
  // The rejection may be the work's reaction to the lost connection, and must not become final.
  if ((await opened.rollback()) === 'lost') return { kind: 'again', cause: undefined }
  const second = await engine.store.operations.open(attempt, {
    gated: true,
    isolation: options.isolation,
    idleTimeoutMs: serverLimitMs(options.timeoutMs),
  })
  try {
    return resultOf(engine, record, [], await second.finish(record, []))
  } finally {
    await second.rollback()
  }
}

function recordOf<Tx>(engine: Engine<Tx>, attempt: Attempt, ending: Ending, options: AttemptOptions): NewRecord {
  const { secrets, outcomeBytesMax: bytesMax } = engine
  const { retentionMs } = options
  return newRecord(attempt, ending.state, ending.value, { secrets, retentionMs, bytesMax, response: ending.response })
}

/** The store's decision when it is against the attempt. */
async function refusal<Tx>(opened: OpenOperation<Tx>): Promise<Exclude<Verdict, 'claimed'> | undefined> {
  const verdict = await opened.verdict()
  return verdict === undefined || verdict === 'claimed' ? undefined : verdict
}

/** How much later than we the server ends a transaction whose work takes too long, milliseconds: for when we cannot. */
const SERVER_LATER_MS = 500

/** The server's own limit for a transaction whose work may take `timeoutMs`. */
export function serverLimitMs(timeoutMs: number): number {
  return timeoutMs + SERVER_LATER_MS
}

/**
 * Runs the user's code, at most `timeoutMs`; then its connection is cut, which rolls back. What fails later than that, on a
 * busy machine because the server was first, failed because of the time.
 */
export function runWork<Tx, W>(
  opened: Pick<OpenOperation<Tx>, 'tx' | 'now' | 'abort'>,
  outbox: OutboxBuffer,
  work: (context: WorkContext<Tx>) => Promise<W> | W,
  timeoutMs: number,
  id?: string,
): Promise<W> {
  const context = new OperationContext(opened, outbox.outbox)
  const untilMs = performance.now() + timeoutMs
  return new Promise((resolve, reject) => {
    const expire = (cause?: Error) => {
      const expired = new OnceError(
        'TOO_BUSY',
        `The work ran longer than ${timeoutMs} ms (timeoutMs) and was rolled back`,
        {
          cause,
        },
      )
      context.abort(expired)
      opened.abort(expired)
      reject(expired)
    }
    const timer = setTimeout(expire, timeoutMs)
    startWork(
      () => work(context),
      (value) => {
        clearTimeout(timer)
        resolve(value)
      },
      (error: Error) => {
        clearTimeout(timer)
        if (performance.now() >= untilMs) expire(error)
        else reject(error)
      },
      context,
      id,
    )
  })
}
