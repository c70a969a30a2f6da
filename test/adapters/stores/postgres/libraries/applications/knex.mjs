import { joinPool } from 'effectively-once/postgres'
import Knex from 'knex'

export function openShop(pool, url) {
  const knex = joinPool(Knex({ client: 'pg', connection: url }), pool)
  return async ({ customer, articles }) => {
    await knex('visits').insert({ customer })
    return await knex.transaction(async (trx) => {
      const [{ id }] = await trx('orders').insert({ customer }).returning('id')
      for (const article of articles) {
        await trx('items').insert({ order_id: id, article })
        await trx('stock').where({ article }).decrement('pieces', 1)
      }
      return id
    })
  }
}
