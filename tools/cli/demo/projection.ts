/**
 * Projection: the demo's consumer. One row for each message that was applied; nothing in the table forbids a second.
 *
 * @module
 */

import type { Consumer } from '../../../src/domain/inbox/options.ts'
import type { DemoServices } from './services.ts'

/** The result of one delivery. */
export interface Told {
  readonly messageId: string
  readonly result: string
}

/** Name under which deliveries are deduplicated. */
const CONSUMER = 'demo-projection'

export function projectingConsumer(services: DemoServices, schema: string, onConsumed: (told: Told) => void): Consumer {
  return services.once.consumer({
    name: CONSUMER,
    source: services.source,
    pollMs: 100,
    leaseMs: 1_500,
    handle: async ({ tx, message }) => {
      const { orderId } = message.body as { readonly orderId: string }
      await tx.query({
        text: `insert into "${schema}".projection (order_id, message_id) values ($1, $2)`,
        values: [orderId, message.id],
      })
    },
    onEvent: (event) => {
      if (event.event === 'applied' || event.event === 'duplicate')
        onConsumed({ messageId: event.id, result: event.event })
    },
  })
}
