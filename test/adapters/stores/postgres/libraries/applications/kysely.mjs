import { Kysely, PostgresDialect } from 'kysely'

export function openShop(pool) {
  const db = new Kysely({ dialect: new PostgresDialect({ pool }) })
  return async ({ customer, articles }) => {
    await db.insertInto('visits').values({ customer }).execute()
    return await db.transaction().execute(async (trx) => {
      const { id } = await trx.insertInto('orders').values({ customer }).returning('id').executeTakeFirstOrThrow()
      for (const article of articles) {
        await trx.insertInto('items').values({ order_id: id, article }).execute()
        const taken = trx.updateTable('stock').set((eb) => ({ pieces: eb('pieces', '-', 1) }))
        await taken.where('article', '=', article).execute()
      }
      return id
    })
  }
}
