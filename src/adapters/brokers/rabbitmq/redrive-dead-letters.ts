/**
 * Redrive dead letters: moves messages from `<queue>.dead` back to their queue, on a connection of its own.
 *
 * A dead letter is acknowledged only after the broker has confirmed its copy. One moves at a time, so a crash repeats at most one.
 *
 * @module
 */

import type { DeadLetterQueue, Delivery } from '../../../contracts/broker/contract.ts'
import { bounded } from '../../../shared/waiting.ts'
import { within } from '../kit/bounded-wait.ts'
import { reasonOf } from '../kit/error-text.ts'
import type { AmqpConfirmChannel, AmqpMessage, AmqpPublishOptions, AmqpTag } from './amqp.ts'
import { dial, hangUp } from './channels.ts'
import { limitHeaderDepth } from './deep-headers.ts'
import { decode } from './message.ts'
import type { ConnectOptions } from './options.ts'

/** `CC` and `BCC` would send copies to other queues. The counts are those of the dead letters' queue. */
const DROPPED_HEADERS: ReadonlySet<string> = new Set(['CC', 'BCC', 'x-delivery-count', 'x-acquired-count'])

export async function openDeadLetters(queue: string, options: ConnectOptions): Promise<DeadLetterQueue> {
  const dead = `${queue}.dead`
  const lost = new AbortController()
  const ask = async <Answer>(question: Promise<Answer>) => {
    try {
      return await within('no answer', question, options.openTimeoutMs, lost.signal)
    } catch (error) {
      // Without its cause, which may quote the URL.
      throw new Error(`The dead letters in "${dead}" cannot be put back: ${reasonOf(error)}`)
    }
  }
  const connection = limitHeaderDepth(await ask(dial(options, lost.signal)))
  connection.on('error', (error) => lost.abort(error))
  try {
    const channel = await ask(connection.createConfirmChannel())
    channel.on('error', (error) => lost.abort(error))
    const [get, checkQueue] = [channel.get?.bind(channel), channel.checkQueue?.bind(channel)]
    if (get === undefined || checkQueue === undefined) throw new TypeError('The AMQP client lacks get or checkQueue')
    const publish = publisherOn(channel, queue)
    const taken = new WeakMap<Delivery, AmqpMessage>()
    return {
      count: (await ask(checkQueue(dead))).messageCount,
      async take() {
        const message = await ask(get(dead, { noAck: false }))
        if (message === false) return undefined
        const delivery = decode(message, queue)
        taken.set(delivery, message)
        return delivery
      },
      async putBack(delivery) {
        const message = taken.get(delivery) as AmqpMessage & AmqpTag
        await ask(publish(message))
        channel.ack(message)
      },
      async close() {
        // The channel first, because the close of the connection would overtake the last acknowledgement.
        await bounded(channel.close(), options.openTimeoutMs).catch(() => {})
        await hangUp(connection)
      },
    }
  } catch (error) {
    await hangUp(connection)
    throw error
  }
}

function publisherOn(channel: AmqpConfirmChannel, queue: string): (message: AmqpMessage) => Promise<void> {
  let settle: (fault?: string) => void = () => {}
  // A return comes before the confirm of its message.
  channel.on('return', () => settle(`there is no queue "${queue}"`))
  channel.on('nack', () => settle(`the queue "${queue}" refuses messages, and may be full`))
  channel.on('ack', () => settle())
  return ({ content, properties }) =>
    new Promise((resolve, reject) => {
      settle = (fault) => (fault === undefined ? resolve() : reject(new Error(fault)))
      const kept = Object.entries(properties.headers ?? {}).filter(([name]) => !DROPPED_HEADERS.has(name))
      // The broker refuses a `userId` that is not the user of this connection.
      const copy = { ...properties, headers: Object.fromEntries(kept), userId: undefined, mandatory: true }
      channel.publish('', queue, content, copy as unknown as AmqpPublishOptions)
    })
}
