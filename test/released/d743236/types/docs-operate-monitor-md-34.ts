import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import { prometheus } from 'effectively-once/prometheus'
import pg from 'pg'
import promClient from 'prom-client'

const once = createOnce({ store: postgres(new pg.Pool({ connectionTimeoutMillis: 10_000 })) })
prometheus(once, promClient)

export {}
