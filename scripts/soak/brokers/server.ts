/** A broker as the soak starts and reads it. */
import type { Facts } from '../check.ts'

/** The payload of a message. Only that of an order has a key and a number. */
export type Arrival = Facts['arrivals'][number] | { readonly key?: undefined }

/** A stand-in answers late, and its queue begins with messages of a type that the consumer ignores. */
export const BAD_DAY = { delayMs: 10, old: { count: 100, ageMs: 43_200_000, type: 'order.imported.v0' } } as const

export interface BrokerServer {
  /** The processes get it as BROKER_ADDRESS. */
  readonly address: string
  /** The broker's page promises that consumers in several processes apply each key in order. */
  readonly appliesInOrder: boolean
  /** Every message that the broker has taken, in its order. Our adapters have no part in this record. */
  arrivals(): Promise<readonly Arrival[]>
  /** How many requests its quota has refused. */
  throttled?(): number
  /** Printed if work is left. */
  backlog?(): Promise<string>
  /** Whether messages wait for the consumers, after these have ended. */
  holdsMessages?(): Promise<boolean>
  stop(): Promise<void>
}
