
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { openTelemetry } from 'effectively-once/otel'
import * as api from '@opentelemetry/api'
declare const tracker: { captureException(error: unknown, context: { tags: Record<string, string> }): void }

{
const once = createOnce({
  store: postgres(pool),
  logger: console,
  onError: (error, about) => tracker.captureException(error, { tags: about }),
  errorDetails: true,
})
}

export {}
