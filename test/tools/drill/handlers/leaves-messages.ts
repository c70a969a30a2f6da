/** A correct job that leaves a message in a queue that the drill file does not name. The count shows what `start` found. */
import amqp from 'amqplib'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  async start({ amqpUrl }) {
    const channel = await (await amqp.connect(amqpUrl)).createConfirmChannel()
    const { messageCount } = await channel.assertQueue('unnamed')
    return async (): Promise<void> => {
      channel.sendToQueue('unnamed', Buffer.from('{}'))
      for (let ref = 0; ref <= messageCount; ref += 1)
        channel.sendToQueue('found', Buffer.from(JSON.stringify({ ref })))
      await channel.waitForConfirms()
    }
  },
  effects: { queue: 'found', id: 'body.ref' },
}

export default file
