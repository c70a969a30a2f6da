import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pglite } from 'effectively-once/pglite'
import { explore, fakeProvider, passTime } from 'effectively-once/testing'
import type pg from 'pg'
import { openService, TABLES } from './subscriptions.ts'

// #region explore
test('each payment is booked or refunded', async ({ signal }) => {
  await explore({
    tables: TABLES,
    async provider() {
      const provider = await fakeProvider()
      provider.fault({ kind: 'declined', reference: 'ann:0', times: 2 })
      return provider
    },
    app: ({ pool, provider }) => openService(pool, provider.url, () => {}),
    start: ({ request, subscribe }) => request('subscribe-ann', (tx) => subscribe(tx, 'ann')),
    possible: {
      cancel: ({ request, cancel }) => request('cancel-ann', (tx) => cancel(tx, 'ann')),
      async paysByHand({ request, onPaid }, provider) {
        const init = { method: 'POST', headers: { 'idempotency-key': 'by-hand' }, body: '{"amount":900}' }
        const { id } = (await (await fetch(`${provider.url}/charges`, init)).json()) as { id: string }
        await request(crypto.randomUUID(), (tx) => onPaid(tx, 'ann:0', id))
      },
    },
    async check({ query, provider }) {
      const refunded = provider
        .effects()
        .flatMap(({ path, reference }) => (path === '/refunds' ? [String(reference)] : []))
      const booked = (await query<{ payment: string }>('select payment from invoices')).map(({ payment }) => payment)
      const paid = provider.effects().flatMap(({ path, id }) => (path === '/charges' ? [id] : []))
      assert.deepEqual([...booked, ...refunded].sort(), paid.sort())
    },
    forMs: { days: 30 }, // a subscription never ends by itself
    faultsMax: 1,
    signal,
  })
})
// #endregion

test('a year has a trial, twelve invoices and three reminders before an unpaid end', async (t) => {
  const pool = pglite<pg.Pool>(undefined, { quiet: true })
  const provider = await fakeProvider()
  const mails: string[] = []
  const { once, request, subscribe } = openService(pool, provider.url, (invoice) => void mails.push(invoice))
  t.after(() => once.close().then(() => Promise.all([pool.end(), provider.stop()])))
  await once.migrate()
  await pool.query(TABLES)
  await once.work()
  provider.fault({ kind: 'declined', reference: 'ann:12', times: 4 })
  await request('subscribe-ann', (tx) => subscribe(tx, 'ann'))

  const after = async (days: number) => {
    await passTime(once, { days })
    return [provider.count(), mails.length, (await pool.query('select state from subscriptions')).rows[0].state]
  }
  assert.deepEqual(await after(13), [0, 0, 'active'])
  assert.deepEqual(await after(2), [1, 0, 'active'])
  assert.deepEqual(await after(350), [12, 0, 'active'])
  assert.deepEqual(await after(20), [12, 3, 'active'])
  assert.deepEqual(await after(10), [12, 3, 'unpaid'])
})
