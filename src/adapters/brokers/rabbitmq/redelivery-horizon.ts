/**
 * Redelivery horizon: how long a queue can go on delivering one message.
 *
 * Each delivery may stay unacknowledged until the consumer timeout. AMQP reveals neither that nor the delivery limit, so
 * both come from the options, from the topology, or are RabbitMQ's defaults.
 *
 * @module
 */

import type { HorizonSource } from '../../../shared/late-retry-cause.ts'
import { DEAD_LETTER_LIMIT, LIMIT_DEFAULT } from './delivery-limit.ts'
import type { Topology } from './topology.ts'

const TIMEOUT_DEFAULT_MS = 1_800_000

export function queueHorizon(
  queue: string,
  topology: Topology,
  options: { readonly deliveryLimit?: number | undefined; readonly consumerTimeoutMs?: number | undefined },
): readonly HorizonSource[] {
  const spec = topology.find((item) => item.kind === 'queue' && item.name === queue)
  const declared = (name: string) => {
    const value = spec?.kind === 'queue' ? spec.arguments[name] : undefined
    return typeof value === 'number' && value > 0 ? value : undefined
  }
  const given = options.deliveryLimit ?? declared('x-delivery-limit')
  // A queue without a limit would have no horizon that any retention covers.
  const limit = given === undefined || given >= DEAD_LETTER_LIMIT ? LIMIT_DEFAULT : given
  const timeoutMs = options.consumerTimeoutMs ?? declared('x-consumer-timeout') ?? TIMEOUT_DEFAULT_MS
  const name = `queue "${queue}" (${limit} deliveries of up to ${timeoutMs} ms)`
  return [{ name, ms: limit * timeoutMs, adds: true }]
}
