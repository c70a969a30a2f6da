import assert from 'node:assert/strict'
import { test } from 'node:test'
import { explore, fakeProvider } from 'effectively-once/testing'
import { hooks, openMarket, tables } from './market.ts'

test('the last lamp is sold at most once, and paid for', async () => {
  // #region market
  await explore({
    tables,
    provider: () => fakeProvider(),
    app: ({ pool, provider }) => openMarket(pool, provider.url), // calls once.listen
    customers: 2,
    start: ({ web }, _, { post, customer }) => post(web, '/orders', { buyer: customer, item: 'lamp' }),
    expected: {
      shipped: ({ web }, _, { post, customer }) =>
        post(web, '/hooks', hooks.sign({ type: 'shipped', data: { buyer: customer } })),
    },
    processing: {
      '/charges': ({ web }, _, { post, request, status }) =>
        post(web, '/hooks', hooks.sign({ type: 'settled', data: { ...request, status } })),
    },
    async check({ query, provider, listed }) {
      for (const job of listed) if (job.reason.includes('signal shipped')) job.accept() // this test also ships unsold orders
      const calls = (path: string) => provider.effects().filter((one) => one.path === path).length
      const sold = (await query('select from sales')).length
      assert.deepEqual([calls('/charges') - calls('/refunds'), calls('/transfers'), sold <= 1], [sold, sold, true])
    },
    faultsMax: 1,
  })
  // #endregion
})
