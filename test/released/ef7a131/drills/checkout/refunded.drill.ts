/** The webhook arrives after the time-out, so both the compensation and the route start the refund. */
import { defineDrill } from 'effectively-once/testing'
import { provider, setUp, startShop, TIMES } from './order.ts'

export default defineDrill({
  ...TIMES,
  setUp,
  provider,
  async start(world) {
    const shop = await startShop(world, 0)
    return async () => {
      await shop.checkout.run(shop.checkout.job({ order: 'order-1', seat: 'A1', cents: 4200 }))
      // Without the webhook, only the compensation would start it.
      if (!(await shop.hasStarted(shop.refund))) return
      const id = await shop.deliverWebhook()
      await shop.refund.run(shop.refund.job({ id }))
    }
  },
  effects: {
    payments: ({ provider }) => provider.standIn.intents.length,
    'released seats': `select count(*) from orders where state = 'released'`,
    refunds: ({ provider }) => provider.standIn.refunds.length,
    'refund jobs': `select count(*) from effectively_once.operation where kind = 'payment.refund'`,
  },
})
