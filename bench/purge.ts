/**
 * Purge: its rate, and the buffers of one batch, in a table of records and in one of ten times its size.
 *
 * @module
 */

import type pg from 'pg'
import { statements } from '../src/adapters/stores/postgres/retention/batch.sql.ts'
import { PURGE_BEGIN } from '../src/adapters/stores/postgres/retention/batch.ts'
import { BATCH_LIMITS } from '../src/admin/purge/automatic-purge.ts'
import { startDatabase } from './database.ts'
import { type Result, valueResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const EXPIRED = 50_000

export async function purgeSuite({ say, messages: usual = 200_000 }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    const pool = database.pool({ pipeline: true })
    const once = core.createOnce({ store: stores.postgres(pool) })
    await once.migrate()
    const results: Result[] = []
    let live = 0
    for (const rows of [usual, 10 * usual]) {
      await insert(pool, EXPIRED, '-2 days')
      await insert(pool, rows - live, '1 day')
      live = rows
      await pool.query('vacuum analyze effectively_once.operation')
      await database.settle()
      const record = (name: string, value: number, unit: string, direction: Result['direction']) =>
        results.push(
          valueResult({ name: `${name}-${rows}`, value, unit, direction, quartiles: [value, value], pairs: 1 }, say),
        )
      record('purge-buffers', await buffersOfBatch(pool), 'buffers', 'lower')
      const beganMs = performance.now()
      const { records } = await once.admin.purge(BATCH_LIMITS)
      record('purge-rate', Math.round((1_000 * records) / (performance.now() - beganMs)), 'rows/s', 'higher')
    }
    return { durable: database.durable, versions: { postgres: database.version }, results }
  } finally {
    await database.stop()
  }
}

/** Records expire in the order in which they were written. */
async function insert(pool: pg.Pool, rows: number, expiresIn: string): Promise<void> {
  await pool.query(
    `insert into effectively_once.operation
       (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, outcome, expires_at)
     select gen_random_uuid(), gen_random_uuid(), 'succeeded', 'canonical', sha256(n::text::bytea), '["acme","orders"]', 1,
       '{"id":4711}', now() + $2::interval + n * interval '1 millisecond'
     from generate_series(1, $1::int) n`,
    [rows, expiresIn],
  )
}

async function buffersOfBatch(pool: pg.Pool): Promise<number> {
  const { text, values } = statements('"effectively_once"').operations({
    graceMs: 0,
    limit: BATCH_LIMITS.batchRows,
    after: null,
  })
  const client = await pool.connect()
  try {
    await client.query(PURGE_BEGIN)
    const { rows } = await client.query(`explain (analyze, buffers, format json) ${text}`, [...(values ?? [])])
    await client.query('commit')
    const [{ Plan: plan }] = rows[0]['QUERY PLAN']
    return plan['Shared Hit Blocks'] + plan['Shared Read Blocks']
  } finally {
    client.release()
  }
}
