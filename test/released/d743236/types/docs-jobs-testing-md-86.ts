
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { type ExploreOptions, explore, type FakeProvider } from 'effectively-once/testing'
declare const options: ExploreOptions<{ once: object; web: object }, FakeProvider>
declare const hooks: { sign(event: object): unknown }

{
await explore({
  ...options,
  customers: 2,
  start: ({ web }, _, { post, customer }) => post(web, '/orders', { buyer: customer, item: 'lamp' }),
  expected: {
    shipped: ({ web }, _, { post, customer }) =>
      post(web, '/hooks', hooks.sign({ type: 'shipped', data: { buyer: customer } })),
  },
})
}

export {}
