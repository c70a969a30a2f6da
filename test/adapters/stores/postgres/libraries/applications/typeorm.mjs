import { joinPool } from 'effectively-once/postgres'
import { DataSource, EntitySchema } from 'typeorm'

const id = { type: 'int', primary: true, generated: 'increment' }
const text = { type: 'text' }
const Orders = new EntitySchema({ name: 'orders', columns: { id, customer: text } })
const Items = new EntitySchema({ name: 'items', columns: { id, order_id: { type: 'int' }, article: text } })
const Visits = new EntitySchema({ name: 'visits', columns: { id, customer: text } })
const Stock = new EntitySchema({
  name: 'stock',
  columns: { article: { type: 'text', primary: true }, pieces: { type: 'int' } },
})

export async function openShop(pool, url) {
  const db = joinPool(new DataSource({ type: 'postgres', url, entities: [Orders, Items, Visits, Stock] }), pool)
  await db.initialize()
  return async ({ customer, articles }) => {
    await db.getRepository(Visits).save({ customer })
    return await db.transaction(async (manager) => {
      const order = await manager.getRepository(Orders).save({ customer })
      for (const article of articles) {
        await manager.getRepository(Items).save({ order_id: order.id, article })
        await manager.getRepository(Stock).decrement({ article }, 'pieces', 1)
      }
      return order.id
    })
  }
}
