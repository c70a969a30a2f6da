/**
 * Show: the time to find something and read its timeline, among a million operations and a million messages.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import type { FindQuery, LiveOnce } from '../src/index.ts'
import { startDatabase } from './database.ts'
import { type Result, valueResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const GOAL_MS = 150

export async function showSuite({ say, messages: rows = 1_000_000, pairs = 15 }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    const pool = database.pool({ pipeline: true })
    const once = core.createOnce({ store: stores.postgres(pool), purge: false, quiet: true })
    await once.migrate()
    const { key, providerKey, messageId } = await placeOrder(once)
    await fill(pool, rows)
    await database.settle()
    const results: Result[] = []
    const measure = async (name: string, query: FindQuery) => {
      const times: number[] = []
      for (let round = 0; round < pairs; round++) times.push(await showMs(once, query))
      const at = (share: number) => Math.round(times.toSorted((a, b) => a - b)[Math.floor(pairs * share)] ?? 0)
      const figures = { value: at(0.5), quartiles: [at(0.25), at(0.75)] as const, pairs, limit: GOAL_MS }
      results.push(valueResult({ name: `show-${name}-${rows}`, unit: 'ms', direction: 'lower', ...figures }, say))
    }
    await measure('key', { scope: 'tenant-7', key })
    await measure('provider-key', providerKey)
    await measure('message', messageId)
    await once.migrate({ index: 'scope' })
    await measure('key-indexed', { scope: 'tenant-7', key })
    await measure('message-indexed', messageId)
    await measure('customer', { scope: 'tenant-7', fromMs: Date.now() - 86_400_000 })
    return { durable: database.durable, versions: { postgres: database.version }, results }
  } finally {
    await database.stop()
  }
}

async function showMs<Tx>({ admin }: LiveOnce<Tx>, query: FindQuery): Promise<number> {
  const beganMs = performance.now()
  const [hit] = (await admin.find(query)).hits
  if (hit === undefined) throw new Error('find has found nothing')
  if (hit.type === 'operation') await admin.show({ id: hit.id })
  const { entries } = await admin.timeline(hit.type === 'operation' ? { id: hit.id } : { messageId: hit.id })
  if (entries.length === 0) throw new Error('the timeline is empty')
  return performance.now() - beganMs
}

async function placeOrder<Tx>(once: LiveOnce<Tx>): Promise<Record<'key' | 'providerKey' | 'messageId', string>> {
  const key = randomUUID()
  const { value } = await once.run({ scope: ['tenant-7', 'POST /route-7'], key, payload: null }, async (op) => ({
    providerKey: await op.effect('charge', {
      request: 1,
      delivery: 'at-most-once',
      call: async (_, { idempotencyKey }) => idempotencyKey,
    }),
    messageId: await op.transaction('book', ({ outbox }) => outbox.add({ topic: 'paid', payload: 1 })),
  }))
  return { key, providerKey: String(value?.providerKey), messageId: String(value?.messageId) }
}

/** 10,000 tenants with 50 routes, and 20 consumers. Every tenth operation has a call, and every message is in the history. */
async function fill(pool: pg.Pool, rows: number): Promise<void> {
  const each = `from generate_series(1, ${rows}) n`
  await pool.query(`set search_path = effectively_once;
    insert into route (name, identity) select 'POST /route-' || n, 'POST /route-' || n from generate_series(0, 49) n;
    insert into operation (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, outcome, created_at, expires_at)
    select md5('o' || n)::uuid, gen_random_uuid(), 'succeeded', 'canonical', sha256(n::text::bytea),
      '["tenant-' || n % 10000 || '","POST /route-' || n / 10000 % 50 || '"]', 1, '{"id":4711}',
      now() - n * interval '50 milliseconds', now() + interval '400 days' - n * interval '50 milliseconds' ${each};
    insert into step (operation_id, name, position, type, state, result_version, fence, provider_key)
    select md5('o' || n)::uuid, 'charge', 0, 'memo', 'done', 1, 1, md5('p' || n) ${each} where n % 10 = 0;
    insert into outbox_history (lane, seq, id, topic, payload, encoding, content_type, headers, created_at)
    select 0, -n, md5('m' || n)::uuid, 'paid', '{"id":4711}', 'text', 'application/json', '{}', now() ${each};
    insert into inbox (id, consumer, source, message_id, fingerprint, expires_at)
    select gen_random_uuid(), 'consumer-' || n % 20, '', md5('m' || n)::uuid, sha256(n::text::bytea),
      now() + interval '14 days' + n * interval '1 millisecond' ${each};
    reset search_path`)
  await pool.query('vacuum analyze')
}
