/**
 * Child: a relay or a consumer in its own process. It sends `ready`; on `stop` it stops and reports its peak memory.
 *
 * @module
 */

import { readFileSync } from 'node:fs'
import pg from 'pg'
import { brokerAt, sourceAt } from './adapters.ts'
import { applyBatch } from './projection.ts'
import { core, stores } from './subject.ts'

const [, , role, databaseUrl, brokerUrl = '', queue = ''] = process.argv
const pool = new pg.Pool({ connectionString: databaseUrl, max: 5, pipeline: true })
const once = core.createOnce({ store: stores.postgres(pool) })

const running =
  role === 'relay'
    ? once.relay({ broker: brokerAt(brokerUrl) })
    : once.consumer({
        name: 'bench',
        source: sourceAt(brokerUrl, queue),
        handleBatch: applyBatch,
        batchMax: 500,
        prefetch: 2_000,
      })
await running.start()
process.send?.({ kind: 'ready' })
process.once('message', () => {
  void running
    .stop()
    .then(() => pool.end())
    .then(() => process.send?.({ kind: 'stopped', peakMiB: peakMiB() }, () => process.exit(0)))
})
process.once('disconnect', () => process.exit(1))

function peakMiB(): number {
  const status = readFileSync('/proc/self/status', 'utf8')
  return Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1] ?? process.resourceUsage().maxRSS) / 1_024
}
