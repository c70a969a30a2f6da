/** Only a unique violation means that the ticket exists. Any other failure ends the outer transaction too. */
import { defineDrill } from 'effectively-once/testing'
import { DataSource, EntitySchema } from 'typeorm'

const UNIQUE_VIOLATION = '23505'

const Order = new EntitySchema<{ id: string; state: string }>({
  name: 'orders',
  columns: { id: { type: 'text', primary: true }, state: { type: 'text' } },
})
const Ticket = new EntitySchema<{ order_id: string }>({
  name: 'tickets',
  columns: { order_id: { type: 'text', primary: true } },
})

export default defineDrill({
  setUp: `create table orders (id text primary key, state text not null);
    create table tickets (order_id text primary key);
    insert into orders values ('order-1', 'paid')`,
  async start({ databaseUrl }) {
    const source = await new DataSource({ type: 'postgres', url: databaseUrl, entities: [Order, Ticket] }).initialize()
    return ({ orderId }: { orderId: string }) =>
      source.transaction(async (outer) => {
        try {
          await outer.transaction((inner) => inner.insert(Ticket, { order_id: orderId }))
        } catch (error) {
          if ((error as { code?: string }).code !== UNIQUE_VIOLATION) throw error
        }
        await outer.update(Order, { id: orderId }, { state: 'issued' })
      })
  },
  deliver: { job: { orderId: 'order-1' } },
  effects: { issued: `select count(*) from orders where state = 'issued'`, tickets: 'select count(*) from tickets' },
})
