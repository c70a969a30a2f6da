
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { type KafkaClient, kafkaTopic } from 'effectively-once/kafka'
declare const client: KafkaClient, registry: { decode(bytes: Buffer): Promise<unknown> }, handle: () => void

{
once.consumer({
  name: 'billing',
  source: kafkaTopic(client, 'payments', { group: 'billing', idFromOffset: true }),
  decode: (bytes) => (bytes.length === 0 ? null : registry.decode(bytes)),
  identify: (_, body) => (body() as { eventId: string } | null)?.eventId,
  handle,
})
}

export {}
