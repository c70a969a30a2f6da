/**
 * Queue depth: the counts that AMQP gives for a queue. It has none of unacknowledged messages.
 *
 * @module
 */

import type { Depth } from '../../../contracts/broker/contract.ts'
import { within } from '../kit/bounded-wait.ts'
import { reasonOf } from '../kit/error-text.ts'
import { onOwnChannel } from './amqp.ts'
import { dial, hangUp } from './channels.ts'
import type { ConnectOptions } from './options.ts'
import type { QueueSpec } from './topology.ts'

/** Asks on a connection of its own, and declares nothing. */
export async function depthOf(
  queue: string,
  spec: QueueSpec | undefined,
  options: ConnectOptions,
  signal: AbortSignal,
): Promise<Depth> {
  signal.throwIfAborted()
  try {
    const connection = await dial(options, signal)
    connection.on('error', () => {})
    const asking = onOwnChannel(connection, async (channel) => {
      const own = await channel.checkQueue?.(queue)
      const dead = spec?.deadLetterQueue && (await channel.checkQueue?.(spec.deadLetterQueue.name))
      return { ready: own?.messageCount, consumers: own?.consumerCount, deadLetters: dead?.messageCount }
    })
    try {
      return await within('no depth', asking, options.openTimeoutMs, signal)
    } finally {
      await hangUp(connection)
    }
  } catch (error) {
    signal.throwIfAborted()
    // Without its cause, which may quote the URL.
    throw new Error(reasonOf(error))
  }
}
