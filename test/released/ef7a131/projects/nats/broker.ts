/** NATS JetStream for a relay. A message goes to the subject `PREFIX.TOPIC`. */
import { JetStreamApiError, jetstream } from '@nats-io/jetstream'
import { headers } from '@nats-io/transport-node'
import type { Broker, OutgoingMessage, PublishResult } from 'effectively-once'
import { batchPublisher, headersOf, reasonOf } from 'effectively-once/brokers'
import { open } from './connect.ts'

// #region broker
export const natsBroker = (servers: string, prefix: string): Broker => ({
  name: 'nats',
  openPublisher: (options) =>
    batchPublisher(
      {
        connect: (session) => open(servers, session),
        close: (nats) => nats.close(),
        encode: (message) => ({ wire: wireOf(message), destination: prefix, bytes: message.payload.length }),
        send(nats, batch) {
          const js = jetstream(nats, { timeout: options.publishTimeoutMs })
          return Promise.all(
            batch.map(({ topic, payload, sent }) =>
              js.publish(`${prefix}.${topic}`, payload, sent).then(() => ({ kind: 'confirmed' }) as const, resultOf),
            ),
          )
        },
        sendsOnce: true,
        batchMax: 500,
        batchBytesMax: 4_000_000,
      },
      options,
    ),
})

function wireOf(message: OutgoingMessage) {
  const sent = { msgID: message.id, headers: headers() }
  for (const [name, value] of Object.entries(headersOf(message))) {
    // `Nats-Rollup` would delete earlier messages.
    if (/^nats-/i.test(name)) throw new Error('Nats-* headers are reserved')
    sent.headers.set(name, value)
  }
  return { ...message, sent }
}

function resultOf(error: Error): PublishResult {
  if (error.name === 'JetStreamNotEnabled') return { kind: 'returned', reason: 'no stream answers' }
  if (error instanceof JetStreamApiError) return { kind: 'refused', reason: reasonOf(error) }
  return { kind: error.name.startsWith('Invalid') ? 'invalid' : 'disconnected', reason: reasonOf(error) }
}
// #endregion
