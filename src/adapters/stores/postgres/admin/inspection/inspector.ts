/**
 * The inspector on PostgreSQL. Loaded at its first use.
 *
 * @module
 */

import {
  type Backlog,
  type BacklogName,
  CALL_FAILS_MS,
  type Inspector,
  LEASE_SIGHT_MS,
  type Standstill,
  type StandstillPlace,
} from '../../../../../contracts/store/admin/inspector.ts'
import { keyInPayload } from '../../../../../domain/job/naming/key-in-payload.ts'
import type { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient, PgResult, PgStatement } from '../../connection/driver-types.ts'
import { withDataIfAllowed } from '../../connection/restricted-role.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { inlined } from '../../connection/wire/inline-values.ts'
import * as auditSql from './audit-log.sql.ts'
import * as backlogsSql from './backlogs.sql.ts'
import { statements } from './inspector.sql.ts'
import { lineages } from './lineage.ts'

const LAST_SEQ = '9223372036854775807'
/** The planner cannot know how few operations have a problem. It would scan the table, or compile the statement for seconds. */
const BY_INDEX =
  'set local jit = off; set local enable_seqscan = off; set local enable_bitmapscan = off; set local enable_sort = off'

const text = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined)
const number = (value: unknown): number | undefined =>
  value === null || value === undefined ? undefined : Math.round(Number(value))

export function inspector<C extends PgClient>(connections: Connections<C>, settings: PostgresSettings): Inspector {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  const bounded = backlogsSql.statements(settings.schema)
  const askByIndex = async (statement: PgStatement) => {
    // The server runs the statements of one string in one transaction, and the driver answers with a list.
    // sql-built: settings for this statement alone.
    const results = await runner.ask({ text: `${BY_INDEX}; ${inlined(statement)}` }, 'inspecting the operations')
    return [results].flat().at(-1) as PgResult
  }
  return {
    ...lineages(runner, settings.schema),
    async standstills(of, question) {
      const values = {
        ...question,
        rowsMax: question.rowsMax ?? null,
        callFailsMs: CALL_FAILS_MS,
        sightMs: LEASE_SIGHT_MS,
      }
      const ask = of === 'operations' ? askByIndex : (one: PgStatement) => runner.ask(one, `inspecting the ${of}`)
      const { rows } = await withDataIfAllowed(sql[of](values), ask)
      return rows.map((row) => toStandstill(of, row)).sort((one, other) => other.oldestMs - one.oldestMs)
    },
    async backlogs(countMax) {
      const { rows } = await runner.ask(bounded.backlogs({ countMax }), 'reading the backlogs')
      const entries = rows.map((row) => [
        row['name'],
        { oldestMs: number(row['oldest_ms']), count: number(row['count']) },
      ])
      return Object.fromEntries(entries) as Record<BacklogName, Backlog>
    },
    async processing(countMax) {
      const statement = bounded.processing({ countMax, callFailsMs: CALL_FAILS_MS })
      const { rows } = await withDataIfAllowed(statement, askByIndex)
      return Number(rows[0]?.['count'])
    },
    async lanes() {
      return (await runner.ask(bounded.lanes(), 'reading the lanes')).rows.map((row) => ({
        lane: Number(row['lane']),
        leaseLeftMs: number(row['left_ms']) ?? null,
        oldestMs: number(row['oldest_ms']) ?? null,
      }))
    },
    async auditLog({ actor = null, act = null, subject = null, detail = null, after = LAST_SEQ, ...question }) {
      const values = { ...question, actor, act, subject, detail, after: after.replace(/-.*/, '') }
      const statement = auditSql.statements(settings.schema).auditLog(values)
      const { rows } = await withDataIfAllowed(statement, (one) => runner.ask(one, 'reading the audit log'))
      return rows.map((row) => ({ ...toAuditEntry(row), id: String(row['id']), detail: text(row['detail']) ?? null }))
    },
    async audit(id) {
      const { rows } = await runner.ask(sql.audit({ id }), 'reading the audit log')
      return rows.map(toAuditEntry)
    },
  }
}

function toAuditEntry(row: Record<string, unknown>) {
  return {
    act: String(row['act']),
    subject: String(row['subject']),
    actor: String(row['actor']),
    reason: String(row['reason']),
    atMs: Math.floor(Number(row['at_ms'])),
    role: text(row['db_user']),
  }
}

function toStandstill(of: StandstillPlace, row: Record<string, unknown>): Standstill {
  return {
    of,
    state: row['state'] as Standstill['state'],
    name: text(row['name']),
    version: number(row['version']),
    consumer: text(row['consumer']),
    count: Number(row['count']),
    oldestMs: Number(row['oldest_ms']),
    groups: Number(row['groups']),
    first: {
      id: String(row['id']),
      scope: text(row['scope']),
      key: keyInPayload(text(row['payload']) ?? null) ?? text(row['ordering_key']),
      effect: text(row['effect']),
      providerKey: text(row['provider_key']),
      attempts: number(row['attempts']),
      dueInMs: number(row['due_in_ms']),
      lastError: text(row['last_error']),
    },
  }
}
