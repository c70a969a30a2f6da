/**
 * Subscriptions: which listener takes which topics, stored as the position of one stream.
 *
 * The relay may run in a process that lacks a listener, for example during a deployment, so the database decides. A start
 * only adds topics, unless it retires them by name: an old process that restarts must not undo a newer subscription.
 *
 * @module
 */

import { isOnceError, OnceError } from '../../shared/errors.ts'
import type { Engine } from '../operation/engine.ts'
import { runChunk } from '../progress/chunk.ts'
import { progressOf } from '../progress/stream-identity.ts'

export interface Subscriptions {
  readonly format: 1
  /** Whether every message must also go to a broker. */
  readonly broker: boolean
  /** Topics that the broker must take. */
  readonly brokerTopics?: readonly string[] | undefined
  readonly listeners: readonly Subscription[]
}

export interface Subscription {
  readonly name: string
  readonly topics: readonly string[]
}

/** The topics of one listener in this process. */
export interface Topics {
  readonly name: string
  readonly topics: readonly string[]
  readonly retired: readonly string[]
}

const STREAM = { scope: 'effectively-once', name: 'listeners' }
const NONE: Subscriptions = { format: 1, broker: false, listeners: [] }

/** The name of a listener in the inbox. The prefix keeps it apart from the consumers of a broker. */
export const consumerOf = (listener: string): string => `listener:${listener}`

export const subscriptionsId = (): string => progressOf('chunk', STREAM.scope, STREAM.name).id

/** `stored` is undefined if `once.listen` never ran on this database. `nowMs` is the time of the database. */
export async function readSubscriptions<Tx>(
  engine: Engine<Tx>,
): Promise<{ readonly stored: Subscriptions | undefined; readonly nowMs: number }> {
  const { position, nowMs } = await engine.store.progress.read(subscriptionsId())
  return { stored: position === null ? undefined : readable(JSON.parse(position) as Subscriptions), nowMs }
}

/** An undefined `broker` or `brokerTopics` keeps the stored value. */
export async function subscribe<Tx>(
  engine: Engine<Tx>,
  own: readonly Topics[],
  broker: boolean | undefined,
  brokerTopics?: readonly string[],
): Promise<void> {
  const changeOf = (stored: Subscriptions | undefined) => {
    const next = merged(readable(stored ?? NONE), own, broker, brokerTopics)
    return JSON.stringify(next) === JSON.stringify(stored) ? undefined : next
  }
  // A restart changes nothing, and must not depend on a lock that a killed process may still hold.
  if (changeOf((await readSubscriptions(engine)).stored) === undefined) return
  try {
    // Handlers that hold all transactions may be waiting for `once.listen`.
    const forOwnWork = { ...engine, isOwnWork: true }
    await runChunk<Tx, Subscriptions>(forOwnWork, { ...STREAM, whenInProgress: 'wait' }, ({ position }) =>
      changeOf(position),
    )
  } catch (cause) {
    if (!isOnceError(cause, 'OUTCOME_TOO_LARGE')) throw cause
    throw new TypeError('once.listen: the names and topics of all listeners exceed 64 KiB; use fewer', { cause })
  }
}

function merged(
  stored: Subscriptions,
  own: readonly Topics[],
  broker = stored.broker,
  brokerTopics = stored.brokerTopics ?? [],
): Subscriptions {
  const byName = new Map(stored.listeners.map((listener) => [listener.name, listener]))
  for (const { name, topics, retired } of own) {
    const known = byName.get(name)
    const all = new Set([...(known?.topics ?? []), ...topics])
    for (const topic of retired) all.delete(topic)
    if (all.size === 0) byName.delete(name)
    // Members that another release has stored stay, so that a start beside it has nothing to write.
    else byName.set(name, { ...known, name, topics: [...all] })
  }
  const listeners = [...byName.values()]
  return { format: 1, broker, listeners, ...(broker && brokerTopics.length > 0 && { brokerTopics }) }
}

function readable(stored: Subscriptions): Subscriptions {
  if (stored.format === NONE.format) return stored
  throw new OnceError('SCHEMA_NEWER', 'A newer release of effectively-once has stored the subscriptions of listeners')
}

/** Why a relay must leave the outbox alone; undefined if it may publish. */
export function conflictOf(stored: Subscriptions | undefined, hasBroker: boolean): string | undefined {
  if (stored === undefined || stored.broker === hasBroker) return undefined
  if (stored.broker) {
    return (
      'The messages of this outbox also go to a broker, so only processes with that broker relay them. ' +
      'Give once.listen the option broker, or broker: null if the broker is no longer used'
    )
  }
  if (stored.listeners.length === 0) return undefined
  return (
    'Listeners take the messages of this outbox without a broker, so this relay would only get some of them. ' +
    'Give the broker to once.listen(listeners, { broker }) in place of once.relay'
  )
}
