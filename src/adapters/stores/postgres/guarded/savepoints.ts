/**
 * Savepoints: those that the application has set in its own transaction, and what a rollback to each restores.
 *
 * @module
 */

import type { SavepointAct } from '../transaction/transaction-control.ts'
import type { Locals, Session } from './client-settings.ts'

export class Savepoints {
  /** The innermost last. A second one of a name hides the first until it is released. */
  readonly #set: { readonly name: string; readonly keptWrites: number; readonly locals: Locals }[] = []

  get isEmpty(): boolean {
    return this.#set.length === 0
  }

  /** `SharedTransaction.keptWrites` when the savepoint was set; -1 if it is unknown. */
  keptWritesAt(name: string): number {
    return this.#set.findLast((savepoint) => savepoint.name === name)?.keptWrites ?? -1
  }

  /** Called after the server has accepted the statement. */
  follow({ kind, name }: SavepointAct, keptWrites: number, session: Session): void {
    if (kind === 'savepoint') {
      this.#set.push({ name, keptWrites, locals: session.locals })
      return
    }
    const at = this.#set.findLastIndex((savepoint) => savepoint.name === name)
    const found = this.#set[at]
    if (found === undefined) return
    if (kind === 'rollback') session.locals = found.locals
    this.#set.length = kind === 'rollback' ? at + 1 : at
  }

  clear(): void {
    this.#set.length = 0
  }
}
