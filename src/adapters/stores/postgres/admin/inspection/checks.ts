/**
 * The checks of `doctor` on PostgreSQL. `store.check()` cannot serve, because it lifts sequences and stores the environment.
 *
 * @module
 */

import type { Check, Finding } from '../../../../../contracts/store/admin/doctor-checks.ts'
import { isOnceError } from '../../../../../shared/errors.ts'
import { isError } from '../../../../../shared/unknown-values.ts'
import { findingOf, refusalOf } from '../../../kit/doctor-findings.ts'
import { sqlState } from '../../connection/classify.ts'
import { Connections } from '../../connection/connection-limiter.ts'
import { isEmbedded } from '../../connection/database-address.ts'
import type { PgClient, PgPool, PgStatement } from '../../connection/driver-types.ts'
import { otherEnvironment, readOnly } from '../../connection/errors.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { owned } from '../../connection/type-parsers.ts'
import { PostgresReferences } from '../../operation/url-reference-secret.ts'
import { lackingIndexes } from '../../schema/concurrent-indexes.ts'
import { checkSchema, shippedFunctions, shippedMigrations, withClient } from '../../schema/schema.ts'
import { statements as moveStatements } from '../move/move.sql.ts'
import { FOUND, indexesOf, type Row, rightsOf, settingsOf, unloggedOf } from './check-findings.ts'
import { statements } from './checks.sql.ts'

const CONNECTIONS = { limit: 1, acquireTimeoutMs: 15_000, waitersMax: 1 }
const STOPS = 'Processes of this release cannot start or store anything.'
const NO_REPORT =
  'The server hides its timeline, as Aurora does, so only a process that survives a restore can notice it. Run `restored` after each restore.'

export function postgresChecks(
  pool: PgPool,
  settings: PostgresSettings,
  environment: string | undefined,
): readonly Check[] {
  const connections = new Connections<PgClient>(pool, CONNECTIONS)
  const runner = new StatementRunner(connections, settings)
  const ask = async (statement: PgStatement) => (await runner.ask(statement, 'checking the database')).rows
  const [sql, moves] = [statements(settings.schema), moveStatements(settings.schema)]
  const schemaName = settings.schema.replaceAll('"', '')
  const place = { pool, schema: schemaName }
  const inTime = () => AbortSignal.timeout(CONNECTIONS.acquireTimeoutMs + settings.answerTimeoutMs)
  const onServer = (check: Check) => (isEmbedded(place) ? [] : [check])
  let server: Row = {}

  const connect = async () => {
    server = (await ask(sql.server()))[0] ?? {}
  }
  const tables = async (): Promise<Finding[]> => {
    await checkSchema(pool, { schema: schemaName, signal: inTime() })
    const [look] = await ask(moves.look({ tables: '%', renews: false }))
    return look?.['behind'] === true ? [FOUND.sequenceBehind] : []
  }
  const references: Check['run'] = () =>
    new PostgresReferences(connections, settings).secret().then(
      () => [],
      (error: unknown) => {
        if (!isOnceError(error, 'SCHEMA_MISSING')) throw error
        if (sqlState(error.cause) === '42501') return { unchecked: 'The role may not read their table.' }
        return [findingOf('reference-secret', 'Guarded routes answer 500.', error)]
      },
    )
  const ownEnvironment: Check['run'] = async () => {
    const stored = (await ask(moves.environment()))[0]?.['environment']
    if (typeof stored !== 'string' || stored === environment) return []
    if (environment === undefined)
      return { unchecked: `The database belongs to ${stored}, but this store has no option environment.` }
    const consequence = 'Relays, consumers, workers and schedules refuse to start.'
    return [findingOf('environment', consequence, otherEnvironment(stored, environment, place))]
  }
  const pooler: Check['run'] = () =>
    withClient(place, inTime(), async (client) => {
      await client.query({ text: 'begin read only' })
      const { rows } = await client.query(owned(sql.server()))
      await client.query({ text: 'rollback' })
      // A pooler makes up the process id that it announces.
      const announced: unknown = Reflect.get(client, 'processID')
      if (typeof announced !== 'number')
        return { unchecked: 'This driver does not show whether a pooler is in between.' }
      return String(announced) === rows[0]?.['pid'] ? [] : [FOUND.pooler]
    }).catch((error: unknown) => {
      const { message } = (isOnceError(error) && isError(error.cause) ? error.cause : error) as Error
      if (message.includes('statement pooling')) return [FOUND.statementPooler]
      throw error
    })

  return [
    { name: 'connection', run: () => refusalOf('connection', STOPS, connect()) },
    {
      name: 'primary',
      needs: 'connection',
      run: async () => (server['read_only'] === 'on' ? [findingOf('read-only', STOPS, readOnly(place))] : []),
    },
    { name: 'schema', needs: 'primary', run: () => tables().catch((error) => [findingOf('schema', STOPS, error)]) },
    {
      name: 'indexes',
      needs: 'schema',
      run: async () =>
        indexesOf(await lackingIndexes((statement) => runner.ask(statement, 'checking the database'), schemaName)),
    },
    { name: 'references', needs: 'schema', run: references },
    { name: 'environment', needs: 'schema', run: ownEnvironment },
    {
      name: 'cluster',
      needs: 'schema',
      run: async () => ((await ask(sql.otherCluster()))[0]?.['is_other'] === true ? [FOUND.otherCluster] : []),
    },
    {
      name: 'durability',
      needs: 'connection',
      run: async () => [
        ...(isEmbedded(place) ? [FOUND.embedded] : settingsOf(server)),
        ...unloggedOf(await ask(sql.unlogged({ schemaName, tables: await created('table') }))),
      ],
    },
    ...onServer({
      name: 'report of lost commits',
      needs: 'schema',
      run: async () => ((await ask(sql.hiddenTimeline())).length > 0 ? { unchecked: NO_REPORT } : []),
    }),
    ...onServer({ name: 'pooler', needs: 'connection', run: pooler }),
    ...onServer({
      name: 'rights',
      needs: 'connection',
      async run() {
        const rows = await ask(
          sql.rights({ schemaName, tables: await created('table'), functions: await created('function') }),
        )
        if (rows[0]?.['privilege'] === 'no tables') return { unchecked: 'The tables do not exist.' }
        return rightsOf(rows, schemaName, String(server['role']))
      },
    }),
    ...onServer({
      name: 'transactions of other roles',
      needs: 'schema',
      run: async () => (server['sees_sessions'] === true ? [] : { unchecked: 'The role lacks pg_read_all_stats.' }),
    }),
  ]
}

/** The names of our tables or functions. The schema may also hold those of the application. */
async function created(what: 'table' | 'function'): Promise<string[]> {
  const creates = new RegExp(`^create (?:or replace )?${what} :schema\\.(\\w+)`, 'gm')
  const sources = what === 'table' ? await shippedMigrations() : [await shippedFunctions()]
  return sources.flatMap(({ sql }) => Array.from(sql.matchAll(creates), ([, name = '']) => name))
}
