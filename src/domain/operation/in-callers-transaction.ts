/**
 * Claims, outcomes and messages in a transaction that the caller already has.
 *
 * The caller owns BEGIN and COMMIT, so the caller also owns an answer to COMMIT that never came:
 * `verifyCommit(claim)` decides it. Rejections are not offered here: they need a rollback in between.
 *
 * @module
 */

import type { Attempt, CommitVerdict } from '../../contracts/store/operation/operation-store.ts'
import type { LibraryTransaction } from '../../contracts/store/transaction/orm-transaction-types.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { choiceOption, integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import { type Duration, millisecondsOf } from '../../shared/time-values.ts'
import { type Outbox, OutboxBuffer } from '../outbox/buffer.ts'
import type { Message } from '../outbox/message.ts'
import { RETENTION_DEFAULT_MS, RETENTION_MAX_MS } from '../retention/bounds.ts'
import { refuseOwnClaim, workInTransaction } from '../transaction/current-work.ts'
import { Call } from './call-event.ts'
import type { Engine } from './engine.ts'
import { expiredOf } from './expired/detect-expiry.ts'
import { succeedExpired } from './expired/expired-key.ts'
import { firstAttempt } from './identify-and-fingerprint.ts'
import { newRecord, type Operation, type Outcome, ownOutcome } from './operation.ts'
import { outcomeOfCall } from './outcome-of-call.ts'
import type { StorableValue } from './storable-types.ts'
import { screenKey } from './weak-key.ts'

/** A claim that this transaction holds until it ends. Pass it to `succeed` and `verifyCommit`. */
export interface Claim {
  readonly attempt: Attempt
  readonly transactionId: string
}

/** The answer of `claim`. `busy`: roll back and try again later; `mismatch`: the key was used with another payload. */
export type ClaimResult =
  | { readonly kind: 'claimed'; readonly claim: Claim }
  | { readonly kind: 'replay'; readonly outcome: Outcome<unknown, unknown> }
  | { readonly kind: 'busy'; readonly retryAfterMs: number }
  | { readonly kind: 'mismatch'; readonly differences?: readonly string[] }

/** The functions of `once.in(tx)`. */
export interface InTransaction {
  /**
   * Claims the operation for this transaction. Does not wait for other processes.
   *
   * @throws {OnceError} NOT_A_TRANSACTION, IDEMPOTENCY_KEY_MISSING, IDEMPOTENCY_KEY_INVALID, SCHEMA_MISSING;
   *   NESTED_OPERATION if this runs inside the same operation; OUTCOME_UNKNOWN or OPERATION_PARKED if the key belongs
   *   to an operation of `run` in that state.
   */
  claim(operation: Operation): Promise<ClaimResult>
  /**
   * Stores the outcome in this transaction. Commit the transaction afterwards.
   *
   * @returns The outcome as later calls get it.
   * @throws {OnceError} NOT_A_TRANSACTION if another transaction made the claim; OPERATION_IN_PROGRESS if another
   *   process was faster (roll back and try again); OUTCOME_NOT_REPRESENTABLE, OUTCOME_TOO_LARGE.
   */
  succeed<T>(claim: Claim, value: StorableValue<T>, options?: SucceedOptions): Promise<Outcome<T>>
  /**
   * Adds messages to this transaction immediately. Relays find them at their next poll, or at once if you call
   * `once.wake()` after the commit.
   */
  readonly outbox: Outbox
  /** Finds out, on another connection, whether the transaction with this claim was committed. */
  verifyCommit(claim: Claim, options?: { readonly boundMs?: number | undefined }): Promise<CommitVerdict>
}

export interface SucceedOptions {
  /** How long the outcome is kept and the key stays in use, milliseconds. Default 30 days. */
  readonly retentionMs?: number | Duration | undefined
  /**
   * For a key that is older than `retentionMs`. `report` (default): warn. `refuse`: throw KEY_EXPIRED, so that you roll back.
   * `ignore`: store the outcome.
   */
  readonly whenExpired?: 'report' | 'refuse' | 'ignore' | undefined
}

const RETRY_AFTER_MS = 1_000
const VERIFY = { min: 1, max: 60_000, default: 10_000 }

/** The store's handle for a transaction of the caller. `assertTransaction` refuses an object that the store does not know. */
export function handleOf<Tx>({ store }: Pick<Engine<Tx>, 'store'>, given: Tx | LibraryTransaction): Tx {
  return store.operations.handleOf?.(given) ?? (given as Tx)
}

