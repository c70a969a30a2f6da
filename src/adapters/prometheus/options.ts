/**
 * Options of `prometheus`.
 *
 * @module
 */

import { boolean, integer, OptionTable } from '../../shared/option-table.ts'

export interface PrometheusOptions {
  /** Reads the gauges of the database at a scrape. One process for each database is enough. Default true. */
  readonly readsDatabase?: boolean | undefined
  /** Scrapes within this time share one reading, milliseconds. Default 10_000; 0 to 3_600_000. */
  readonly cacheMs?: number | undefined
}

export const PROMETHEUS_OPTIONS: OptionTable<PrometheusOptions> = /* @__PURE__ */ new OptionTable(() => ({
  readsDatabase: boolean(true),
  cacheMs: integer(0, 3_600_000, 10_000),
}))
