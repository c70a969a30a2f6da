/** Names that the processes of the soak share. */

/** The exchange or topic that the relay publishes to. */
export const EXCHANGE = 'soak'
/** The queue, consumer and table of applied messages. */
export const PROJECTION = 'projection'
/** Queue of everything that is published, for the record. */
export const RECORD = 'record'
export const TOPIC = 'order.created.v1'
export const SCOPE: readonly string[] = ['soak']
/** How many ordering keys orders have. */
export const KEYS_OF_ORDERS = 20
/** The filter of the hot document, which routes, steps and the listener write on MongoDB. */
export const HOT = { sku: 'hot' } as const
/** How long a broker waits for a silent consumer: the session of a group, a visibility timeout or a lock. */
export const BROKER_LEASE_MS = 2_000

/** The job whose handler kills its process, and after how many claims it is to be parked. */
export const DEADLY = { kind: 'deadly', key: 'deadly', claimsMax: 3 } as const

/** The kind and scope of the jobs that compensate, are cancelled, or come in bursts. */
export const TICKET = 'ticket'
/** The provider's reference of a ticket's refund. */
export const refundOf = (key: string): string => `refund-${key}`
/** The listener fails so many times at every tenth event of these ordering keys. */
export const FAILING: { readonly keys: RegExp; readonly times: number } = { keys: /^k[0-2]$/, times: 6 }
