
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import Fastify from 'fastify'
import { idempotency, onceOf } from 'effectively-once/fastify'
const app = Fastify()
const tenantOf = () => 'acme'
app.post('/orders', { ...idempotency(once, { scope: tenantOf }) }, async (request, reply) => {
  const { rows } = await onceOf(once, request).tx.query('insert into orders default values returning id')
  return reply.code(201).send(rows[0])
})

export {}
