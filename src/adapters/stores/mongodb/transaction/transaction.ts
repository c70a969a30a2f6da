/**
 * The guarded transaction on MongoDB, for every kind. A `MongoHooks` has the question and the record of one kind.
 *
 * The question is always answered before the first call of the work. A transaction reads writes that only the primary has, so
 * a refusal counts only after a commit has waited for a majority; that commit must contain nothing of the work.
 *
 * @module
 */

import type { OutboxRow } from '../../../../contracts/store/outbox/outbox-store.ts'
import type {
  AnyVerdict,
  CommitEnd,
  GuardedTransaction,
} from '../../../../contracts/store/transaction/guarded-transaction.ts'
import { withConflictFacts } from '../../../../domain/transaction/contention.ts'
import { endByVerdict } from '../../../../domain/transaction/early-end.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { usedLate } from '../../../../shared/used-after-end.ts'
import { bounded } from '../../../../shared/waiting.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { classify, failureOf, nameOf } from '../connection/classify.ts'
import { mayBeStale, placeOf, toOnceError, unavailable } from '../connection/errors.ts'
import { Session } from '../connection/start-commit-abort.ts'
import type { MongoSession, MongoTx } from '../driver-types.ts'
import type { Contender, Party } from './contention-interface.ts'
import { Handle, type Handled } from './handle.ts'
import { hasMissed } from './stale-snapshot.ts'

/** The question and the record of one kind. Its methods pass `{ session }` to each call, and throw the driver's errors. */
export interface MongoHooks<Verdict, Record> {
  /** For error messages: "while claiming the operation". */
  readonly doing: { readonly ask: string; readonly commit: string }
  /** Reads without the session. The snapshot then has every write that this has seen. */
  beforeSnapshot?(): Promise<void>
  /**
   * Sends at least one call in the session, because the first call of a transaction must not run beside another.
   *
   * The writes of a question that refuses are committed. A batch that runs commits too late for its duplicates, so this
   * method confirms each of those by a read without the session, and calls it `busy` if that does not show the mark.
   */
  ask(session: MongoSession): Promise<Verdict>
  /** The refusal if `ask` conflicts with another transaction. Without it, the transaction ends as a conflict. */
  readonly busy?: Verdict | undefined
  /** Whether the work can go on under any verdict that allows it, if the transaction is started again. */
  readonly mayAskAgain?: boolean | undefined
  /** Writes the record, or returns the reason why not; the transaction is then rolled back. */
  record(session: MongoSession, record: Record, outbox: readonly OutboxRow[]): Promise<'exists' | 'fenced' | undefined>
  /** Called after the rollback if `record` conflicted, to name a lost race. Default: `conflict`. */
  endOfConflict?(): Promise<'exists' | 'fenced' | undefined>
  /** Called once, after the session has ended. Must not reject. */
  ended?(isCommitted: boolean): Promise<void> | void
}

/** The parts of the store that every transaction needs. */
export interface TransactionHost {
  readonly database: MongoDatabase
  /** Inserts messages in the session's transaction, and throws the driver's errors. */
  addRows(session: MongoSession, rows: readonly OutboxRow[]): Promise<void>
  /** Waits until the work may open a transaction. @throws {OnceError} TOO_BUSY. */
  admit(party: Party): Promise<Contender>
}

export async function openTransaction<Verdict extends AnyVerdict, Record>(
  host: TransactionHost,
  hooks: MongoHooks<Verdict, Record>,
  party: Party,
): Promise<MongoTransaction<Verdict, Record>> {
  await host.database.checked()
  const contender = await host.admit(party)
  try {
    return new MongoTransaction(host, hooks, contender)
  } catch (error) {
    contender.ended('other')
    throw error
  }
}

