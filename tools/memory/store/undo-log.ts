/**
 * The acts that can still be undone, in memory.
 *
 * @module
 */

import type { StoredMessage } from '../../../src/contracts/store/admin/eraser.ts'
import { UNDO_MS, type UndoAnswer, type UndoableMessageAct } from '../../../src/contracts/store/admin/repair.ts'
import type { UndoableJobAct } from '../../../src/contracts/store/job/job-view.ts'
import type { PurgeBatch, Purged } from '../../../src/contracts/store/purge.ts'
import { randomUUID } from '../../../src/shared/crypto.ts'
import type { MemoryDatabase } from './database.ts'
import type { JobRow } from './records.ts'
import { batchOf } from './retention.ts'

/** Returns the obstacle, or the function that restores the state before the act. */
export type Undoing = () => Exclude<UndoAnswer, 'undone'> | (() => void)

/** The operation before an act. A later proof may amend it. */
export interface FormerJob {
  job: JobRow
  /** As in `FormerView`. */
  actor: string | null
  readonly token: string
  readonly wasHeld: boolean
  /** The name of the call that the act has resolved. */
  readonly call: string | undefined
}

interface JobAct {
  readonly ref: string
  readonly act: UndoableJobAct
  readonly subject: string
  readonly atMs: number
  /** Undefined once the operation is gone. */
  former: FormerJob | undefined
}

interface Entry {
  readonly copy?: StoredMessage
  readonly act: UndoableMessageAct
  readonly subject: string
  readonly atMs: number
  undoing: Undoing
}

export class UndoLog {
  readonly #database: MemoryDatabase
  readonly #entries: Set<Entry> = new Set()
  readonly #jobActs: Map<string, JobAct> = new Map()

  constructor(database: MemoryDatabase) {
    this.#database = database
  }

  clear(): void {
    this.#entries.clear()
    this.#jobActs.clear()
  }

  add(act: UndoableMessageAct, subject: string, undoing: Undoing): void {
    this.#entries.add({ act, subject, atMs: this.#database.now(), undoing })
  }

  addJobAct(act: UndoableJobAct, subject: string, former: FormerJob): void {
    const ref = randomUUID()
    this.#jobActs.set(ref, { ref, act, subject, atMs: this.#database.now(), former })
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
    for (const { ref, former } of this.#jobActs.values()) if (former?.job.id === id) this.remove(ref)
  }

  /** Keeps only the obstacle of each act whose message has moved on, or whose operation is gone. */
  forgetOver(exists: (id: string) => boolean): void {
    for (const entry of this.#entries) {
      const obstacle = entry.act.endsWith('.redrive') ? entry.undoing() : undefined
      if (typeof obstacle === 'string') entry.undoing = () => obstacle
    }
    for (const act of this.#jobActs.values()) if (!exists(act.former?.job.id ?? '')) act.former = undefined
  }

  /** Oldest first. */
  jobActs(subjects: readonly string[]): JobAct[] {
    return subjects.length === 0 ? [] : [...this.#jobActs.values()].filter(({ subject }) => subjects.includes(subject))
  }

  formerJob(ref: string): FormerJob {
    return this.#jobActs.get(ref)?.former as FormerJob
  }

  remove(ref: string): void {
    this.#jobActs.delete(ref)
  }

  undo(act: UndoableMessageAct, subject: string, isDry: boolean): UndoAnswer {
    const entry = this.#newest(act, subject)
    if (entry === undefined || entry.atMs <= this.#database.now() - UNDO_MS) return 'notFound'
    const restore = entry.undoing()
    if (typeof restore === 'string') return restore
    if (isDry) return 'undone'
    restore()
    this.#entries.delete(entry)
    return 'undone'
  }

  erase(act: UndoableMessageAct, subject: string): boolean {
    const entry = this.#newest(act, subject)
    return entry !== undefined && this.#entries.delete(entry)
  }

  /** @param gone - Called with the operation of each removed act. */
  purge(batch: PurgeBatch, gone: (id: string) => void): Purged {
    const rows = new Map([...this.#entries, ...this.#jobActs.values()].map((one) => [one, one]))
    const { taken, after } = batchOf(rows, ({ atMs }) => atMs, this.#database.now() - batch.graceMs, batch)
    for (const [one] of taken) {
      if ('ref' in one) this.remove(one.ref)
      else this.#entries.delete(one)
    }
    for (const [one] of taken) if ('ref' in one && one.former !== undefined) gone(one.former.job.id)
    return { removed: taken.length, after }
  }

  #newest(act: UndoableMessageAct, subject: string): Entry | undefined {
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
