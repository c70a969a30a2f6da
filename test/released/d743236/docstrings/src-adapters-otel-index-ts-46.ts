
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import * as api from '@opentelemetry/api'
import { openTelemetry } from 'effectively-once/otel'
openTelemetry(once, api) // after import * as api from '@opentelemetry/api'

export {}
