import { PrismaPg } from '@prisma/adapter-pg'
import { joinPool } from 'effectively-once/postgres'
import { prismaClientOf } from './prisma-client.mjs'

const ID = 'id Int @id @default(autoincrement())'
const PrismaClient = prismaClientOf({
  orders: [ID, 'customer String'],
  items: [ID, 'order_id Int', 'article String'],
  visits: [ID, 'customer String'],
  stock: ['article String @id', 'pieces Int'],
})

export function openShop(pool) {
  const transactionOptions = { maxWait: 30_000, timeout: 30_000 }
  const prisma = joinPool(new PrismaClient({ adapter: new PrismaPg(pool), transactionOptions }), pool)
  return async ({ customer, articles }) => {
    await prisma.visits.create({ data: { customer } })
    return await prisma.$transaction(async (tx) => {
      const { id } = await tx.orders.create({ data: { customer } })
      for (const article of articles) {
        await tx.items.create({ data: { order_id: id, article } })
        await tx.stock.update({ where: { article }, data: { pieces: { decrement: 1 } } })
      }
      return id
    })
  }
}
