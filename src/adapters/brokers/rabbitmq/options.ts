/**
 * Options of `rabbitmq` and `rabbitmqQueue`.
 *
 * @module
 */

import {
  AS_GIVEN,
  backoff,
  choice,
  duration,
  integer,
  OptionTable,
  type Rows,
  type Settings,
} from '../../../shared/option-table.ts'
import type { Duration } from '../../../shared/time-values.ts'
import type { Backoff } from '../../../shared/waiting.ts'
import type { AmqpConnect } from './amqp.ts'
import { checkedTopology, type Topology } from './topology.ts'

export interface RabbitConnectOptions {
  /** Exchanges and queues to declare on every connection, in this order. Default: none, because they already exist. */
  readonly topology?: Topology | undefined
  /** Time limit for connecting, and for opening and preparing a channel, milliseconds. Default 10_000; 1 to 600_000. */
  readonly openTimeoutMs?: number | undefined
  /** Backoff between attempts to connect, with random jitter, as `{ minMs, maxMs }`. Default 100 to 10_000. */
  readonly reconnect?: Backoff | undefined
}

export interface RabbitBrokerOptions extends RabbitConnectOptions {
  /** Exchange to publish to, with the topic as routing key. `''` publishes directly to the queue with that name. */
  readonly exchange: string
}

export interface RabbitQueueOptions extends RabbitConnectOptions {
  /**
   * Set it to `'configured'` if a policy gives the queue dead letters, or lifts the delivery limit of the queue or of
   * its dead letters. With `from-topology` (default) the adapter looks at `topology`; if that does not answer the question,
   * `health()` contains a warning with RabbitMQ 4 or later.
   */
  readonly deadLetters?: 'configured' | 'from-topology' | undefined
  /** The delivery limit that a policy gives the queue. Only for the horizon. Default: as in `topology`, or 20; 1 to 1_000_000. */
  readonly deliveryLimit?: number | undefined
  /**
   * The broker's `consumer_timeout`, milliseconds. Only for the horizon. Default: as in `topology`, or 30 minutes; 1 to
   * 2_147_483_647.
   */
  readonly consumerTimeoutMs?: number | Duration | undefined
}

type ConnectSettings = Settings<RabbitConnectOptions, 'topology'>

const CONNECT: Rows<ConnectSettings> = {
  topology: AS_GIVEN,
  openTimeoutMs: integer(1, 600_000, 10_000),
  reconnect: backoff({ minMs: 100, maxMs: 10_000 }),
}

export const BROKER_OPTIONS: OptionTable<RabbitBrokerOptions, 'topology'> = /* @__PURE__ */ new OptionTable(() => ({
  ...CONNECT,
  exchange: AS_GIVEN,
}))

export const QUEUE_OPTIONS: OptionTable<RabbitQueueOptions, 'topology' | 'deliveryLimit' | 'consumerTimeoutMs'> =
  /* @__PURE__ */ new OptionTable(() => ({
    ...CONNECT,
    deadLetters: choice(['configured', 'from-topology'], 'from-topology'),
    deliveryLimit: integer(1, 1_000_000, undefined),
    consumerTimeoutMs: duration(1, 2_147_483_647, undefined),
  }))

export interface ConnectOptions extends Settings<RabbitConnectOptions> {
  readonly connect: AmqpConnect
}

export function connectOptions(where: string, connect: AmqpConnect, settings: ConnectSettings): ConnectOptions {
  if (typeof connect !== 'function') {
    throw new TypeError(`${where}: connect must be a function that opens an AMQP connection`)
  }
  const { topology, openTimeoutMs, reconnect } = settings
  return { connect, topology: checkedTopology(where, topology), openTimeoutMs, reconnect }
}
