/** Correct code that the zoo's handlers with a broker share: a channel and a consumer. */
import amqp, { type ChannelModel, type ConfirmChannel, type ConsumeMessage } from 'amqplib'

/** Connects. If the broker is lost, the process exits and its supervisor restarts it. */
export async function connectionOf(amqpUrl: string): Promise<ChannelModel> {
  const connection = await amqp.connect(amqpUrl)
  for (const end of ['error', 'close']) connection.on(end, () => process.exit(1))
  return connection
}

export async function channelOf(amqpUrl: string): Promise<ConfirmChannel> {
  return (await connectionOf(amqpUrl)).createConfirmChannel()
}

/** Hands each message of a queue to `handle`, which acknowledges it; when it fails, the message comes again. */
export async function consume(
  channel: ConfirmChannel,
  queue: string,
  handle: (message: ConsumeMessage) => Promise<void>,
): Promise<void> {
  await channel.prefetch(10)
  await channel.consume(queue, (message) => {
    if (message !== null) handle(message).catch(() => channel.nack(message))
  })
}

/** Publishes to a queue and waits for the broker's confirm. */
export function publish(channel: ConfirmChannel, queue: string, messageId: string, body: object): Promise<void> {
  return new Promise((resolve, reject) => {
    channel.sendToQueue(queue, Buffer.from(JSON.stringify(body)), { persistent: true, messageId }, (error) => {
      if (error === null || error === undefined) resolve()
      else reject(new Error('the broker did not take the message', { cause: error }))
    })
  })
}
