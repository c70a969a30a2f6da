/**
 * Caller's outbox: adds messages to a transaction of the application, whose own statements may come between ours.
 *
 * A call first sets a mark, a local setting that every rollback undoes, also one to a savepoint. Its insert writes nothing without
 * that mark, so it neither commits by itself nor outlives the savepoint in which it was called. `startIn` uses the same marks. (B43)
 *
 * @module
 */

import type { OutboxRow } from '../../../../contracts/store/outbox/outbox-store.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { processWide } from '../../../../shared/process-wide.ts'
import type { PgClient } from '../connection/driver-types.ts'
import type { PostgresSettings } from '../connection/settings.ts'
import { owned } from '../connection/type-parsers.ts'
import { outboxMark, writeOutbox } from '../outbox/insert.ts'
import { inYourTransaction, requireClient, requireTransaction } from '../transaction/transaction-check.ts'

/** Concurrent calls share their statements, because the driver has deprecated sending one while another runs. */
export interface Mark {
  readonly number: number
  readonly transactionId: Promise<string>
  calls: number
  batch?: { readonly rows: OutboxRow[]; readonly written: Promise<void> } | undefined
}

/** Several stores and handles may stand for one transaction, and none may drop a mark that another one still needs. */
const marks = /* @__PURE__ */ processWide('outbox marks', () => ({ last: 0, needed: new Set<number>() }))

export class CallersOutbox {
  readonly #settings: PostgresSettings
  readonly #unanswered = new WeakMap<PgClient, Mark>()

  constructor(settings: PostgresSettings) {
    this.#settings = settings
  }

  /** Gives the mark to the driver before it returns. */
  async marked<T>(tx: PgClient, write: (mark: Mark) => Promise<T>): Promise<T> {
    requireClient(tx)
    const mark = this.#unanswered.get(tx) ?? this.#newMark(tx)
    mark.calls += 1
    try {
      await mark.transactionId
      return await write(mark)
    } finally {
      // A driver that throws at once gives no answer.
      if (this.#unanswered.get(tx) === mark) this.#unanswered.delete(tx)
      mark.calls -= 1
      if (mark.calls === 0) marks.needed.delete(mark.number)
    }
  }

  add(tx: PgClient, rows: readonly OutboxRow[], mark: Mark | undefined): Promise<void> {
    if (mark === undefined) return this.marked(tx, (own) => this.add(tx, rows, own))
    // Two `once` objects may share the store, and differ in their use of Debezium.
    const first = mark.batch?.rows[0]
    if (mark.batch === undefined || first?.isCaptured !== rows[0]?.isCaptured || first?.slot !== rows[0]?.slot) {
      const all: OutboxRow[] = []
      mark.batch = { rows: all, written: this.#write(tx, all, mark) }
    }
    for (const row of rows) mark.batch.rows.push(row)
    return mark.batch.written
  }

  #newMark(tx: PgClient): Mark {
    marks.last += 1
    marks.needed.add(marks.last)
    const mark = { number: marks.last, calls: 0, transactionId: this.#set(tx, marks.last) }
    this.#unanswered.set(tx, mark)
    return mark
  }

  async #set(tx: PgClient, mark: number): Promise<string> {
    const [oldest = mark] = marks.needed
    const answer = tx.query(owned(outboxMark(this.#settings.schema, mark, oldest)))
    // Directly on the driver's promise: the answer to the caller's next statement may arrive in the same packet.
    const { rows } = await Promise.resolve(answer)
      .finally(() => this.#unanswered.delete(tx))
      .catch(this.#explain)
    await requireTransaction(tx, this.#settings)
    return String(rows[0]?.['xid'])
  }

  async #write(tx: PgClient, rows: readonly OutboxRow[], mark: Mark): Promise<void> {
    // The other calls with this mark add their rows meanwhile.
    const transactionId = await mark.transactionId
    mark.batch = undefined
    const written = await writeOutbox(tx, this.#settings.schema, rows, transactionId, mark.number).catch(this.#explain)
    if (written.rowCount === rows.length) return
    throw new OnceError(
      'NOT_A_TRANSACTION',
      'The transaction ended before the messages were added, or was rolled back to a savepoint',
    )
  }

  readonly #explain = (error: unknown): never => {
    throw inYourTransaction(error, 'adding messages or a job', this.#settings)
  }
}
