/**
 * References on PostgreSQL: the secret is kept in the database, so that all processes agree without configuration.
 *
 * @module
 */

import type { ReferenceStore } from '../../../../contracts/store/operation/url-reference-store.ts'
import type { Connections } from '../connection/connection-limiter.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { type Statements, statements } from './url-reference-secret.sql.ts'

export class PostgresReferences<C extends PgClient> implements ReferenceStore {
  readonly #runner: StatementRunner<C>
  readonly #schema: string
  readonly #sql: Statements

  constructor(connections: Connections<C>, settings: PostgresSettings) {
    this.#runner = new StatementRunner(connections, settings)
    this.#schema = settings.schema
    this.#sql = statements(settings.schema)
  }

  async secret(): Promise<Uint8Array> {
    const { rows } = await this.#runner.ask(this.#sql.secret(), 'reading the secret of references')
    const value = rows[0]?.['value']
    const secret = Buffer.from(typeof value === 'string' ? value : '', 'hex')
    if (secret.byteLength !== 32) throw new Error(`${this.#schema}.secret has no row reference of 32 bytes`)
    return secret
  }

  async isOlder(id: string): Promise<boolean> {
    const { rows } = await this.#runner.ask(this.#sql.older({ id }), 'reading the age of an operation')
    return rows[0]?.['older'] === 'true'
  }
}
