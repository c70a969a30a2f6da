
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { outside } from 'effectively-once'
// The class stands for the client that Prisma 7 generates. test/adapters/stores/postgres/libraries uses the real one.
declare class PrismaClient {
  order: { create(args: { data: object }): Promise<{ id: string }> }
  $connect(): Promise<void>
  $queryRawUnsafe(query: string, ...values: unknown[]): Promise<unknown>
  $executeRawUnsafe(query: string, ...values: unknown[]): Promise<number>
  $transaction<T>(work: (tx: Omit<PrismaClient, '$connect' | '$transaction'>) => Promise<T>): Promise<T>
}
declare const prisma: PrismaClient, data: object, reason: string
const confirmation = once.define('order.confirm', { key: (order: { id: string }) => order.id, handler: async () => {} })

{
await prisma.$transaction(async (tx) => {
  const order = await tx.order.create({ data })
  await once.in(tx).outbox.add({ topic: 'order.created.v1', payload: { id: order.id } })
  await confirmation.startIn(tx, confirmation.job({ id: order.id }))
})
}

export {}
