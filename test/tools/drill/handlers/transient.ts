/** Publishes a message that does not survive a restart of the broker, and relies on the confirm. */
import amqp from 'amqplib'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  start:
    ({ amqpUrl }) =>
    async (job: { readonly id: string }) => {
      const connection = await amqp.connect(amqpUrl)
      connection.on('error', () => {})
      const channel = await connection.createConfirmChannel()
      channel.on('error', () => {})
      channel.sendToQueue('events', Buffer.from('{}'), { messageId: job.id })
      await channel.waitForConfirms()
    },
  deliver: { job: { id: 'event-1' } },
  effects: { queue: 'events' },
}

export default file
