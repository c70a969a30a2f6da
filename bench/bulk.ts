/**
 * Bulk: the rates at which `once.admin.bulk` counts and redrives quarantined messages, and the memory that it keeps.
 *
 * @module
 */

import { startDatabase } from './database.ts'
import { type Result, valueResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const FILL = {
  inbox: `insert into effectively_once.inbox_quarantine
      (mark_id, consumer, message_id, source, fingerprint, reason, queue, topic, transport, body, received_at)
    select gen_random_uuid(), 'billing', n, '', sha256(n::text::bytea), 'exhausted', 'orders', 'paid', '{}', '{}', now()
    from generate_series(1, $1::int) n`,
  outbox: `insert into effectively_once.outbox_quarantine
      (lane, seq, id, topic, payload, encoding, content_type, headers, created_at, reason)
    select 0, n, gen_random_uuid(), 'paid', '{}', 'text', 'application/json', '{}', now(), 'invalid'
    from generate_series(1, $1::int) n`,
}

export async function bulkSuite({ say, messages = 1_000_000 }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    const pool = database.pool({ pipeline: true })
    const once = core.createOnce({ store: stores.postgres(pool), quiet: true })
    await once.migrate()
    const results: Result[] = []
    for (const part of ['inbox', 'outbox'] as const) {
      await pool.query(FILL[part], [messages])
      await pool.query('vacuum analyze')
      const record = (name: string, value: number, unit: string, direction: Result['direction']) =>
        results.push(
          valueResult(
            { name: `bulk-${part}-${name}`, value, unit, direction, quartiles: [value, value], pairs: 1 },
            say,
          ),
        )
      const beganMs = performance.now()
      let countedMs = 0
      // The lowest heap of each half shows what survives a collection.
      const heap = { early: Infinity, late: Infinity }
      const onProgress = ({ done }: { readonly done: number }) => {
        countedMs ||= performance.now()
        const half = done < messages / 2 ? 'early' : 'late'
        heap[half] = Math.min(heap[half], process.memoryUsage().heapUsed)
      }
      const options = { actor: 'bench', reason: 'bench', perSecond: 100_000, onProgress }
      const { done } = await once.admin.bulk('redrive', { of: part }, options)
      if (done !== messages) throw new Error(`${done} of ${messages} messages were redriven`)
      record('count', Math.round((1_000 * done) / (countedMs - beganMs)), 'rows/s', 'higher')
      record('redrive', Math.round((1_000 * done) / (performance.now() - countedMs)), 'rows/s', 'higher')
      record('heap-growth', Math.round((heap.late - heap.early) / 2 ** 20), 'MiB', 'lower')
    }
    return { durable: database.durable, versions: { postgres: database.version }, results }
  } finally {
    await database.stop()
  }
}
