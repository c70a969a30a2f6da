/**
 * Options of `serviceBus` and `serviceBusQueue`.
 *
 * @module
 */

import type { OutgoingMessage } from '../../../contracts/broker/contract.ts'
import { AS_GIVEN, boolean, integer, OptionTable } from '../../../shared/option-table.ts'
import type { BusAdmin, BusTopicAdmin } from './client.ts'

export interface ServiceBusOptions {
  /** The queue or topic that gets the messages, or a function that names it for each message. */
  readonly entity: string | ((message: OutgoingMessage) => string)
  /** Sends the ordering key as the SessionId. Set it if a queue or subscription requires sessions. Default false. */
  readonly sessions?: boolean | undefined
  /**
   * A `ServiceBusAdministrationClient`, so that messages wait while their topic has no subscription. It needs the right Manage.
   *
   * @remarks
   * The relay counts the subscriptions once a minute, and warns with `no-queue`. It does not see a message that matches
   * no filter; a subscription without a filter keeps a copy of those.
   */
  readonly admin?: BusTopicAdmin | undefined
}

export interface ServiceBusQueueOptions {
  /** The queue to read. Give either this, or `topic` and `subscription`. */
  readonly queue?: string | undefined
  /** The topic of `subscription`. */
  readonly topic?: string | undefined
  /** The subscription to read. */
  readonly subscription?: string | undefined
  /** The entity requires sessions. Default false. */
  readonly sessions?: boolean | undefined
  /** Sessions that one consumer holds at the same time. Default 32; 1 to 1_000. */
  readonly sessionsMax?: number | undefined
  /** A `ServiceBusAdministrationClient`, for `depth()`. It needs the right Manage. */
  readonly admin?: BusAdmin | undefined
  /** The entity's MaxDeliveryCount. Only for the horizon. Default 10; 1 to 1_000_000. */
  readonly deliveryLimit?: number | undefined
}

export const SERVICE_BUS_OPTIONS: OptionTable<ServiceBusOptions, 'admin'> = /* @__PURE__ */ new OptionTable(() => ({
  entity: AS_GIVEN,
  sessions: boolean(false),
  admin: AS_GIVEN,
}))

export const SERVICE_BUS_QUEUE_OPTIONS: OptionTable<
  ServiceBusQueueOptions,
  'queue' | 'topic' | 'subscription' | 'admin'
> = /* @__PURE__ */ new OptionTable(() => ({
  queue: AS_GIVEN,
  topic: AS_GIVEN,
  subscription: AS_GIVEN,
  sessions: boolean(false),
  sessionsMax: integer(1, 1_000, 32),
  admin: AS_GIVEN,
  deliveryLimit: integer(1, 1_000_000, 10),
}))
