/**
 * Lost windows: finds the rows of lost work that a later operation has taken for its own, as a new order does that got a lost order's id.
 *
 * Such a row is older than the start of its operation, if only by seconds. The end of a window says nothing about that, because new
 * work may begin before it.
 *
 * @module
 */

import type { Inspector } from '../../contracts/store/admin/inspector.ts'
import type { Store } from '../../contracts/store/store.ts'
import { isOnceError } from '../../shared/errors.ts'
import { DAY_MS } from '../../shared/time-units.ts'
import { INSTANT_MAX_MS, type Period } from '../period.ts'
import type { Origin } from './matching.ts'
import { NO_AUDIT, NO_TIMES } from './sentences.ts'
import type { StatementRow } from './statement-row.ts'

/** Statements often have whole seconds, and the provider's clock is not ours. */
const SECOND_MS = 1_000
const ENTRIES = {
  fromMs: 0,
  toMs: INSTANT_MAX_MS,
  actor: undefined,
  subject: undefined,
  after: undefined,
  limit: 1_000,
}

export class LostWindows {
  readonly remarks: Set<string> = new Set()
  readonly #period: Period
  #windows: Period[] = []
  #inspector: Inspector | undefined

  constructor(period: Period) {
    this.#period = period
  }

  /** Reads the windows of `restored`, and of open and accepted losses. One without a start covers no row. */
  async read(store: Store<unknown>): Promise<void> {
    this.#inspector = await store.inspector?.()
    try {
      const acts = (await this.#inspector?.auditLog?.({ ...ENTRIES, act: 'database' })) ?? []
      const open = (await (await store.lostCommits?.())?.open()) ?? []
      this.#windows = [...acts.map(({ detail }) => Object(JSON.parse(detail ?? '{}'))), ...open]
        .map(({ from, to, fromMs = Date.parse(from), toMs = Date.parse(to) }) => ({ fromMs, toMs }))
        .filter(({ fromMs, toMs }) => fromMs < toMs)
    } catch (error) {
      if (!isOnceError(error, 'SCHEMA_MISSING')) throw error
      this.remarks.add(NO_AUDIT)
    }
  }

  mayCover({ atMs, isDay }: StatementRow): boolean {
    const { fromMs, toMs } =
      atMs === undefined ? this.#period : { fromMs: atMs, toMs: atMs + (isDay ? DAY_MS : SECOND_MS) }
    return this.#windows.some((window) => fromMs <= window.toMs && toMs > window.fromMs)
  }

  covers(row: StatementRow): boolean {
    if (!this.mayCover(row)) return false
    if (row.atMs !== undefined && row.isDay !== true) return true
    this.remarks.add(NO_TIMES)
    return false
  }

  /** @param operations - Those whose call has this row. */
  async originOf({ atMs = Infinity }: StatementRow, operations: readonly string[]): Promise<Origin | undefined> {
    for (const id of operations) {
      const startedAtMs = (await this.#inspector?.lineage?.(id))?.createdAtMs
      if (startedAtMs === undefined) return undefined
      if (startedAtMs < atMs + SECOND_MS) return 'own'
    }
    return 'lostWork'
  }
}
