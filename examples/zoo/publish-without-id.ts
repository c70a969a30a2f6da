/** The message has no id: if its job is repeated, the consumer cannot know whether the second one is a copy or new. */
import { defineDrill } from 'effectively-once/testing'
import { channelOf } from './broker.ts'

export default defineDrill({
  async start({ amqpUrl }) {
    const channel = await channelOf(amqpUrl)
    return async ({ customer, points }: { customer: string; points: number }) => {
      channel.sendToQueue('points', Buffer.from(JSON.stringify({ customer, points })), { persistent: true })
      await channel.waitForConfirms()
    }
  },
  deliver: { job: { orderId: 'order-1', customer: 'anna', points: 42 } },
  effects: { queue: 'points' },
})
