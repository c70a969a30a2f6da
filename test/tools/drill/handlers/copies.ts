/** A job that publishes the same message twice to each of its queues. */
import amqp from 'amqplib'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const QUEUES = {
  'no-id': {},
  'empty-id': { messageId: '' },
  'other-header': { headers: { 'tenant-id': 't-1' } },
  id: { messageId: 'm-1' },
  'id-header': { headers: { 'x-event-id': 7 } },
}

const file: DrillFile = {
  async start({ amqpUrl }) {
    const channel = await (await amqp.connect(amqpUrl)).createConfirmChannel()
    return async (): Promise<void> => {
      for (const [queue, options] of [...Object.entries(QUEUES), ...Object.entries(QUEUES)]) {
        channel.sendToQueue(queue, Buffer.from('{"order":1}'), options)
      }
      await channel.waitForConfirms()
    }
  },
  effects: Object.fromEntries(Object.keys(QUEUES).map((queue) => [queue, { queue }])),
}

export default file
