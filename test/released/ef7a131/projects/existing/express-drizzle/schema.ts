import { integer, pgTable, serial, text } from 'drizzle-orm/pg-core'

export const orders = pgTable('orders', { id: serial().primaryKey(), customer: text().notNull() })
export const items = pgTable('items', {
  id: serial().primaryKey(),
  orderId: integer('order_id').notNull(),
  article: text().notNull(),
})