/** The API over `given`; every call first makes sure that a transaction is open on it. */
export function inTransaction<Tx>(engine: Engine<Tx>, given: Tx | LibraryTransaction): InTransaction {
  const tx = handleOf(engine, given)
  const { operations } = engine.store
  const inner: InTransaction & { claim(operation: Operation, call?: Call): Promise<ClaimResult> } = {
    async claim(operation: Operation, call?: Call) {
      const attempt = firstAttempt(engine, operation)
      call?.about(attempt, operation.key)
      refuseOwnClaim(attempt.id)
      await operations.assertTransaction(tx)
      await screenKey(engine, attempt, operation.key, { tx })
      let answer = await operations.claimIn(tx, attempt)
      // One refusal of the key's lock alone may be an accident of timing; a second one is not.
      if (answer.verdict === 'otherPayload') answer = await operations.claimIn(tx, attempt)
      if (answer.verdict === 'claimed' && answer.transactionId !== undefined) {
        return { kind: 'claimed', claim: { attempt, transactionId: answer.transactionId } }
      }
      const record = await operations.lookupIn(tx, attempt.id)
      if (record === undefined) {
        const kind = answer.verdict === 'otherPayload' ? 'mismatch' : 'busy'
        engine.repeats.add(attempt.id, 'run', kind)
        return kind === 'busy' ? { kind, retryAfterMs: RETRY_AFTER_MS } : { kind }
      }
      try {
        return { kind: 'replay', outcome: await outcomeOfCall(engine, attempt, { record, replayed: true }) }
      } catch (error) {
        if (isOnceError(error, 'IDEMPOTENCY_KEY_REUSED')) {
          return error.differences ? { kind: 'mismatch', differences: error.differences } : { kind: 'mismatch' }
        }
        if (error instanceof OnceError && error.code === 'OPERATION_IN_PROGRESS') {
          return { kind: 'busy', retryAfterMs: error.retryAfterMs ?? RETRY_AFTER_MS }
        }
        throw error
      }
    },
    async succeed<T>(claim: Claim, value: StorableValue<T>, options: SucceedOptions = {}) {
      refuseUnknownOptions('succeed', options, ['retentionMs', 'whenExpired'])
      const retentionMs = integerOption(
        'retentionMs',
        millisecondsOf('retentionMs', engine.horizons.grown(options).retentionMs),
        {
          min: 1,
          max: RETENTION_MAX_MS,
          default: RETENTION_DEFAULT_MS,
        },
      )
      const whenExpired = choiceOption('whenExpired', options.whenExpired, ['report', 'refuse', 'ignore'], 'report')
      checkClaim('succeed', claim)
      engine.horizons.stateCall('once.in', { retentionMs })
      const expired = expiredOf(engine, claim.attempt, { retentionMs, whenExpired })
      if (expired !== undefined) succeedExpired(expired)
      const { secrets, outcomeBytesMax } = engine
      const record = newRecord(claim.attempt, 'succeeded', value, { secrets, retentionMs, bytesMax: outcomeBytesMax })
      await operations.assertTransaction(tx)
      const answer = await operations.succeedIn(tx, record, claim.transactionId)
      if (answer === 'stored') return ownOutcome<T, never>(record)
      if (answer === 'lost') throw new OnceError('OPERATION_IN_PROGRESS', 'Another process stored its outcome first')
      throw new OnceError('NOT_A_TRANSACTION', 'Another transaction claimed this operation')
    },
    outbox: { add: ((messages: Message) => addNow(engine, tx, messages)) as Outbox['add'] },
    async verifyCommit(claim, options = {}) {
      checkClaim('verifyCommit', claim)
      refuseUnknownOptions('verifyCommit', options, ['boundMs'])
      return await operations.verifyCommit(claim.attempt, integerOption('boundMs', options.boundMs, VERIFY))
    },
  }
  const { events } = engine.reporter
  return {
    ...inner,
    claim(operation) {
      if (!events.isHeard) return inner.claim(operation)
      const call = new Call(events, 'transaction', 'in')
      return ending(call, inner.claim(operation, call), (answer) => {
        if (answer.kind === 'claimed') calls.set(answer.claim.attempt, call)
        else if (answer.kind === 'replay') call.end('replayed')
        else call.refused(answer.kind === 'busy' ? 'OPERATION_IN_PROGRESS' : 'IDEMPOTENCY_KEY_REUSED')
      })
    },
    succeed<T>(claim: Claim, value: StorableValue<T>, options?: SucceedOptions) {
      const call = calls.get(claim?.attempt)
      const storing = inner.succeed<T>(claim, value, options)
      return call === undefined ? storing : ending(call, storing, () => call.end('succeeded'))
    },
  }
}

/** The calls that `succeed` ends. The caller's own work runs between the two functions, so their span is never the active one. */
const calls = /* @__PURE__ */ new WeakMap<Attempt, Call>()

async function ending<T>(call: Call, answering: Promise<T>, end: (answer: T) => void): Promise<T> {
  try {
    const answer = await answering
    end(answer)
    return answer
  } catch (error) {
    call.failed(error)
    throw error
  }
}

/** Callers easily pass the whole answer of `claim` instead of its member. */
function checkClaim(where: string, claim: Claim): void {
  if (typeof claim?.attempt?.id !== 'string' || typeof claim.transactionId !== 'string') {
    throw new TypeError(`${where} takes the claim of an answer { kind: 'claimed', claim }`)
  }
}

/** One insert for the messages of one call; the caller's COMMIT makes it count. */
async function addNow<Tx>(engine: Engine<Tx>, tx: Tx, messages: Message): Promise<string> {
  const work = workInTransaction()
  const buffer = new OutboxBuffer(engine.outboxLimits, work?.id, undefined, work?.buffer?.ids)
  // Nothing is awaited before `withSavepointToken`, or the caller's next statement would come first.
  const ids = buffer.outbox.add(work?.withIds?.(messages) ?? messages)
  const rows = buffer.end()
  if (rows.length > 0) {
    const { operations } = engine.store
    const add = (savepointToken?: unknown) => operations.addIn(tx, rows, savepointToken)
    await (operations.withSavepointToken?.(tx, add) ?? operations.assertTransaction(tx).then(() => add()))
    engine.followUp.outbox.added()
    if (work?.open === true && work.id !== undefined) for (const row of rows) (work.rows ??= []).push(row)
  }
  return await ids
}
