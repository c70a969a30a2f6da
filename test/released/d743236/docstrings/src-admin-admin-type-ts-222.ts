
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const id: string
const march = { fromMs: Date.parse('2026-03-01'), toMs: Date.parse('2026-04-01') }
const { differences } = await once.admin.compare([{ id: 'ch_1', amount: '12.50' }], { effect: 'charge', ...march })

export {}
