
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { unprocessable } from 'effectively-once'
import { type AmqpConnect, rabbitmq } from 'effectively-once/rabbitmq'
declare const connect: AmqpConnect
declare const registry: { typeOf(schemaId: number): Promise<{ fromBuffer(bytes: Buffer): unknown }> }

{
const relay = once.relay({ broker: rabbitmq(connect, { exchange: 'events' }) })
await relay.start()
process.once('SIGTERM', () => void relay.stop())
}

export {}
