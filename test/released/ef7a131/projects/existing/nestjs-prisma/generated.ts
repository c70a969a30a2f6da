// Stands for the client that `prisma generate` writes. It runs on Prisma's own runtime.
import type { PrismaPg } from '@prisma/adapter-pg'
import { prismaClientOf } from '../../../test/adapters/stores/postgres/libraries/applications/prisma-client.mjs'

interface Client {
  orders: { create(args: { data: { customer: string } }): Promise<{ id: number }> }
  items: { createMany(args: { data: { order_id: number; article: string }[] }): Promise<unknown> }
}

const ID = 'id Int @id @default(autoincrement())'

export const PrismaClient = prismaClientOf({
  orders: [ID, 'customer String'],
  items: [ID, 'order_id Int', 'article String'],
}) as unknown as new (options: {
  adapter: PrismaPg
}) => Client
