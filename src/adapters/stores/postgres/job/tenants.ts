/**
 * The limits of tenants, outside the claims of workers.
 *
 * @module
 */

import type { TenantLimits } from '../../../../contracts/store/job/tenant-limits.ts'
import type { PgClient } from '../connection/driver-types.ts'
import type { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { CallersTransactions, OUTSIDE } from './in-transaction.ts'
import { statements } from './tenants.sql.ts'

const SETTING = 'setting the limit of a tenant'

export function tenantLimits<C extends PgClient>(
  runner: StatementRunner<C>,
  settings: PostgresSettings,
): TenantLimits<C> {
  const sql = statements(settings.schema)
  const transactions = new CallersTransactions(settings)
  return {
    async set(kind, scope, { concurrency = null, everyMs = null }, tx) {
      const entered = tx === undefined ? undefined : await transactions.enter(tx, SETTING, undefined, 0)
      const statement = sql.setTenantLimit({ kind, scope, concurrency, everyMs, ...(entered?.point ?? OUTSIDE) })
      await (entered === undefined ? runner.ask(statement, SETTING) : entered.ask(statement))
    },
    async erase(scopeStart, dryRun) {
      const { rows } = await runner.ask(sql.eraseTenants({ scopeStart, dryRun }), 'erasing the limits of a tenant')
      return rows[0]?.['is_found'] === true
    },
    async purge(batch) {
      const { rows } = await runner.ask(sql.purgeTurns(batch), 'purging the turns of tenants')
      return rows.length
    },
  }
}
