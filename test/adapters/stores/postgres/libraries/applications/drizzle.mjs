import { eq, sql } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable, serial, text } from 'drizzle-orm/pg-core'

const orders = pgTable('orders', { id: serial().primaryKey(), customer: text() })
const items = pgTable('items', { id: serial().primaryKey(), order_id: integer(), article: text() })
const stock = pgTable('stock', { article: text().primaryKey(), pieces: integer() })
const visits = pgTable('visits', { id: serial().primaryKey(), customer: text() })

export function openShop(pool) {
  const db = drizzle(pool)
  return async ({ customer, articles }) => {
    await db.insert(visits).values({ customer })
    return await db.transaction(async (tx) => {
      const [{ id }] = await tx.insert(orders).values({ customer }).returning()
      for (const article of articles) {
        await tx.insert(items).values({ order_id: id, article })
        const pieces = sql`${stock.pieces} - 1`
        await tx.update(stock).set({ pieces }).where(eq(stock.article, article))
      }
      return id
    })
  }
}
