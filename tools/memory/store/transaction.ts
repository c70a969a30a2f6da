/**
 * The guarded transaction in memory, for every kind. It has no connection to lose and meets no deadlock.
 *
 * @module
 */

import type { OutboxRow } from '../../../src/contracts/store/outbox/outbox-store.ts'
import type {
  AnyVerdict,
  CommitEnd,
  GuardedTransaction,
} from '../../../src/contracts/store/transaction/guarded-transaction.ts'
import type { NameLocks } from '../../../src/contracts/store/transaction/name-locks.ts'
import { lateUse } from '../../../src/domain/transaction/current-work.ts'
import { endByVerdict } from '../../../src/domain/transaction/early-end.ts'
import { usedLate } from '../../../src/shared/used-after-end.ts'
import { type MemoryDatabase, MemoryTransaction, type MemoryTx } from './database.ts'

/** The question and the record of one kind. */
export interface MemoryHooks<Verdict, Record> {
  /** Called at most once. May take locks. */
  ask(): Verdict
  /** Writes the record and returns `committed`, or writes nothing and returns the reason. */
  record(record: Record): CommitEnd
  /** Releases the locks when the transaction ends. */
  release?(): void
  readonly names?: NameLocks | undefined
}

/** The parts of the store that every transaction needs. */
export interface MemoryHost {
  readonly database: MemoryDatabase
  insert(rows: readonly OutboxRow[]): void
  /** Makes `tx` usable with `once.in(tx)`. */
  join(tx: MemoryTx, transaction: MemoryTransaction): void
}

const heldNames = new WeakMap<MemoryDatabase, Set<string>>()

export class MemoryGuardedTransaction<Verdict extends AnyVerdict, Record>
  implements GuardedTransaction<MemoryTx, Verdict, Record>
{
  readonly tx: MemoryTx
  readonly conflict: undefined = undefined
  readonly #host: MemoryHost
  readonly #hooks: MemoryHooks<Verdict, Record>
  readonly #writes: MemoryTransaction
  #verdict: Verdict | undefined

  constructor(host: MemoryHost, hooks: MemoryHooks<Verdict, Record>) {
    this.#host = host
    this.#hooks = hooks
    this.#writes = new MemoryTransaction(host.database)
    this.tx = {
      get: (name) => this.statement().get(name),
      put: (name, value) => this.statement().put(name, value),
    }
    host.join(this.tx, this.#writes)
    this.#writes.atEnd(() => hooks.release?.())
  }

  get isAsked(): boolean {
    return this.#verdict !== undefined
  }

  async ask(): Promise<Verdict> {
    return this.#ask()
  }

  async now(): Promise<Date> {
    this.statement()
    return new Date(this.#host.database.now())
  }

  async commit(record: Record, outbox: readonly OutboxRow[]): Promise<CommitEnd> {
    const end = endByVerdict(this.#ask()) ?? (this.#writes.ended ? 'endedByWork' : this.#hooks.record(record))
    if (end === 'committed') {
      this.#writes.commit()
      if (outbox.length > 0) this.#host.insert(outbox)
    } else {
      this.#writes.rollback()
    }
    return end
  }

  async untouched(): Promise<boolean> {
    return !this.#writes.ended
  }

  async rollback(): Promise<'rolledBack'> {
    this.#writes.rollback()
    return 'rolledBack'
  }

  abort(): void {
    this.#writes.rollback()
  }

  /** Starts a statement. The first one asks the question; each fails after a refusal and after the end. */
  statement(): MemoryTransaction {
    if (this.#writes.ended || endByVerdict(this.#ask()) !== undefined) throw lateUse(usedLate('tx was used'))
    return this.#writes
  }

  #ask(): Verdict {
    // A lock that is taken after the end would never be released.
    if (this.#verdict === undefined && this.#writes.ended) throw usedLate('tx was used')
    if (this.#verdict === undefined && this.#hooks.names !== undefined) this.#takeNames(this.#hooks.names)
    this.#verdict ??= this.#hooks.ask()
    return this.#verdict
  }

  #takeNames(names: NameLocks): void {
    const held = heldNames.get(this.#host.database) ?? new Set()
    heldNames.set(this.#host.database, held)
    names.areHeld = !names.digests.some((digest) => held.has(digest))
    for (const digest of names.areHeld ? names.digests : []) {
      held.add(digest)
      this.#writes.atEnd(() => held.delete(digest))
    }
  }
}
