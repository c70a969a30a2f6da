/**
 * References on PostgreSQL: the secret is kept in the database, so that all processes agree without configuration.
 *
 * @module
 */

import type { ReferenceStore } from '../../../../contracts/store/operation/url-reference-store.ts'
import { OnceError } from '../../../../shared/errors.ts'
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

  /** @throws {OnceError} SCHEMA_MISSING if its row was deleted. */
  async secret(): Promise<Uint8Array> {
    const { rows } = await this.#runner.ask(this.#sql.secret(), 'reading the secret of references')
    const value = rows[0]?.['value']
    const secret = Buffer.from(typeof value === 'string' ? value : '', 'hex')
    if (secret.byteLength !== 32) throw secretMissing(`${this.#schema}.secret`)
    return secret
  }

  async isOlder(id: string): Promise<boolean> {
    const { rows } = await this.#runner.ask(this.#sql.older({ id }), 'reading the age of an operation')
    return rows[0]?.['older'] === 'true'
  }
}

/** The new row is dated `-infinity`, or every stored operation would get back the name that can be computed from its key. */
function secretMissing(table: string): OnceError {
  // sql-built: a hint for a person, never sent.
  const insert = `INSERT INTO ${table} VALUES ('reference', uuid_send(gen_random_uuid()) || uuid_send(gen_random_uuid()), '-infinity');`
  const hint = `Copy the row back from a backup. Or give up the status URLs that callers have, run this as the owner of the tables, and restart all processes: ${insert}`
  return new OnceError('SCHEMA_MISSING', `The table ${table} lacks the secret that names operations in URLs`, { hint })
}
