/** A worker that is killed in the middle of its call to a provider. Prints the trace and the id of its job before. */
import { writeSync } from 'node:fs'
import * as api from '@opentelemetry/api'
import pg from 'pg'
import { openTelemetry } from '../../../src/adapters/otel/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { readsKey } from '../reads-key.ts'
import { registerTracing } from '../tracer-provider.ts'

registerTracing()
const once = createOnce({ store: postgres(new pg.Pool({ connectionString: process.argv[2] })), quiet: true })
openTelemetry(once, api)
const pay = once.define('order.pay', {
  async handler(op) {
    const call = () => {
      writeSync(1, `${api.trace.getActiveSpan()?.spanContext().traceId} ${op.id}`)
      process.kill(process.pid, 'SIGKILL')
    }
    await op.effect('charge', { request: 1, call: readsKey(call), delivery: 'keyed' })
  },
})
await once.worker({ kinds: [pay] }).start()
