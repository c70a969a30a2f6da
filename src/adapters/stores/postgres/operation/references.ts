/**
 * References on PostgreSQL: the secret lies in the database, so that all processes agree without configuration.
 *
 * @module
 */

import type { ReferenceStore } from '../../../../contracts/store/reference.ts'
import type { Connections } from '../connection/connections.ts'
import type { PgClient } from '../connection/handle.ts'
import { StatementRunner } from '../connection/run.ts'
import type { PostgresSettings } from '../connection/settings.ts'

export class PostgresReferences<C extends PgClient> implements ReferenceStore {
  readonly #runner: StatementRunner<C>
  readonly #schema: string

  constructor(connections: Connections<C>, settings: PostgresSettings) {
    this.#runner = new StatementRunner(connections, settings)
    this.#schema = settings.schema
  }

  async secret(): Promise<Uint8Array> {
    const schema = this.#schema
    const text = `/* effectively-once:reference.secret */
      select pg_catalog.encode(value, 'hex') as value from ${schema}.secret where name = 'reference'`
    const { rows } = await this.#runner.ask({ text }, 'reading the secret of references')
    const value = rows[0]?.['value']
    const secret = Buffer.from(typeof value === 'string' ? value : '', 'hex')
    if (secret.byteLength !== 32) throw new Error(`${schema}.secret has no row reference of 32 bytes`)
    return secret
  }

  async isOlder(id: string): Promise<boolean> {
    const schema = this.#schema
    const text = `/* effectively-once:reference.older */
      select exists (
        select from ${schema}.operation o join ${schema}.secret s on s.name = 'reference' and o.created_at < s.created_at
        where o.id = $1
      )::text as older`
    const { rows } = await this.#runner.ask({ text, values: [id] }, 'reading the age of an operation')
    return rows[0]?.['older'] === 'true'
  }
}
