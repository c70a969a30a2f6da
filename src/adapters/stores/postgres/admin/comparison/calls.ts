/**
 * The calls of an effect on PostgreSQL. Loaded by the first comparison.
 *
 * @module
 */

import type { CallStore, StoredCall } from '../../../../../contracts/store/admin/compared-calls.ts'
import type { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient } from '../../connection/driver-types.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { statements } from './calls.sql.ts'

const LOWEST_ID = '00000000-0000-0000-0000-000000000000'
const READING = 'reading the calls of an effect'

export function callStore<C extends PgClient>(connections: Connections<C>, settings: PostgresSettings): CallStore {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  return {
    async page({ effect, lastAttempt, fromMs, toMs, after, limit }) {
      const [afterUs, afterId] = after ?? [(lastAttempt === 'within' ? fromMs : toMs) * 1_000, LOWEST_ID]
      const { rows } = await runner.ask(sql[lastAttempt]({ effect, afterUs, afterId, toMs, limit }), READING)
      return rows.map(callOf)
    },
    async keptSinceMs(effect, defaultMs) {
      const [row] = (await runner.ask(sql.keptSince({ effect, defaultMs }), READING)).rows
      return row && Number(row['since_ms'])
    },
    names: async (limit) => (await runner.ask(sql.names({ limit }), READING)).rows.map((row) => String(row['name'])),
    async accountForRows({ memo, ...call }, { actor, reason, seen }) {
      const { name = null, result = null, resultVersion = null, requestHash = null } = memo ?? {}
      const kept = { memo: name, result, resultVersion, requestHash }
      const statement = sql.accountForRows({ ...call, ...kept, actor, reason, ifVersion: seen?.version ?? null })
      const answer = await runner.act(statement, 'accounting for a difference')
      return answer as 'accounted' | 'notFound' | 'busy'
    },
  }
}

function callOf(row: Readonly<Record<string, unknown>>): StoredCall {
  const id = String(row['id'])
  const lastAtUs = Number(row['last_at_us'])
  return {
    id,
    place: [lastAtUs, id],
    state: row['state'] as StoredCall['state'],
    looks: Number(row['looks']),
    attempts: Number(row['attempts']),
    keyGeneration: Number(row['key_generation']),
    evidence: (row['evidence'] as string | null) ?? undefined,
    ended: row['ended'] as StoredCall['ended'],
    providerKey: String(row['provider_key']),
    formerKeys: row['former_keys'] === null ? [] : (JSON.parse(row['former_keys'] as string) as string[]),
    result: row['result'] as string | null,
    facts: row['facts'] as string | null,
    firstAtMs: Number(row['first_at_ms']),
    lastAtMs: lastAtUs / 1_000,
    accountedRows: row['accounted_rows'] === null ? null : Number(row['accounted_rows']),
    accountedCalls: Number(row['accounted_calls']),
  }
}
