/**
 * The controls of kinds. Claims and intents check a pause in their own statements.
 *
 * @module
 */

import type { ClaimableKind } from '../../../../contracts/store/job/job-store.ts'
import type { HeldJobs, KindControls } from '../../../../contracts/store/job/limits.ts'
import type { PgClient, PgResult } from '../connection/driver-types.ts'
import type { StatementRunner } from '../connection/statement-runner.ts'
import { statements } from './controls.sql.ts'

const FRESH_MS = 1_000

export function kindControls<C extends PgClient>(runner: StatementRunner<C>, schema: string): KindControls {
  const sql = statements(schema)
  const looks = new Map<string, { readonly atMs: number; readonly isPaused: boolean }>()
  return {
    async isPaused(name, claimedMs) {
      const atMs = performance.now()
      if (claimedMs !== undefined) {
        const look = looks.get(name)
        const known = look !== undefined && look.atMs > claimedMs ? look : { atMs: claimedMs, isPaused: false }
        if (!known.isPaused && atMs - known.atMs < FRESH_MS) return false
      }
      const { rows } = await runner.ask(sql.isPaused({ name }), 'reading the pause of a kind')
      const isPaused = rows[0]?.['is_paused'] === true
      looks.set(name, { atMs, isPaused })
      return isPaused
    },
    async limited() {
      const { rows } = await runner.ask(sql.limited(), 'reading the limits of kinds')
      return rows.map((row) => ({
        name: String(row['name']),
        versions: String(row['versions']).split(',').map(Number),
        nextInMs: Number(row['next_in_ms']),
      }))
    },
    async holdBack(name, forMs, { id, call, scope = null }) {
      await runner.ask(sql.holdBack({ name, forMs, id, call, scope }), 'holding a kind back')
    },
    async postpone(name, byMs) {
      await runner.ask(sql.postpone({ name, byMs }), 'counting the cost of a job')
    },
    async note(name, fact) {
      await runner.ask(sql.note({ name, fact }), 'writing the control of a kind')
    },
    async notes(name) {
      const { rows } = await runner.ask(sql.notes({ name }), 'reading the control of a kind')
      return rows.map((row) => String(row['name']).slice(name.length + 1))
    },
    async held(limit) {
      return (await runner.ask(sql.heldBack({ limit }), 'reading the limits of kinds')).rows.map(toHeld)
    },
    async due({ kind, version }, limit, beside) {
      const values = { kind, version, limit }
      const statement = beside === undefined ? sql.dueOldest(values) : sql.dueOfScopes({ ...values, beside })
      return (await runner.ask(statement, 'reading the backlogs')).rows.map((row) => ({
        scope: String(row['scope']),
        overdueMs: Number(row['overdue_ms']),
        isBehind: row['is_behind'] === true,
      }))
    },
  }
}

function toHeld(row: PgResult['rows'][number]): HeldJobs {
  const jobs = { kind: String(row['kind']), ...(typeof row['scope'] === 'string' && { scope: row['scope'] }) }
  if (row['cause'] === 'per-scope') return { ...jobs, cause: 'per-scope', running: Number(row['running']) }
  const endsInMs = Math.ceil(Number(row['ends_in_ms']))
  if (row['cause'] === 'rate') return { ...jobs, cause: 'rate', everyMs: Number(row['every_ms']), endsInMs }
  return { ...jobs, cause: 'retry-after', id: String(row['id']), call: String(row['call']), endsInMs }
}

type LimitValues = Record<'headStartMs' | 'limitOf' | 'limited' | 'everyMs' | 'concurrency' | 'perScope', object | null>

const NONE: LimitValues = {
  headStartMs: null,
  limitOf: null,
  limited: null,
  everyMs: null,
  concurrency: null,
  perScope: null,
}

/** The last arguments of `job_claim`. */
export function limitValues(kinds: readonly ClaimableKind[]): LimitValues {
  if (kinds.every(({ limit, headStartMs }) => limit === undefined && !headStartMs)) return NONE
  // In one order, because the first claims of two workers insert the same controls.
  const limits = [...new Set(kinds.flatMap(({ limit }) => limit ?? []))].sort((a, b) => (a.name < b.name ? -1 : 1))
  return {
    headStartMs: kinds.map(({ headStartMs = 0 }) => headStartMs),
    limitOf: kinds.map(({ limit }) => (limit === undefined ? null : limits.indexOf(limit) + 1)),
    limited: limits.length === 0 ? null : limits.map(({ name }) => name),
    everyMs: [...limits.map(({ everyMs }) => everyMs), ...limits.map(({ scopeEveryMs }) => scopeEveryMs ?? null)],
    concurrency: limits.map(({ concurrency }) => concurrency ?? null),
    perScope: limits.map(({ perScope }) => perScope ?? null),
  }
}
