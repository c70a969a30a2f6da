/**
 * The option `outbox` of `createOnce`.
 *
 * @module
 */

import type { Slot } from '../../contracts/store/outbox/debezium-capture.ts'
import type { EventStream } from '../../shared/events/stream.ts'
import { choice, integer, OptionTable, type Settings } from '../../shared/option-table.ts'

/** Lanes and limits of messages. */
export interface OutboxOptions {
  /**
   * With `debezium`, each message is deleted in the transaction that adds it, so only the database's log has it. Relays,
   * listeners, encryption, bytes and at-most-once messages are then refused. Default `relay`.
   */
  readonly readBy?: 'relay' | 'debezium' | undefined
  /**
   * Debezium's `slot.name`. Messages are kept while this slot is missing. Set it if the database has other logical slots, or
   * a missing slot and a stopped connector go unnoticed.
   */
  readonly slot?: string | undefined
  /**
   * The server that has Debezium's slot. The primary cannot see a slot on a `standby`, so only the publication is checked
   * then. Default `primary`.
   */
  readonly slotOn?: 'primary' | 'standby' | undefined
  /**
   * Number of lanes. Messages with the same ordering key are in the same lane, and one relay at a time publishes a lane
   * in order. More lanes let several relays work in parallel. Change this only when no messages are pending, otherwise
   * messages of one key may be published in the wrong order. Default 1; 1 to 256.
   */
  readonly lanes?: number | undefined
  /**
   * Largest payload of a message, bytes. Default 8 MiB; 1 to 128 MiB. Brokers have their own limits, so the default for
   * Debezium is 900,000.
   */
  readonly payloadBytesMax?: number | undefined
  /** Largest number of messages in one transaction. Default 10_000; 1 to 1_000_000. */
  readonly messagesMax?: number | undefined
  /** Largest total size of the messages in one transaction, bytes. Default 64 MiB; 1 to 512 MiB. */
  readonly bytesMax?: number | undefined
}

const MIB = 1_048_576

/** The same for messages and jobs, because a listener turns one into the other. */
export const PAYLOAD_BYTES: { readonly default: number; readonly max: number } = { default: 8 * MIB, max: 128 * MIB }

export const OUTBOX_OPTIONS: OptionTable<OutboxOptions, 'slot'> = /* @__PURE__ */ new OptionTable(() => ({
  readBy: choice(['relay', 'debezium'], 'relay'),
  slot: { default: undefined, check: slotName },
  slotOn: choice(['primary', 'standby'], 'primary'),
  lanes: integer(1, 256, 1),
  // A record above Kafka's usual limit of 1 MiB would stop the connector. Headers need room too.
  payloadBytesMax: ({ readBy }) =>
    integer(1, PAYLOAD_BYTES.max, readBy === 'debezium' ? 900_000 : PAYLOAD_BYTES.default),
  messagesMax: integer(1, 1_000_000, 10_000),
  bytesMax: integer(1, 512 * MIB, 64 * MIB),
}))

function slotName(name: string, value: unknown): string {
  if (typeof value === 'string' && /^[a-z\d_]{1,63}$/.test(value)) return value
  throw new TypeError(`${name} takes 1 to 63 lower-case letters, digits and underscores`)
}

export interface OutboxLimits extends Settings<OutboxOptions, 'slot'> {
  /** Only if Debezium reads the outbox. Every way to add a message has these limits, and so reaches it. */
  readonly capture?: { readonly slot: Slot; added(): void; check(): Promise<void> } | undefined
  /** Its tracer gives the trace context of new messages. */
  readonly events?: EventStream | undefined
  /** Throws if the store has no outbox. */
  readonly requireOutbox?: (() => void) | undefined
}

export function outboxLimits(options: OutboxOptions = {}): OutboxLimits {
  return OUTBOX_OPTIONS.read('outbox', options, 'outbox.')
}

export function slotOf({ slot, slotOn }: OutboxLimits): Slot {
  return { name: slot, isOnStandby: slotOn === 'standby' }
}

/** @throws {TypeError} if Debezium reads the outbox, because `feature` needs a relay. */
export function refuseWithDebezium({ readBy }: OutboxLimits, feature: string): void {
  if (readBy === 'debezium') throw new TypeError(`${feature} cannot be used with outbox.readBy "debezium"`)
}
