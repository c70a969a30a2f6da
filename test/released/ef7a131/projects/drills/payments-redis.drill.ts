import { defineDrill, fakeProvider } from 'effectively-once/testing'
import { Redis } from 'ioredis'

export default defineDrill({
  redis: true,
  provider: () => fakeProvider(),

  start({ redisUrl, providerUrl }) {
    const redis = new Redis(redisUrl)
    return async ({ id, cents }: { id: string; cents: number }) => {
      const mine = await redis.set(`payment:${id}`, 'taken', 'EX', 300, 'NX')
      if (mine === null) return // another worker has it, or it is done
      const body = JSON.stringify({ amount: cents, currency: 'eur' })
      const answer = await fetch(`${providerUrl}/v1/charges`, { method: 'POST', body })
      if (!answer.ok) throw new Error(`the provider answers ${answer.status}`)
      await redis.rpush('receipts', id)
    }
  },

  deliver: { job: { id: 'job-1', cents: 4200 } },
  effects: {
    charges: ({ provider }) => provider.count(),
    async receipts({ redisUrl }) {
      const redis = new Redis(redisUrl)
      return redis.llen('receipts').finally(() => redis.disconnect())
    },
  },
})
