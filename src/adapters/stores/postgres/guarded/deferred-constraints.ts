/**
 * Runs deferred triggers and constraints where the application's transaction ends, and defers them again.
 *
 * PostgreSQL has no statement that gives constraints their default mode back, and ALL DEFERRED would also defer those that
 * are initially immediate. So ./deferred-constraints.sql names them. One that cannot be named runs at the work's COMMIT.
 *
 * @module
 */

import { mayWrite } from '../transaction/write-detection.ts'
import { type Statements, statements } from './deferred-constraints.sql.ts'
import type { Catalog } from './triggers-and-setters-lookup.ts'

const sql: Statements = /* @__PURE__ */ statements('')

const SETS_MODES = /\bset\s+constraints\b/i

export class DeferredConstraints {
  readonly #catalog: Catalog
  /** The work has defined one, which the catalog of the pool may not show yet. */
  #hasOwn = false
  #mayBeQueued = false
  #hasSetModes = false
  /** The catalog leaves out the ledger's triggers. */
  #usesLedger = false

  constructor(catalog: Catalog) {
    this.#catalog = catalog
  }

  /** If false, the end of the application's transaction has nothing to check. */
  get mayBeAny(): boolean {
    const { isKnown, hasDeferred } = this.#catalog
    return !isKnown || hasDeferred || this.#hasOwn || this.#hasSetModes || this.#usesLedger
  }

  /** Called for each statement of the application. */
  note(text: string): void {
    if (this.#catalog.note(text)) this.#hasOwn ||= /\bdeferred\b/i.test(text)
    this.#hasSetModes ||= SETS_MODES.test(text)
    this.#usesLedger ||= text.includes('ledger')
    this.#mayBeQueued ||= (this.#catalog.hasDeferred || this.#hasOwn) && mayWrite(text)
  }

  /** The statements that end the transaction, each with its semicolon. Empty if nothing is due. */
  take(): string {
    const run = this.#mayBeQueued ? `${sql.runDeferred().text}; ` : ''
    const modes = this.#hasSetModes ? `${sql.defaultModes().text}; ` : ''
    this.forget()
    return run + modes
  }

  /** A rollback drops the queued triggers and restores the modes by itself. */
  forget(): void {
    this.#mayBeQueued = false
    this.#hasSetModes = false
  }
}
