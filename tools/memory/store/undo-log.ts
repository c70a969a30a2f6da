/**
 * The acts that can still be undone, in memory.
 *
 * @module
 */

import type { StoredMessage } from '../../../src/contracts/store/admin/eraser.ts'
import { UNDO_MS, type UndoAnswer, type UndoableAct } from '../../../src/contracts/store/admin/repair.ts'
import type { PurgeBatch, Purged } from '../../../src/contracts/store/purge.ts'
import type { MemoryDatabase } from './database.ts'
import type { JobRow } from './records.ts'
import { batchOf } from './retention.ts'

/** Returns the obstacle, or the function that restores the state before the act. */
export type Undoing = () => Exclude<UndoAnswer, 'undone'> | (() => void)

/** The operation before an act. A later proof may amend it. */
export interface FormerJob {
  job: JobRow
  /** Who resolved the call; undefined if no proof can take the place of this one. */
  actor: string | undefined
}

interface Entry {
  readonly former?: FormerJob | undefined
  readonly copy?: StoredMessage
  readonly act: UndoableAct
  readonly subject: string
  readonly atMs: number
  readonly undoing: Undoing
}

export class UndoLog {
  readonly #database: MemoryDatabase
  readonly #entries: Set<Entry> = new Set()

  constructor(database: MemoryDatabase) {
    this.#database = database
  }

  clear(): void {
    this.#entries.clear()
  }

  add(act: UndoableAct, subject: string, undoing: Undoing, former?: FormerJob): void {
    this.#entries.add({ act, subject, atMs: this.#database.now(), undoing, former })
  }

  addDiscard(copy: StoredMessage, undoing: Undoing): void {
    const act = copy.of === 'outbox' ? 'outbox.discard' : 'inbox.discard'
    this.#entries.add({ act, subject: copy.id, atMs: this.#database.now(), undoing, copy })
  }

  /** The discarded messages that can still be restored. */
  copies(): StoredMessage[] {
    return [...this.#entries].flatMap(({ copy }) => copy ?? [])
  }

  /** Removes the former states of an operation. */
  forget(id: string): void {
    for (const entry of this.#entries) if (entry.former?.job.id === id) this.#entries.delete(entry)
  }

  /** Keeps only the obstacle of each act whose message has moved on, or whose operation is gone. */
  forgetOver(exists: (id: string) => boolean): void {
    for (const entry of this.#entries) {
      const isOver = entry.former === undefined ? entry.act.endsWith('box.redrive') : !exists(entry.former.job.id)
      const obstacle = isOver ? entry.undoing() : undefined
      if (typeof obstacle === 'string') Object.assign(entry, { former: undefined, undoing: () => obstacle })
    }
  }

  formerJobs(subject: string): FormerJob[] {
    return [...this.#entries].flatMap((entry) => (entry.subject === subject && entry.former) || [])
  }

  undo(act: UndoableAct, subject: string, isDry: boolean): UndoAnswer {
    const entry = this.#newest(act, subject)
    if (entry === undefined || entry.atMs <= this.#database.now() - UNDO_MS) return 'notFound'
    const restore = entry.undoing()
    if (typeof restore === 'string') return restore
    if (isDry) return 'undone'
    restore()
    this.#entries.delete(entry)
    return 'undone'
  }

  erase(act: UndoableAct, subject: string): boolean {
    const entry = this.#newest(act, subject)
    return entry !== undefined && this.#entries.delete(entry)
  }

  /** @param gone - Called with the operation of each removed act. */
  purge(batch: PurgeBatch, gone: (id: string) => void): Purged {
    const rows = new Map(this.#entries.entries())
    const { taken, after } = batchOf(rows, ({ atMs }) => atMs, this.#database.now() - batch.graceMs, batch)
    for (const [entry] of taken) this.#entries.delete(entry)
    for (const [{ former }] of taken) if (former !== undefined) gone(former.job.id)
    return { removed: taken.length, after }
  }

  #newest(act: UndoableAct, subject: string): Entry | undefined {
    return [...this.#entries].findLast((entry) => entry.act === act && entry.subject === subject)
  }
}

const logs = new WeakMap<MemoryDatabase, UndoLog>()

/** The log is not a member of the database, whose type is public. */
export function undoLogOf(database: MemoryDatabase): UndoLog {
  const log = logs.get(database) ?? new UndoLog(database)
  logs.set(database, log)
  return log
}
