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
   *
   * @remarks
   * Listeners of other processes never get the messages of a process with `debezium`. Your headers travel as JSON in
   * the header `eo-headers`, which the package's Kafka source unpacks.
   *
   * When you switch from a relay, a key keeps its order if the relay has published the rows from before the slot when
   * you deploy.
   *
   * The slot keeps the whole server's log, even while the outbox is quiet; see Debezium's `heartbeat.action.query`. The
   * relay's `history` does not apply. `erase` names the messages that were kept for a missing slot, and leaves them.
   */
  readonly readBy?: 'relay' | 'debezium' | undefined
  /**
   * Debezium's `slot.name`. Messages are kept while this slot is missing. Set it if the database has other logical slots, or
   * a missing slot and a stopped connector go unnoticed.
   *
   * @remarks
   * Each transaction checks the slot and the publication, and keeps a copy of its messages in the table `outbox_kept`
   * if one is missing or the slot is invalidated. The check cannot see whether the connector reads the right
   * publication. A process inserts the copies again in `once.check()`, with its first message, and twice a minute while
   * it adds messages or knows of a gap. Newer messages may overtake them. If that matters, let the consumer use
   * `ifNewer`, or stop your writers until `once.check()` has inserted them.
   *
   * `connector-stopped` is reported if the slot is inactive and has not moved for a minute, or if it is active and has
   * stood still during five minutes in which messages were added. Keep Connect's `offset.flush.interval.ms` well below
   * that.
   *
   * Before PostgreSQL 17, a fail-over removes the slot, unless your provider or an extension copies it. From 17 on,
   * PostgreSQL's manual gives these steps, which no test of this package runs:
   *
   * - Add `"slot.failover": "true"` to the connector before it makes its slot.
   * - On the standby, set `sync_replication_slots = on`, `hot_standby_feedback = on`, a `primary_slot_name`, and a
   *   `dbname` in `primary_conninfo`.
   * - On the primary, put that physical slot into `synchronized_standby_slots`, so that Debezium is never ahead of the
   *   standby.
   *
   * The slot survives if `pg_replication_slots` on the standby shows it as `synced` and not `temporary`.
   */
  readonly slot?: string | undefined
  /**
   * The server that has Debezium's slot. The primary cannot see a slot on a `standby`, so only the publication is checked
   * then. Default `primary`.
   *
   * @remarks
   * With `standby`, use the plug-in `pgoutput`, and monitor the slot on the standby yourself.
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
