/**
 * The wiper on PostgreSQL. It deletes rows, which is faster than TRUNCATE on the small tables of a test, and does not block
 * the polls of running workers.
 *
 * @module
 */

import type { Wiper } from '../../../../../contracts/store/admin/test-data-wiper.ts'
import { statements } from './aging.sql.ts'
import type { PostgresMoves } from './store.ts'

/** Each has a trigger `NAME_keep`, which only the table's owner can turn off. */
const APPEND_ONLY = ['ledger_movement', 'ledger_entry', 'audit']
/** By name, because the application's tables may share the schema. Steps and events go with their operation. */
const TABLES = `operation undo unaccounted repeat inbox inbox_waiting inbox_body inbox_quarantine inbox_version
  outbox outbox_parked outbox_quarantine outbox_history outbox_kept outbox_slot control doubt server_report schedule`.split(
  /\s+/,
)
/** The line of progress that names the environment. */
const ENVIRONMENT_ID = '00000000-0000-0000-0000-000000000000'

export function wiper(moves: PostgresMoves, schema: string): Wiper {
  // sql-built: the names of the tables are the constants above.
  const empty = (table: string) => `delete from ${schema}.${table}`
  const emptyAppendOnly = (table: string) => [
    // sql-built: as above.
    `alter table ${schema}.${table} disable trigger ${table}_keep`,
    empty(table),
    // sql-built: as above.
    `alter table ${schema}.${table} enable always trigger ${table}_keep`,
  ]
  return {
    environment: () => moves.environment(),
    ageJobs: (ms) =>
      moves.transaction(async (send) => {
        await send(statements(schema).ageJobs({ ms }))
        await send(statements(schema).ageChildren({ ms }))
      }),
    ageKeys: (ms) => moves.transaction(async (send) => void (await send(statements(schema).ageKeys({ ms })))),
    endLeases: () => moves.transaction(async (send) => (await send(statements(schema).endLeases())).rows.length),
    wipe: (keptStreams) =>
      moves.transaction(async (send) => {
        for (const text of [...TABLES.map(empty), ...APPEND_ONLY.flatMap(emptyAppendOnly)]) await send({ text })
        const kept = `{${[ENVIRONMENT_ID, ...keptStreams].join()}}`
        await send({ text: `delete from ${schema}.progress where id <> all ($1::uuid[])`, values: [kept] })
      }),
  }
}
