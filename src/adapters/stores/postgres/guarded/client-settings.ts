/**
 * Client settings: the settings that one client would have on a connection of its own.
 *
 * The server has one set of values for all clients of a work. So the values of a client are swapped out before another
 * client sends, and in again afterwards (./settings-swap-and-cleanup.ts). A swap sets only local values, which end with the work's
 * transaction and leave the application's own SET and RESET in force.
 *
 * @module
 */

import type { PgClient } from '../connection/driver-types.ts'
import { owned } from '../connection/type-parsers.ts'
import { ALL, type NamedChange } from './setting-changes.ts'
import { settingsSql } from './statement-rewrites.ts'

type Queries = Pick<PgClient, 'query'>
type Values = Map<string, string>
/** The values to which local settings return at the application's COMMIT. */
export type Locals = ReadonlyMap<string, string>

const NO_LOCALS: Locals = new Map()

/** In the order in which they must be set. The other settings may need the privileges of the pool's own role. */
const IDENTITY = ['session_authorization', 'role']
/** The gate has set them, to end the transaction of a frozen process. They outlast a RESET ALL. */
const OUR_LIMITS = ['transaction_timeout', 'idle_in_transaction_session_timeout']

export class Session {
  /** The pool of a library that its connection would come from. Undefined for the guarded pool. */
  readonly pool: object | undefined
  /** It has made a temporary table or a prepared statement. */
  hasObjects = false
  /** It has made a setting whose name is computed, which `continueOn` may miss. */
  mayHaveUnseen = false
  locals: Locals = NO_LOCALS
  /** The values that the server does not have now: the work's while this session is swapped in, and otherwise its own. */
  #other: Values = new Map()
  /** Its committed settings. One that the work's connection had already may be another tenant's on the next connection. */
  readonly #made: Values = new Map()
  /** The names of those that differ from the work's. */
  readonly #kept = new Set<string>()
  /** The names that its present transaction has set for the session. */
  readonly #changed = new Set<string>()

  /** Its present transaction has sent RESET ALL. */
  #resetsAll = false
  /** The resets that `#made` does not show, by name or `ALL`. Another connection has the values of an earlier request. */
  readonly #resets = new Set<string>()
  readonly #names: Set<string>

  /** @param names - Of the settings that any session of the work has made. The RESET ALL of one must not remove those of another. */
  constructor(pool: object | undefined, names: Set<string>) {
    this.pool = pool
    this.#names = names
  }

  get needsSwap(): boolean {
    return this.#other.size > 0
  }

  get hasSettings(): boolean {
    return this.#kept.size > 0
  }

  get hasState(): boolean {
    return this.hasSettings || this.hasObjects
  }

  has(name: string): boolean {
    return this.#other.has(name)
  }

  async swap(tx: Queries, direction: 'in' | 'out'): Promise<void> {
    this.#other = await swap(tx, inOrder(this.#other, direction))
  }

  /** Reads the settings that a statement is about to change. */
  async remember(tx: Queries, given: readonly NamedChange[]): Promise<void> {
    const changes = this.#spelledOut(given)
    this.#resetsAll ||= given.some(({ name }) => name === ALL)
    this.mayHaveUnseen ||= changes.some(({ isGuess, isLocal }) => isGuess === true && !isLocal)
    const values = await read(tx, new Set(changes.map(({ name }) => name)))
    const locals = new Map(this.locals)
    for (const { name, isLocal } of changes) {
      const value = values.get(name) ?? ''
      if (!this.#other.has(name)) this.#other.set(name, value)
      if (!isLocal) {
        this.#changed.add(name)
        locals.delete(name)
      } else if (!locals.has(name)) locals.set(name, value)
    }
    this.locals = locals
  }

  /** The application's transaction is committed: local settings end, and the others stay. */
  async commit(tx: Queries): Promise<void> {
    if (this.locals.size > 0) await swap(tx, inOrder(this.locals, 'out'))
    for (const [name, value] of this.#changed.size > 0 ? await read(tx, this.#changed) : []) {
      this.#made.set(name, value)
      if (!OUR_LIMITS.includes(name)) this.#names.add(name)
      if (value === this.#other.get(name)) this.#kept.delete(name)
      else this.#kept.add(name)
    }
    if (this.#resetsAll) this.#resets.add(ALL)
    this.forget()
  }

  /** The application's transaction has ended. A rollback restores the settings by itself. */
  forget(): void {
    if (this.#other.size === 0) return
    this.locals = NO_LOCALS
    this.#resetsAll = false
    this.#changed.clear()
    for (const name of this.#other.keys()) if (!this.#kept.has(name)) this.#other.delete(name)
  }

  /** Makes its settings on the connection that its client uses after the work. Returns true if it may have changed another connection. */
  async continueOn(client: Queries, isAtHome: boolean): Promise<boolean> {
    const resets = isAtHome ? [] : [...this.#resets].map((name) => (name === ALL ? 'reset all' : `reset "${name}"`))
    if (resets.length > 0) await client.query({ text: resets.join('; ') })
    if (this.#made.size > 0) await swap(client, inOrder(this.#made, 'in'), false)
    return !isAtHome && resets.length + this.#made.size > 0
  }

  /** Follows a RESET after the work that had no connection to run on. */
  reset(changes: readonly NamedChange[]): void {
    for (const { name } of changes) this.#resets.add(name)
    for (const { name } of this.#spelledOut(changes)) {
      this.#made.delete(name)
      this.#kept.delete(name)
    }
  }

  #spelledOut(changes: readonly NamedChange[]): readonly NamedChange[] {
    return changes.flatMap((change) => (change.name === ALL ? this.#allReset() : change))
  }

  #allReset(): readonly NamedChange[] {
    this.mayHaveUnseen = false
    const own = [...new Set([...this.#other.keys(), ...this.#made.keys(), ...this.#names])].filter(
      (name) => !IDENTITY.includes(name),
    )
    return [
      ...own.map((name) => ({ name, isLocal: false })),
      ...OUR_LIMITS.filter((name) => !own.includes(name)).map((name) => ({ name, isLocal: true })),
    ]
  }
}

type Entries = readonly (readonly [name: string, value: string | null])[]

function inOrder(values: Locals, direction: 'in' | 'out'): Entries {
  const rank = (name: string) => {
    if (IDENTITY.includes(name)) return IDENTITY.indexOf(name)
    return direction === 'in' ? -1 : IDENTITY.length
  }
  return [...values].sort(([a], [b]) => rank(a) - rank(b))
}

function read(tx: Queries, names: ReadonlySet<string>): Promise<Values> {
  return swap(
    tx,
    [...names].map((name) => [name, null]),
  )
}

/** Returns the values from before. */
async function swap(tx: Queries, entries: Entries, isLocal = true): Promise<Values> {
  const settings = Object.fromEntries(entries)
  const { rows } = await tx.query(owned(settingsSql.swapSettings({ settings: JSON.stringify(settings), isLocal })))
  const before = rows[0]?.['before'] as readonly string[]
  return new Map(Object.keys(settings).map((name, at) => [name, before[at] ?? '']))
}
