/**
 * Progress in memory. It is stored with the application's data, so both commit together.
 *
 * @module
 */

import {
  type ProgressIdentity,
  type ProgressLines,
  type ProgressRecord,
  type ProgressStore,
  SCHEDULE_SCOPE_START,
} from '../../../src/contracts/store/stream-and-schedule-progress.ts'
import type { MemoryDatabase, MemoryTx } from './database.ts'

interface StoredProgress {
  readonly scope: string
  readonly name: string
  readonly number: number
  readonly position: string
  readonly atMs: number
}

export class MemoryProgress implements ProgressStore<MemoryTx> {
  readonly #database: MemoryDatabase
  readonly #assertTransaction: (tx: MemoryTx) => Promise<void>

  constructor(database: MemoryDatabase, assertTransaction: (tx: MemoryTx) => Promise<void>) {
    this.#database = database
    this.#assertTransaction = assertTransaction
  }

  async read(id: string): Promise<ProgressRecord> {
    const nowMs = this.#database.now()
    const line = this.#database.data.get(nameOf(id)) as StoredProgress | undefined
    if (line === undefined) return { number: 0, position: null, nowMs, ageMs: null }
    return { number: line.number, position: line.position, nowMs, ageMs: nowMs - line.atMs }
  }

  async advanceIn(
    tx: MemoryTx,
    { id, scope, name }: ProgressIdentity,
    from: number,
    position: string,
  ): Promise<'advanced' | 'fenced'> {
    await this.#assertTransaction(tx)
    const line = tx.get(nameOf(id)) as StoredProgress | undefined
    if ((line?.number ?? 0) !== from) return 'fenced'
    const next: StoredProgress = { scope, name, number: from + 1, position, atMs: this.#database.now() }
    tx.put(nameOf(id), next)
    return 'advanced'
  }

  async schedules(limit: number): Promise<ProgressLines> {
    const found = this.lines().filter(({ scope }) => scope.startsWith(SCHEDULE_SCOPE_START))
    const lines = found.slice(0, limit).map(({ id }) => {
      const { scope, name, number, position } = this.#database.data.get(nameOf(id)) as StoredProgress
      return { id, scope, name, number, position }
    })
    return { lines, nowMs: this.#database.now() }
  }

  /** The lines that are not erased. */
  lines(): { readonly id: string; readonly scope: string }[] {
    return [...this.#database.data].flatMap(([name, value]) => {
      const line = name.startsWith(nameOf('')) ? (value as StoredProgress) : undefined
      return line?.position ? { id: name.slice(nameOf('').length), scope: line.scope } : []
    })
  }

  clear(keptIds: readonly string[]): void {
    const { data } = this.#database
    for (const name of data.keys())
      if (name.startsWith(nameOf('')) && !keptIds.map(nameOf).includes(name)) data.delete(name)
  }

  erase(id: string): boolean {
    const line = this.#database.data.get(nameOf(id)) as StoredProgress | undefined
    if (!line?.position) return false
    this.#database.data.set(nameOf(id), { ...line, number: line.number + 1, position: '' })
    return true
  }
}

function nameOf(id: string): string {
  return `effectively-once.progress ${id}`
}
