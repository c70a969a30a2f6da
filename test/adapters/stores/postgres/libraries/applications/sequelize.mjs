import { joinPool } from 'effectively-once/postgres'
import { DataTypes, Sequelize } from 'sequelize'

const { INTEGER, TEXT } = DataTypes

export function openShop(pool, url) {
  const define = { timestamps: false, freezeTableName: true }
  const sequelize = joinPool(new Sequelize(url, { logging: false, define }), pool)
  const Order = sequelize.define('orders', { customer: TEXT })
  const Item = sequelize.define('items', { order_id: INTEGER, article: TEXT })
  const Visit = sequelize.define('visits', { customer: TEXT })
  const Stock = sequelize.define('stock', { article: { type: TEXT, primaryKey: true }, pieces: INTEGER })
  return async ({ customer, articles }) => {
    await Visit.findOrCreate({ where: { customer } })
    return await sequelize.transaction(async (transaction) => {
      const { id } = await Order.create({ customer }, { transaction })
      for (const article of articles) {
        await Item.create({ order_id: id, article }, { transaction })
        await Stock.decrement('pieces', { where: { article }, transaction })
      }
      return id
    })
  }
}
