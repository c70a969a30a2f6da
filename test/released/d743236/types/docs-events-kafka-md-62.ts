
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { type KafkaClient, kafkaTopic } from 'effectively-once/kafka'
declare const client: KafkaClient, registry: { decode(bytes: Buffer): Promise<unknown> }, handle: () => void

{
const source = kafkaTopic(client, 'orders', { group: 'mails', startAt: 'now' })
}

export {}
