/**
 * Subscription start: the start of every subscription. If it fails or is aborted, it leaves no connection behind.
 *
 * @module
 */

import type { Subscription, SubscriptionOptions } from '../../../contracts/broker/contract.ts'
import { integerOption } from '../../../shared/options.ts'

/** AMQP 0-9-1 carries the prefetch in 16 bits. */
const PREFETCH_MAX = 65_535

/** @param create - Makes a subscription that begins to connect. */
export async function openedSubscription(
  create: () => Subscription & { opened(signal: AbortSignal): Promise<void> },
  options: SubscriptionOptions,
  signal: AbortSignal,
): Promise<Subscription> {
  integerOption('prefetch', options.prefetch, { min: 1, max: PREFETCH_MAX, default: 1 })
  signal.throwIfAborted()
  const subscription = create()
  try {
    await subscription.opened(signal)
    return subscription
  } catch (error) {
    await subscription.close()
    throw error
  }
}
