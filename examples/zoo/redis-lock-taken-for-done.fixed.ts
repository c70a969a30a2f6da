/** "Locked" means "try later", and "done" is written after the work. The provider's key covers a crash between the two. */
import { defineDrill, fakeProvider } from 'effectively-once/testing'
import { redisOf, withLock } from './redis.ts'

export default defineDrill({
  redis: true,
  provider: () => fakeProvider(),
  start({ redisUrl, providerUrl }) {
    const redis = redisOf(redisUrl)
    return ({ orderId, cents }: { orderId: string; cents: number }) =>
      withLock(redis, `charging:${orderId}`, async () => {
        if ((await redis.exists(`charged:${orderId}`)) === 1) return
        const answer = await fetch(`${providerUrl}/v1/charges`, {
          method: 'POST',
          headers: { 'content-type': 'application/json', 'idempotency-key': `charge-${orderId}` },
          body: JSON.stringify({ amount: cents, reference: orderId }),
        })
        if (!answer.ok) throw new Error(`the provider answered ${answer.status}`)
        // No expiry, because the provider forgets its keys after a while.
        await redis.set(`charged:${orderId}`, 'done')
      })
  },
  deliver: { job: { orderId: 'order-1', cents: 4200 } },
  effects: ({ provider }) => provider.count(),
})