class MongoTransaction<Verdict extends AnyVerdict, Record> implements GuardedTransaction<MongoTx, Verdict, Record> {
  readonly tx: MongoTx
  readonly endedByWorkHint: string =
    'MongoDB has no savepoints, so abortTransaction() after a write undoes the whole work. Respond with an error after it, or check before you write.'
  readonly #host: TransactionHost
  readonly #hooks: MongoHooks<Verdict, Record>
  readonly #own: Session
  readonly #handle: Handle
  readonly #contender: Contender
  #asking: Promise<Verdict> | undefined
  #verdict: Promise<Verdict> | undefined
  #ending: Promise<boolean> | undefined
  /** Whether the snapshot has all that was confirmed before the work began. A restart keeps the session's time. */
  #isCurrent: boolean | undefined
  #hasMissed = false

  constructor(host: TransactionHost, hooks: MongoHooks<Verdict, Record>, contender: Contender) {
    const { database } = host
    this.#host = host
    this.#hooks = hooks
    this.#contender = contender
    this.#own = new Session(database.db, database.answerTimeoutMs)
    const handled: Handled = {
      ask: () => this.ask(),
      restart: () => this.#restart().catch(() => false),
      answered: async (call, result) => {
        if (this.#isCurrent === false) this.#hasMissed ||= await hasMissed(database, call, result)
      },
    }
    this.#handle = new Handle(database.db, this.#own.session, handled, contender)
    this.tx = this.#handle.tx
  }

  get isAsked(): boolean {
    return this.#verdict !== undefined
  }

  get conflict(): unknown {
    const { failure } = this.#handle
    return failureOf(failure) === 'retry' ? withConflictFacts(failure, this.#contender) : undefined
  }

  /** The error of a killed call has no label, so the handle misses it if the work has used `tx.session` itself. */
  get hasMetLoss(): boolean {
    return failureOf(this.#handle.failure) === 'connectionLost' || this.mayBeKilled
  }

  get mayBeKilled(): boolean {
    return this.#own.mayBeKilled
  }

  get staleRead(): Error | undefined {
    if (this.#isCurrent !== false || this.#handle.uses === 0) return undefined
    return mayBeStale(this.#host.database.db.databaseName)
  }

  ask(): Promise<Verdict> {
    this.#verdict ??= this.#ask()
    return this.#verdict
  }

  async now(): Promise<Date> {
    await this.#handle.opened()
    return await this.#host.database.now()
  }

  /** Our own calls while the work runs, such as those of `ifNewer`. Fails after a refusal and after the end. */
  run<T>(doing: string, act: (session: MongoSession) => Promise<T>): Promise<T> {
    return this.#handle.own((session) => this.#host.database.answer(doing, () => act(session)))
  }

  async commit(record: Record, outbox: readonly OutboxRow[]): Promise<CommitEnd> {
    await this.ask()
    const idle = this.#handle.closeWhenIdle()
    if (idle !== undefined && (await bounded(idle, this.#host.database.answerTimeoutMs)).kind === 'timeout') {
      throw unavailable('A call that the callback had not awaited got no answer from MongoDB in time')
    }
    // A restart has asked again.
    const refusal = endByVerdict(await this.ask())
    if (refusal !== undefined) return refusal
    if (this.#ending !== undefined) throw usedLate('tx was used')
    return await this.#commitAndEnd(record, outbox)
  }

  /** The work cannot commit through its session, and after its own rollback there is nothing left to keep. */
  async untouched(): Promise<boolean> {
    return true
  }

  async rollback(): Promise<'rolledBack' | 'lost'> {
    const idle = this.#ending === undefined ? this.#handle.closeWhenIdle() : undefined
    if (idle !== undefined) await bounded(idle, this.#host.database.answerTimeoutMs)
    return (await this.#end(false)) && !this.hasMetLoss ? 'rolledBack' : 'lost'
  }

  abort(): void {
    this.#handle.isCutOff = true
    void this.#end(false)
  }

  async #ask(): Promise<Verdict> {
    // A key that is taken after the end would be held until the server's time limit.
    if (this.#ending !== undefined) throw usedLate('tx was used')
    const { database } = this.#host
    const { doing, busy } = this.#hooks
    let isAllowed = false
    try {
      const ask = async (session: MongoSession) => {
        await this.#hooks.beforeSnapshot?.()
        this.#isCurrent ??= await database.clusterTime.catchUp(session)
        return await this.#hooks.ask(session)
      }
      const verdict = await database.answer(doing.ask, () => (this.#asking = this.#own.whenListed(ask)))
      isAllowed = endByVerdict(verdict) === undefined
      if (isAllowed) this.#handle.open()
      else if ((await this.#own.commit()) === 'unresolved') {
        throw unavailable(`No majority of ${placeOf(database.db.databaseName)} answered while ${doing.ask}`)
      }
      return verdict
    } catch (error) {
      if (busy !== undefined && failureOf(error) === 'retry') return busy
      throw toOnceError(error, doing.ask, database.db.databaseName)
    } finally {
      if (!isAllowed) await this.#end(false)
    }
  }

  async #restart(): Promise<boolean> {
    if (this.#hooks.mayAskAgain !== true) return false
    const contender = this.#contender
    if (!(await this.#own.restart(() => contender.beforeRestart())) || contender.overload !== undefined) return false
    this.#verdict = this.#ask()
    return endByVerdict(await this.#verdict) === undefined
  }

  async #commitAndEnd(record: Record, outbox: readonly OutboxRow[]): Promise<CommitEnd> {
    let result: CommitEnd | undefined
    try {
      result = await this.#commit(record, outbox)
    } catch (error) {
      if (failureOf(error) !== 'retry') throw this.#whyNotCommitted(error)
      result = 'conflict'
    } finally {
      await this.#end(result === 'committed')
    }
    return result === 'conflict' ? ((await this.#hooks.endOfConflict?.()) ?? result) : result
  }

  async #commit(record: Record, outbox: readonly OutboxRow[]): Promise<CommitEnd> {
    if (this.conflict !== undefined) return 'conflict'
    // The server may not have seen the call whose connection was lost, and would commit the rest without it.
    if (failureOf(this.#handle.failure) === 'connectionLost') throw this.#handle.failure
    if (this.#handle.isRolledBack) return 'endedByWork'
    const { staleRead } = this
    if (staleRead !== undefined && (this.#hasMissed || (outbox.length === 0 && !this.#hasWritten()))) throw staleRead
    const { database } = this.#host
    const refusal = await database.answer(this.#hooks.doing.commit, async () => {
      await this.#contender.beforeCommit(this.#own.session)
      const reason = await this.#hooks.record(this.#own.session, record, outbox)
      if (reason === undefined && outbox.length > 0) await this.#host.addRows(this.#own.session, outbox)
      return reason
    })
    if (refusal !== undefined) return refusal
    this.#contender.committing()
    return await this.#own.commit()
  }

  /** A route refuses by its status. Other work can ignore an unknown order, so calls whose results we miss do not count for it. */
  #hasWritten(): boolean {
    const { writes } = this.#handle
    return this.#contender.party.route === undefined ? writes.hasChanged : writes.mayHaveChangedSince(0)
  }

  #whyNotCommitted(error: unknown): unknown {
    const { failure } = this.#handle
    const isAborted = classify(error instanceof OnceError ? error.cause : error) === 'aborted'
    if (!isAborted || failure === undefined || failureOf(failure) !== 'other') {
      return toOnceError(error, this.#hooks.doing.commit, this.#host.database.db.databaseName)
    }
    const message = `A call in the callback failed with ${nameOf(failure)} and the callback caught its error, so MongoDB rolled everything back`
    const hint = 'Let the error leave the callback, or avoid it: read first, or use an upsert.'
    return new OnceError('NOT_A_TRANSACTION', message, { cause: failure, hint })
  }

  #end(isCommitted: boolean): Promise<boolean> {
    this.#handle.close()
    this.#ending ??= this.#own.end(this.#asking).then(async (hasAnswered) => {
      const hasLost = this.conflict !== undefined && !this.#handle.isCutOff
      this.#contender.ended(isCommitted ? 'committed' : hasLost ? 'conflict' : 'other')
      this.#handle.end(isCommitted)
      await this.#hooks.ended?.(isCommitted)
      return hasAnswered
    })
    return this.#ending
  }
}
