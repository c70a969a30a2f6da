
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { type ExploreOptions, explore, type FakeProvider } from 'effectively-once/testing'
type Shop = { once: object; onPaidWebhook(event: { id: string; payment: string }): Promise<void> }
declare const options: ExploreOptions<Shop, FakeProvider>, openNextShop: (pool: pg.Pool, url: string) => Shop
{
await explore({
  ...options,
  expected: {
    async paid({ onPaidWebhook }, provider) {
      // The customer pays only once, however often the webhook comes.
      const init = { method: 'POST', headers: { 'idempotency-key': 'customer' }, body: '{"amount":4200}' }
      const payment = (await (await fetch(`${provider.url}/charges`, init)).json()) as { id: string }
      await onPaidWebhook({ id: crypto.randomUUID(), payment: payment.id })
    },
  },
  next: ({ pool, provider }) => openNextShop(pool, provider.url),
})
}

export {}
