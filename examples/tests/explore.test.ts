// #region explore
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { explore, fakeProvider } from 'effectively-once/testing'
import { openShop } from './booking.ts'

test('a seat is sold and paid, or free and refunded', async ({ signal }) => {
  await explore({
    tables: 'create table seats (id text primary key, state text)',
    provider: () => fakeProvider(),
    app: ({ pool, provider }) => openShop(pool, provider.url), // returns { once, booking }
    start: ({ booking }) => booking.add({ order: 'order-7', seat: 'A1' }),
    possible: { cancel: ({ booking }) => booking.cancel('order-7') },
    async check({ query, provider }) {
      const calls = (path: string) => provider.effects().filter((one) => one.path === path).length
      const paid = calls('/charges') - calls('/refunds')
      const [{ state } = { state: 'free' }] = await query('select state from seats')
      assert.ok(state === ['free', 'sold'][paid], `${paid} paid, and the seat is ${state}`)
    },
    signal,
  })
})
// #endregion
