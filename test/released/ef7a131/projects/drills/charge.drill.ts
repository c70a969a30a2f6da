import { defineDrill, fakeProvider } from 'effectively-once/testing'

export default defineDrill({
  provider: () => fakeProvider(),
  start({ providerUrl }) {
    return async ({ orderId, cents }: { orderId: string; cents: number }) => {
      const answer = await fetch(`${providerUrl}/v1/charges`, {
        method: 'POST',
        headers: { 'idempotency-key': `charge-${orderId}` }, // without it: DUPLICATE
        body: JSON.stringify({ amount: cents, currency: 'eur' }),
      })
      if (!answer.ok) throw new Error(`the provider answers ${answer.status}`)
    }
  },
  deliver: { job: { orderId: 'order-1', cents: 4200 } },
  effects: ({ provider }) => provider.count(),
})
