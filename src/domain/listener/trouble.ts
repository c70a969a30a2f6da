/**
 * Trouble: the warnings about listeners. They name listeners and topics, never payloads or keys.
 *
 * @module
 */

import type { Reporter } from '../../shared/reporter.ts'
import type { ConsumerEvent } from '../inbox/events.ts'
import type { WorkerEvent } from '../job/events.ts'
import type { Engine } from '../operation/engine.ts'
import type { RelayReport } from '../outbox/events.ts'
import { consumerOf, readSubscriptions } from './subscriptions.ts'

/** A listener counts as absent if its oldest message has been due for this long, milliseconds. */
export const ABSENT_MS = 60_000
const LIST = '`npx --no effectively-once list` shows it'

export function reportRelay(reporter: Reporter, event: RelayReport): void {
  if (event.event === 'waiting' && event.reason === 'returned') {
    const cause = `No listener takes the topic "${event.topic}"`
    const effect = 'Its messages, and later ones with their ordering keys, wait until you add a listener for it'
    reporter.report('no-listener', `${cause}. ${effect}`)
  } else if (event.event === 'quarantined') {
    reporter.report('listener-quarantined', `A message of topic "${event.topic}" is in quarantine. ${LIST}`)
  } else if (event.event === 'disconnected') {
    reporter.report('listeners-unavailable', 'Listeners get no new messages until the broker is available')
  } else if (event.event === 'storeUnavailable') {
    reporter.report('listeners-unavailable', `Listeners wait until the database is available (${event.reason})`)
  } else if (event.event === 'laneForeign') {
    const cause = 'Listeners get no messages, because this database is a copy of another one'
    reporter.report('listeners-unavailable', `${cause}. If that is intended, call store.outbox.adoptCluster`)
  }
}

export function reportConsumer(reporter: Reporter, name: string, event: ConsumerEvent): void {
  if (event.event === 'quarantined') {
    const cause = `Listener "${name}" put a message of topic "${event.type}" in quarantine (${event.reason})`
    reporter.report('listener-quarantined', `${cause}. ${LIST}`)
  } else if (event.event === 'waiting' && event.reason === 'no-handler') {
    const cause = `Listener "${name}" is subscribed to "${event.type}", but does not take that topic in this process`
    reporter.report('listener-absent', `${cause}. The messages wait. If you removed the topic, add it to retired`)
  } else if (event.event === 'error' || (event.event === 'waiting' && event.errorName === 'TOO_BUSY')) {
    const cause = `Listener "${name}" could not finish a message (${event.errorName}) and tries again`
    reporter.report('listener-failed', `${cause}. Check handlerTimeoutMs and the log of the database`)
  }
}

export function reportWorker(reporter: Reporter, name: string, kind: string, event: WorkerEvent): void {
  if (event.event === 'parked' || (event.event === 'released' && event.state !== 'processing')) {
    reporter.report('listener-job-stopped', `A job of listener "${name}" waits for a person. ${LIST}`)
  } else if (event.event === 'unclaimed' && event.kind === kind) {
    const cause = `Jobs of listener "${name}" wait for version ${event.version} of "${kind}", which this process does not have`
    reporter.report('listener-absent', `${cause}. Keep the handlers of old versions in earlier of once.define`)
  }
}

/** Reports the subscribed listeners, other than `own`, whose messages no process takes. */
export async function reportAbsent<Tx>(engine: Engine<Tx>, own: readonly string[]): Promise<void> {
  const { stored, nowMs } = await readSubscriptions(engine)
  for (const { name, topics } of stored?.listeners ?? []) {
    if (own.includes(name)) continue
    const [oldest] = await engine.store.inbox.listWaiting({ consumer: consumerOf(name), limit: 1 })
    if (oldest === undefined || nowMs - oldest.dueAt.getTime() < ABSENT_MS) continue
    const cause = `Messages have waited over a minute for listener "${name}", which this process does not have`
    const cure = `If you removed it, give once.listen "${name}": { retired: ${JSON.stringify(topics)} }`
    engine.reporter.report('listener-absent', `${cause}. ${cure}`)
  }
}
