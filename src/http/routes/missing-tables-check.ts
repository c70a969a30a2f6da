/**
 * Missing tables check: reports missing tables when the server starts, before a customer meets them.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { mayCheckInBackground } from '../../shared/background-checks-allowed.ts'
import { detached } from '../../shared/detach-async-context.ts'
import { outageOf } from '../reports/outage.ts'

/** Applications often define their routes first and call `migrate` a moment later. Milliseconds. */
const CHECK_AFTER_MS = 500

/** Checks the tables soon, unless the application does so itself. The timer keeps no process alive. */
export function checkTablesSoon(engine: Engine<unknown>): void {
  if (!mayCheckInBackground()) return
  detached(() => setTimeout(() => checkTables(engine), CHECK_AFTER_MS).unref())
}

function checkTables({ tables, store, reporter }: Engine<unknown>): void {
  if (tables.checked || tables.checkedByRoutes) return
  tables.checkedByRoutes = true
  // A role whose rights were granted before the table of routes existed passes `check`.
  store
    .check()
    .then(() => store.routes?.names(''))
    // While the check waited for a connection, the application may have called `migrate`, or `close` and ended its pool.
    .catch((error: unknown) => tables.checked || outageOf(reporter).failed(error))
}
