/** The id comes from the cause of the message, so every copy has the same one. The consumer must skip ids that it knows. */
import { defineDrill } from 'effectively-once/testing'
import { channelOf } from './broker.ts'

export default defineDrill({
  async start({ amqpUrl }) {
    const channel = await channelOf(amqpUrl)
    return async ({ orderId, customer, points }: { orderId: string; customer: string; points: number }) => {
      const options = { persistent: true, messageId: `points/${orderId}` }
      channel.sendToQueue('points', Buffer.from(JSON.stringify({ customer, points })), options)
      await channel.waitForConfirms()
    }
  },
  deliver: { job: { orderId: 'order-1', customer: 'anna', points: 42 } },
  effects: { queue: 'points' },
})
