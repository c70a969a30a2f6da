/** "Process once" with a key in Redis: the key only says that a worker began. If it dies, the job is skipped as done. */
import { defineDrill, fakeProvider } from 'effectively-once/testing'
import { redisOf } from './redis.ts'

export default defineDrill({
  redis: true,
  provider: () => fakeProvider(),
  start({ redisUrl, providerUrl }) {
    const redis = redisOf(redisUrl)
    return async ({ orderId, cents }: { orderId: string; cents: number }) => {
      const isFirst = await redis.set(`charge:${orderId}`, 'processing', 'EX', 86_400, 'NX')
      if (isFirst === null) return
      try {
        const answer = await fetch(`${providerUrl}/v1/charges`, {
          method: 'POST',
          headers: { 'content-type': 'application/json', 'idempotency-key': `charge-${orderId}` },
          body: JSON.stringify({ amount: cents, reference: orderId }),
        })
        if (!answer.ok) throw new Error(`the provider answered ${answer.status}`)
      } catch (error) {
        await redis.del(`charge:${orderId}`)
        throw error
      }
    }
  },
  deliver: { job: { orderId: 'order-1', cents: 4200 } },
  effects: ({ provider }) => provider.count(),
})
