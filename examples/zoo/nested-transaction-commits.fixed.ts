/** The inner function gets the outer transaction, so both writes use one connection and one COMMIT. */
import { defineDrill } from 'effectively-once/testing'
import { DataTypes, Sequelize, type Transaction } from 'sequelize'

export default defineDrill({
  setUp: `create table orders (id text primary key, paid boolean not null);
    create table wallets (id text primary key, cents int not null);
    insert into orders values ('order-1', false);
    insert into wallets values ('anna', 50000)`,
  async start({ databaseUrl }) {
    const sequelize = new Sequelize(databaseUrl, { logging: false, define: { timestamps: false } })
    const id = () => ({ type: DataTypes.TEXT, primaryKey: true })
    const Order = sequelize.define('order', { id: id(), paid: DataTypes.BOOLEAN })
    const Wallet = sequelize.define('wallet', { id: id(), cents: DataTypes.INTEGER })
    await sequelize.authenticate()

    const debit = (wallet: string, cents: number, transaction: Transaction) =>
      Wallet.decrement({ cents }, { where: { id: wallet }, transaction })

    return ({ orderId, wallet, cents }: { orderId: string; wallet: string; cents: number }) =>
      sequelize.transaction(async (transaction) => {
        const [changed] = await Order.update({ paid: true }, { where: { id: orderId, paid: false }, transaction })
        if (changed === 1) await debit(wallet, cents, transaction)
      })
  },
  deliver: { job: { orderId: 'order-1', wallet: 'anna', cents: 4200 } },
  effects: { paid: 'select count(*) from orders where paid', debited: 'select (50000 - cents) / 4200 from wallets' },
})
