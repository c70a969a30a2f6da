/**
 * Names of routes on PostgreSQL.
 *
 * @module
 */

import type { RouteStore } from '../../../../contracts/store/operation/route-name-store.ts'
import type { Connections } from '../connection/connection-limiter.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { type Statements, statements } from './route-names.sql.ts'

export class PostgresRoutes<C extends PgClient> implements RouteStore {
  readonly #runner: StatementRunner<C>
  readonly #sql: Statements

  constructor(connections: Connections<C>, settings: PostgresSettings) {
    this.#runner = new StatementRunner(connections, settings)
    this.#sql = statements(settings.schema)
  }

  async names(identity: string): Promise<readonly string[]> {
    const { rows } = await this.#runner.ask(this.#sql.names({ identity }), 'reading the name of a route')
    return rows.map((row) => String(row['name']))
  }

  async add(identity: string, name: string): Promise<void> {
    await this.#runner.ask(this.#sql.add({ identity, name }), 'storing the name of a route')
  }
}
