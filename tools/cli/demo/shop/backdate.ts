/**
 * Backdate: plays scenes now, and then moves the times that they have stored to when they should have happened.
 *
 * @module
 */

import { pause } from '../../../../src/shared/waiting.ts'
import type { Shop } from './app.ts'

const POLL_MS = 10
const WAIT_MS_MAX = 60_000

export class Backdating {
  readonly #shop: Shop
  readonly #signal: AbortSignal
  readonly #startsMs: number[] = []
  readonly #shiftsMs: number[] = []

  constructor(shop: Shop, signal: AbortSignal) {
    this.#shop = shop
    this.#signal = signal
  }

  async nowMs(): Promise<number> {
    const [row] = await this.#shop.query('select extract(epoch from clock_timestamp()) * 1000 as ms')
    return Number(row?.['ms'])
  }

  /** Begins the next scene. Scenes come oldest first, so that a retry during a later one stays after its first attempt. */
  async at(atMs: number): Promise<void> {
    const nowMs = await this.nowMs()
    this.#startsMs.push(nowMs)
    this.#shiftsMs.push(Math.max(0, nowMs - atMs))
  }

  /** Waits until a table of the schema has `count` rows for the condition in `rows`. */
  async until(count: number, rows: string, ...values: unknown[]): Promise<void> {
    // sql-built: `rows` is a constant text of a scene.
    const text = `select count(*) from "${this.#shop.schema}".${rows}`
    const deadline = performance.now() + WAIT_MS_MAX
    while (Number((await this.#shop.query(text, values))[0]?.['count']) !== count) {
      if (performance.now() > deadline) throw new Error(`the demo waited in vain for ${count} of ${rows}`)
      await pause(POLL_MS, this.#signal)
      this.#signal.throwIfAborted()
    }
  }

  /** No process may run meanwhile. Times in the future, such as expiries, stay. */
  async move(): Promise<void> {
    const { schema } = this.#shop
    const bounds = [...this.#startsMs, await this.nowMs()]
    const tables = await this.#shop.query(
      `select table_name::text as name, array_agg(column_name::text) as columns from information_schema.columns
      where table_schema = $1 and udt_name = 'timestamptz' and is_generated = 'NEVER' and table_name !~ '^(audit|ledger)'
      group by 1`,
      [schema],
    )
    // A time outside all scenes has no element in the array.
    const moved = (column: string) => `"${column}" = "${column}" - interval '1 millisecond'
      * coalesce(($2::float8[])[width_bucket(extract(epoch from "${column}")::float8 * 1000, $1::float8[])], 0)`
    for (const { name, columns } of tables as { name: string; columns: string[] }[]) {
      // sql-built: the names are those of this package's tables, from the catalogue.
      await this.#shop.query(`update "${schema}"."${name}" set ${columns.map(moved).join(', ')}`, [
        bounds,
        this.#shiftsMs,
      ])
    }
  }
}
