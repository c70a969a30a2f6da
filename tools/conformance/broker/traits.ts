/**
 * Traits: how a broker differs from a queue of RabbitMQ. They select the cases, and what each case expects.
 *
 * @module
 */

import type { Depth } from '../../../src/contracts/broker/contract.ts'
import { refuseUnknownOptions } from '../../../src/shared/options.ts'

export interface Traits {
  /** A message that no queue takes is `returned`. Default true; false for SNS. */
  readonly returns: boolean
  /**
   * Which messages arrive in the order of publishing: `all`, those of one ordering `key`, or `none`. With `key`, the broker
   * may hold a message back until the earlier ones of its key are settled. Default `all`.
   */
  readonly order: 'all' | 'key' | 'none'
  /** A second publish of one id arrives too. Default true; false if the broker may drop it. */
  readonly keepsResends: boolean
  /** Header values arrive as text. Default true; false if they are bytes. */
  readonly textHeaders: boolean
  /** Two queues of one topic get a copy each. Default true. */
  readonly fansOut: boolean
  /** Two subscriptions of one queue get messages at the same time. Default true; false if a part has one reader. */
  readonly shares: boolean
  /** An acknowledgement counts for its message alone. Default true; false for a log, which repeats all after a hole. */
  readonly settlesSingly: boolean
  /** Another subscription gets a released delivery while the first is open. Default true; false for a log. */
  readonly handsOver: boolean
  /** A message that comes again is `redelivered`. Default true; false for a log. */
  readonly marksRedeliveries: boolean
  /** A stopped subscription may still take messages, which come again as `redelivered`. Default false; true for long polls. */
  readonly fetchesAhead: boolean
  /**
   * An idle publisher and a subscription notice `disconnect`, and the subscription loses its deliveries. Default true; false
   * for HTTP, and if the client connects again by itself.
   */
  readonly reportsDisconnects: boolean

  /** A delivery has `deliveryCount`. Default false. */
  readonly countsDeliveries: boolean
  /** What the publisher does with a message that has `atMostOnce`. Default: not tested. */
  readonly atMostOnce: 'sends' | 'refuses' | undefined
  /** A subscription has `reject`, and the set-up has `deadLetters`. Default false. */
  readonly rejects: boolean
  /** The counts that `depth` of a source knows. Default: none. */
  readonly depth: readonly (keyof Depth)[]
  /** A subscription calls `onPart`. Default false. */
  readonly asksForParts: boolean
  /** The set-up's queues hide a delivery for this many milliseconds, unless the adapter renews its lock. Default: no locks. */
  readonly lockMs: number | undefined
  /** The set-up has `loseLocks`. Default false. */
  readonly losesLocks: boolean
  /** The set-up has `refuseNext`. Default false. */
  readonly failsPartly: boolean

  /** Most messages of one case, at least 20. Default 4_000. */
  readonly messagesMax: number
  /** The largest payload of a case that expects a confirm. Default 200_000. */
  readonly largeBytes: number
  /** Bound for every wait of a case, milliseconds. A publish gets a third of it. Default 15_000. */
  readonly timeoutMs: number
  /** How long a case watches for a delivery that must not arrive, milliseconds. Default 150. */
  readonly quietMs: number
}

/** How a broker differs from a queue of RabbitMQ, and which optional parts of the contract its adapter has. */
export type BrokerTraits = { readonly [Name in keyof Traits]?: Traits[Name] | undefined }

/** These must not change: `brokerConformance` has them. */
const DEFAULTS: Traits = {
  returns: true,
  order: 'all',
  keepsResends: true,
  textHeaders: true,
  fansOut: true,
  shares: true,
  settlesSingly: true,
  handsOver: true,
  marksRedeliveries: true,
  fetchesAhead: false,
  reportsDisconnects: true,
  countsDeliveries: false,
  atMostOnce: undefined,
  rejects: false,
  depth: [],
  asksForParts: false,
  lockMs: undefined,
  losesLocks: false,
  failsPartly: false,
  messagesMax: 4_000,
  largeBytes: 200_000,
  timeoutMs: 15_000,
  quietMs: 150,
}

export function withDefaults(traits: BrokerTraits): Traits {
  refuseUnknownOptions('brokerCases', traits, Object.keys(DEFAULTS))
  return { ...DEFAULTS, ...Object.fromEntries(Object.entries(traits).filter(([, value]) => value !== undefined)) }
}

/** Those of the named traits that differ from their defaults, each as `name: value`. */
export function differences(traits: Traits, names: readonly (keyof Traits)[]): readonly string[] {
  return names
    .filter((name) => String(traits[name]) !== String(DEFAULTS[name]))
    .map((name) => `${name}: ${String(traits[name])}`)
}
