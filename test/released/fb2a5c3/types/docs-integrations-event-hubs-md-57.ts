
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const source: import('effectively-once').Source, handle: () => void
{
/** An AMQP string starts with 0xa1 and one byte for its length, or with 0xb1 and four. */
function amqpText(value: unknown): string | undefined {
  if (typeof value === 'string') return value // from a Kafka producer
  if (!(value instanceof Uint8Array) || (value[0] !== 0xa1 && value[0] !== 0xb1)) return undefined
  return new TextDecoder().decode(value.subarray(value[0] === 0xa1 ? 2 : 5))
}

once.consumer({
  name: 'billing',
  source,
  handle,
  identify: ({ headers }) => amqpText(headers['eventId']),
  typeOf: ({ headers }) => amqpText(headers['eventType']) ?? 'unknown',
})
}

export {}
