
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
async function decode(bytes: Buffer) {
  if (bytes.length === 0) return null // a tombstone; in Protobuf, an empty body is a valid message
  if (bytes.length < 5 || bytes[0] !== 0) throw unprocessable('no schema id')
  const type = await registry.typeOf(bytes.readUInt32BE(1))
  try {
    return type.fromBuffer(bytes.subarray(5))
  } catch (cause) {
    throw unprocessable('not Avro', { cause })
  }
}
}

export {}
