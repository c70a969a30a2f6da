/**
 * Trouble: the warnings about listeners. Most sentences are those of the relay and the consumer, with the words below.
 *
 * @module
 */

import type { Reporter } from '../../shared/reporter.ts'
import type { ConsumerPart } from '../inbox/trouble.ts'
import type { WorkerEvent } from '../job/events.ts'
import type { Engine } from '../operation/engine.ts'
import { LIST } from '../outbox/connection-trouble.ts'
import type { RelayPart } from '../outbox/trouble.ts'
import { consumerOf, readSubscriptions } from './subscriptions.ts'

/** A listener counts as absent if its oldest message has been due for this long, milliseconds. */
export const ABSENT_MS = 60_000

export const LISTENERS: RelayPart = {
  subject: 'once.listen',
  databaseCode: 'listeners-unavailable',
  brokerCode: 'listeners-unavailable',
  copyCode: 'listeners-unavailable',
  quarantineCode: 'listener-quarantined',
  notTaken: { code: 'no-listener', taker: 'listener', step: 'add a listener for it' },
}

export const ERROR_STEP = 'The onError option of once.listen gets the error itself'

export function listenerPart(name: string, hasOnError: boolean): ConsumerPart {
  return {
    subject: `Listener "${name}"`,
    connections: LISTENERS,
    failedCode: 'listener-failed',
    quarantineCode: LISTENERS.quarantineCode,
    noHandler: { code: 'listener-absent', step: 'If you removed the topic, add it to retired' },
    errorStep: hasOnError ? undefined : ERROR_STEP,
  }
}

export function reportWorker(reporter: Reporter, name: string, kind: string, event: WorkerEvent): void {
  if (event.event === 'parked' || (event.event === 'released' && event.state !== 'processing')) {
    reporter.report('listener-job-stopped', `A job of listener "${name}" waits for a person. ${LIST} shows it`)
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
