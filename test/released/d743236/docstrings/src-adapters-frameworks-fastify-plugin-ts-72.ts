
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import Fastify, { type FastifyRequest } from 'fastify'
import { idempotencyPlugin } from 'effectively-once/fastify/plugin'
const app = Fastify()
declare function placeOrder(): Promise<object>
await app.register(idempotencyPlugin(once, { scope: (request: FastifyRequest) => request.hostname }))
app.post('/orders', { config: { idempotent: true } }, placeOrder)

export {}
