/**
 * Triggers and setters lookup: the two facts about a database that the texts of statements do not show. Without deferred triggers and
 * functions that make settings, statements then cost nothing more.
 *
 * The question travels with a savepoint, so it needs no round trip of its own.
 *
 * @module
 */

import type { PgResult } from '../connection/driver-types.ts'
import { type Setters, type SettingChange, writtenChanges } from './setting-changes.ts'
import { type Statements, statements } from './triggers-and-setters-lookup.sql.ts'

export const catalogSql: Statements = /* @__PURE__ */ statements('')

/** A migration of another process is noticed after this time. */
const FRESH_MS = 1_000
/** A large catalog is read less often: this many times the duration of the question. */
const REST_FACTOR = 20

const DEFINITION = /^\s*(?:create|alter)\b[\s\S]*\b(?:deferred|function|procedure)\b/i

export class Catalog {
  hasDeferred = false
  /** False while there is no answer that still counts. */
  isKnown = false
  setters: Setters = new Map()
  #freshUntilMs = 0

  /** If true, the caller asks. Other works go on with the last answer meanwhile, unless there is none. */
  takeQuestion(): boolean {
    const nowMs = performance.now()
    if (nowMs < this.#freshUntilMs) return false
    if (this.#freshUntilMs > 0) this.#freshUntilMs = nowMs + FRESH_MS
    return true
  }

  /** @param row - Undefined if the role may not read the catalog. */
  learn(row: PgResult['rows'][number] | undefined, askedAtMs: number): void {
    const nowMs = performance.now()
    this.#freshUntilMs = nowMs + Math.max(FRESH_MS, REST_FACTOR * (nowMs - askedAtMs))
    this.isKnown = row !== undefined
    if (row === undefined) return
    const setters = new Map<string, readonly SettingChange[]>()
    for (const [source, names] of row['setters'] as [string, string[]][]) {
      const changes = writtenChanges(source, [])
      for (const name of names) setters.set(name, [...(setters.get(name) ?? []), ...changes])
    }
    this.hasDeferred = row['has_deferred'] === true
    this.setters = setters
  }

  /** Returns true, and drops the last answer, if the statement may change it. */
  note(text: string): boolean {
    if (!DEFINITION.test(text)) return false
    this.#freshUntilMs = 0
    this.isKnown = false
    return true
  }
}

const catalogs = new WeakMap<object, Catalog>()

export function catalogOf(pool: object): Catalog {
  const catalog = catalogs.get(pool) ?? new Catalog()
  catalogs.set(pool, catalog)
  return catalog
}
