
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import amqp from 'amqplib'
declare const urls: string[]

{
let turn = 0
const connect = () => amqp.connect(urls[turn++ % urls.length] ?? '', { timeout: 10_000 })
}

export {}
