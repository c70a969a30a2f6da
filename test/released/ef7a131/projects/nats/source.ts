/** NATS JetStream for a consumer: a durable pull consumer that exists already. */
import { type Consumer, type JsMsg, jetstream } from '@nats-io/jetstream'
import { millis, type NatsConnection } from '@nats-io/transport-node'
import type { Source } from 'effectively-once'
import { deliveryOf, pullSubscription, type Receiver } from 'effectively-once/brokers'
import { open } from './connect.ts'

interface Reading {
  readonly nats: NatsConnection
  readonly consumer: Consumer
  readonly lockMs: number
}

// #region source
export function natsSource(servers: string, stream: string, name: string): Source {
  const receiver: Receiver<Reading, JsMsg> = {
    async connect(session) {
      const nats = await open(servers, session)
      const consumer = await jetstream(nats).consumers.get(stream, name)
      const { config } = await consumer.info(true)
      if (config.ack_policy !== 'explicit') throw new Error('ack_policy must be explicit')
      session.warn('limit', config.max_deliver === -1 ? undefined : 'Set max_deliver to -1, or messages get lost.')
      return { nats, consumer, lockMs: millis(config.ack_wait ?? 30e9) }
    },
    close: ({ nats }) => nats.close(),
    receive: async ({ consumer, lockMs }, count, signal) =>
      (await pull(consumer, count, signal)).map((handle) => ({ handle, lockMs, delivery: read(handle, name) })),
    ack: answer('ack'),
    release: answer('nak'),
    renew: answer('working'),
  }
  return { name, subscribe: (options, signal) => pullSubscription(receiver, options, signal) }
}

function answer(word: 'ack' | 'nak' | 'working') {
  return async ({ nats }: Reading, messages: readonly JsMsg[]) => {
    for (const message of messages) message[word]()
    await nats.flush()
    return [] // NATS refuses none
  }
}
// #endregion

/** A fetch ends only when it is full or expires. So wait for one message, which says how many follow. */
async function pull(consumer: Consumer, count: number, signal: AbortSignal): Promise<JsMsg[]> {
  const messages: JsMsg[] = []
  // Short, and never stopped: NATS 2.9 holds a released message back for `ack_wait` if a request was abandoned.
  const fetch = async (max_messages: number) => {
    for await (const message of await consumer.fetch({ max_messages, expires: 1_000 })) messages.push(message)
  }
  try {
    await fetch(1)
    const more = Math.min(count - 1, messages[0]?.info.pending ?? 0)
    if (more > 0 && !signal.aborted) await fetch(more)
  } catch (error) {
    // A server that is slow for a second must not cost the connection.
    if (!String(error).includes('heartbeats missed')) throw error
  }
  return messages
}

function read(message: JsMsg, source: string) {
  const { data, headers, subject, redelivered, info } = message
  return deliveryOf({
    body: data,
    headers: Object.fromEntries(headers?.keys().map((name) => [name, headers.last(name)]) ?? []),
    messageId: headers?.last('Nats-Msg-Id') || undefined,
    topic: subject,
    source,
    redelivered,
    deliveryCount: info.deliveryCount - 1,
    seenAtMs: message.time.getTime(),
  })
}
