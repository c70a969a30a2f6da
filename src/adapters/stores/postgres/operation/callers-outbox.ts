/**
 * Caller's outbox: adds messages to a transaction of the application, whose own statements may come between ours.
 *
 * A call first sets a savepoint token, a local setting that every rollback undoes, also one to a savepoint. Its insert writes nothing
 * without that token, so it neither commits by itself nor outlives the savepoint in which it was called. `startIn` uses the same
 * tokens. (B43)
 *
 * @module
 */

import type { OutboxRow } from '../../../../contracts/store/outbox/outbox-store.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { processWide } from '../../../../shared/process-wide.ts'
import type { PgClient } from '../connection/driver-types.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { owned } from '../connection/type-parsers.ts'
import { setSavepointToken, writeOutbox } from '../outbox/insert.ts'
import { inYourTransaction, requireClient, requireTransaction } from '../transaction/transaction-check.ts'

/** Concurrent calls share their statements, because the driver has deprecated sending one while another runs. */
export interface SavepointToken {
  readonly number: number
  readonly transactionId: Promise<string>
  calls: number
  batch?: { readonly rows: OutboxRow[]; readonly written: Promise<void> } | undefined
}

/** Several stores and handles may stand for one transaction, and none may drop a token that another one still needs. */
const tokens = /* @__PURE__ */ processWide('outbox marks', () => ({ last: 0, needed: new Set<number>() }))

export class CallersOutbox {
  readonly #settings: PostgresSettings
  readonly #unanswered = new WeakMap<PgClient, SavepointToken>()

  constructor(settings: PostgresSettings) {
    this.#settings = settings
  }

  /** Gives the token to the driver before it returns. */
  async withToken<T>(tx: PgClient, write: (token: SavepointToken) => Promise<T>): Promise<T> {
    requireClient(tx)
    const token = this.#unanswered.get(tx) ?? this.#newToken(tx)
    token.calls += 1
    try {
      await token.transactionId
      return await write(token)
    } finally {
      // A driver that throws at once gives no answer.
      if (this.#unanswered.get(tx) === token) this.#unanswered.delete(tx)
      token.calls -= 1
      if (token.calls === 0) tokens.needed.delete(token.number)
    }
  }

  add(tx: PgClient, rows: readonly OutboxRow[], token: SavepointToken | undefined): Promise<void> {
    if (token === undefined) return this.withToken(tx, (own) => this.add(tx, rows, own))
    // Two `once` objects may share the store, and differ in their use of Debezium.
    const first = token.batch?.rows[0]
    if (token.batch === undefined || first?.isCaptured !== rows[0]?.isCaptured || first?.slot !== rows[0]?.slot) {
      const all: OutboxRow[] = []
      token.batch = { rows: all, written: this.#write(tx, all, token) }
    }
    for (const row of rows) token.batch.rows.push(row)
    return token.batch.written
  }

  #newToken(tx: PgClient): SavepointToken {
    tokens.last += 1
    tokens.needed.add(tokens.last)
    const token = { number: tokens.last, calls: 0, transactionId: this.#set(tx, tokens.last) }
    this.#unanswered.set(tx, token)
    return token
  }

  async #set(tx: PgClient, token: number): Promise<string> {
    const [oldest = token] = tokens.needed
    const answer = tx.query(owned(setSavepointToken(this.#settings.schema, token, oldest)))
    // Directly on the driver's promise: the answer to the caller's next statement may arrive in the same packet.
    const { rows } = await Promise.resolve(answer)
      .finally(() => this.#unanswered.delete(tx))
      .catch(this.#explain)
    await requireTransaction(tx, this.#settings)
    return String(rows[0]?.['xid'])
  }

  async #write(tx: PgClient, rows: readonly OutboxRow[], token: SavepointToken): Promise<void> {
    // The other calls with this token add their rows meanwhile.
    const transactionId = await token.transactionId
    token.batch = undefined
    const written = await writeOutbox(tx, this.#settings.schema, rows, transactionId, token.number).catch(this.#explain)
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
