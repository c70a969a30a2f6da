
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { z } from 'zod'
declare const sendInvoice: (op: unknown, cents: number, at: Date) => Promise<void>
declare const add: (tx: pg.PoolClient, cents: number) => Promise<void>
{
const Order = z.object({ id: z.int(), cents: z.int().positive(), placedAt: z.date().default(() => new Date()) })

const invoice = once.define('order.invoice', {
  schema: Order,
  key: (order) => order.id,
  handler: (op, order) => sendInvoice(op, order.cents, order.placedAt), // the output type
})
await invoice.add({ id: 7, cents: 4200 }) // the input type

await once.listen({
  totals: { topics: ['order.placed'], schema: Order, handle: ({ tx, message }) => add(tx, message.body.cents) },
})
}

export {}
