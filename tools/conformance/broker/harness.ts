/**
 * The harness that a broker adapter provides for the conformance suite: a fresh broker for each case, and its faults.
 *
 * @module
 */

import type { Broker, Source } from '../../../src/contracts/broker/contract.ts'
import type { Capabilities, ConformanceCase } from '../case.ts'

/** An empty broker that nothing else uses. */
export interface BrokerSetup {
  readonly broker: Broker
  /** Declares a queue for these topics and returns it as a source. */
  queue(topics: readonly string[], options?: { readonly lengthMax?: number | undefined }): Promise<Source>
  /** Drops every connection, as a network failure does. New connections work at once. Needs `disconnect`. */
  disconnect(): Promise<void>
  /** Blocks or unblocks connections that publish. Needs `block`. */
  block(on: boolean): Promise<void>
  /** Largest payload that the broker accepts, bytes. Needs `size-limit`. */
  readonly payloadBytesMax: number
  /** The source of the messages that a subscription of `source` has rejected. For the trait `rejects`. */
  deadLetters?(source: Source): Promise<Source>
  /** Ends the locks of all deliveries, so that the broker refuses to renew them. For the trait `losesLocks`. */
  loseLocks?(): Promise<void>
  /** The broker refuses `count` of the next ten messages, and stores the others. For the trait `failsPartly`. */
  refuseNext?(count: number): Promise<void>
  /** Removes the case's queues and closes its connections. */
  close(): Promise<void>
}

/**
 * Some cases need faults or limits that not every harness can provide: `disconnect`, `length-limit`, `size-limit`,
 * `block`. `lacks` is asked for no other name; the broker's nature is declared in `BrokerTraits`.
 */
export interface BrokerHarness extends Capabilities {
  open(): Promise<BrokerSetup>
}

export type BrokerCase = ConformanceCase<BrokerHarness>
