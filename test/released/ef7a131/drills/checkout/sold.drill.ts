/** The webhook arrives while the job waits. */
import { isOnceError } from 'effectively-once'
import { defineDrill } from 'effectively-once/testing'
import { provider, setUp, startShop, TIMES } from './order.ts'

export default defineDrill({
  ...TIMES,
  setUp,
  provider,
  async start(world) {
    const shop = await startShop(world, 900_000)
    return async () => {
      const job = await shop.placeOrder()
      await shop.checkout.run(job).catch((error) => {
        if (!isOnceError(error, 'OPERATION_IN_PROGRESS')) throw error
      })
      await shop.deliverWebhook()
      await shop.checkout.run(job)
      if (!(await shop.hasStarted(shop.notice))) return
      await shop.notice.run(shop.notice.job({ type: 'order.sold', order: job.key }))
    }
  },
  effects: {
    payments: ({ provider }) => provider.standIn.intents.length,
    'sold seats without a refund': `select count(*) from orders where state = 'sold'
      and not exists (select from effectively_once.operation where kind = 'payment.refund')`,
    notices: ({ provider }) => provider.notices.size,
  },
})
