import { EntitySchema, raw } from '@mikro-orm/core'
import { MikroORM } from '@mikro-orm/postgresql'
import { joinPool } from 'effectively-once/postgres'

const id = { type: 'number', primary: true }
const text = { type: 'string' }
const Orders = new EntitySchema({ name: 'Orders', properties: { id, customer: text } })
const Items = new EntitySchema({ name: 'Items', properties: { id, orderId: { type: 'number' }, article: text } })
const Visits = new EntitySchema({ name: 'Visits', properties: { id, customer: text } })
const Stock = new EntitySchema({
  name: 'Stock',
  properties: { article: { type: 'string', primary: true }, pieces: { type: 'number' } },
})

export async function openShop(pool, clientUrl) {
  const orm = joinPool(await MikroORM.init({ clientUrl, entities: [Orders, Items, Visits, Stock] }), pool)
  return async ({ customer, articles }) => {
    const em = orm.em.fork()
    em.create(Visits, { customer })
    await em.flush()
    return await em.transactional(async (tx) => {
      const order = tx.create(Orders, { customer })
      await tx.flush()
      for (const article of articles) {
        tx.create(Items, { orderId: order.id, article })
        await tx.nativeUpdate(Stock, { article }, { pieces: raw('pieces - 1') })
      }
      return order.id
    })
  }
}
