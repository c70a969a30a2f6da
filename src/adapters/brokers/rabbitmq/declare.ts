/**
 * Declares a topology at the broker.
 *
 * @module
 */

import { reasonOf } from '../kit/error-text.ts'
import { type AmqpChannel, type AmqpConnection, onOwnChannel, peerFacts } from './amqp.ts'
import { DEAD_LETTER_LIMIT, limitsDeliveries } from './delivery-limit.ts'
import type { QueueSpec, Topology } from './topology.ts'

/**
 * Declares everything, in order. An existing exchange or queue with other arguments is refused by the broker (406).
 *
 * @returns The queues of dead letters that have the broker's default delivery limit, unless a policy changes it.
 */
export async function assertTopology(
  channel: AmqpChannel,
  connection: AmqpConnection,
  topology: Topology,
): Promise<readonly string[]> {
  const limited: string[] = []
  for (const item of topology) {
    if (item.kind === 'exchange') {
      await channel.assertExchange(item.name, item.type, { durable: true, arguments: { ...item.arguments } })
      continue
    }
    const dead = item.deadLetterQueue
    if (dead !== undefined) {
      // Older brokers need no argument, and would refuse the declarations of earlier releases for a queue that has one.
      if (!limitsDeliveries(peerFacts(connection).version)) await assertQueue(channel, dead)
      else if ((await assertUnlimited(connection, dead)) === 'limited') limited.push(dead.name)
    }
    await assertQueue(channel, item)
  }
  return limited
}

/**
 * Each look at a dead letter counts as a delivery, and its queue has no dead letters of its own. The arguments of an
 * existing queue cannot be changed, so that queue is used as it is.
 */
async function assertUnlimited(connection: AmqpConnection, queue: QueueSpec): Promise<'unlimited' | 'limited'> {
  const unlimited = { ...queue, arguments: { 'x-delivery-limit': DEAD_LETTER_LIMIT, ...queue.arguments } }
  try {
    await onOwnChannel(connection, (channel) => assertQueue(channel, unlimited))
    return 'unlimited'
  } catch (error) {
    if (!reasonOf(error).includes("inequivalent arg 'x-delivery-limit'")) throw error
    return 'limited'
  }
}

async function assertQueue(channel: AmqpChannel, queue: QueueSpec): Promise<void> {
  await channel.assertQueue(queue.name, { durable: true, arguments: { ...queue.arguments } })
  for (const { exchange, pattern } of queue.bindings) await channel.bindQueue(queue.name, exchange, pattern)
}
