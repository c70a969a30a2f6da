/**
 * Reads: the questions to the store behind the gauges. None costs more with a larger backlog. Loaded at the first scrape.
 *
 * @module
 */

import type { Depth } from '../../contracts/broker/contract.ts'
import type { Backlog, BacklogName } from '../../contracts/store/inspector.ts'
import { purgeLag } from '../admin/purge/lag.ts'
import type { Engine } from '../operation/engine.ts'
import { processes } from '../process/read.ts'
import { scheduleLateness } from '../schedule/lateness.ts'
import { COUNT_MAX, type Reading, seconds } from './gauges.ts'

export type Read = (engine: Engine<unknown>) => Promise<readonly Reading[]>

/** Each may fail alone, for instance for a missing right. */
export const READS: readonly Read[] = [standstills, purge, schedules, queues]

/** Only the processes with the newest rows are read. */
const PROCESSES_MAX = 500

type Ages = Partial<Record<BacklogName, Pick<Backlog, 'oldestMs'> & Partial<Backlog>>>

async function standstills(engine: Engine<unknown>): Promise<Reading[]> {
  const inspector = await engine.store.inspector?.()
  const backlogs: Ages = (await inspector?.backlogs?.(COUNT_MAX)) ?? (await ages(engine))
  return Object.entries(backlogs).flatMap(([name, { oldestMs, count }]): Reading[] => {
    const [place = '', state = ''] = name.split('.')
    const age = seconds('standstill_oldest_seconds', { place, state }, oldestMs)
    return count === undefined ? [age] : [age, { gauge: 'standstills', labels: age.labels, value: count }]
  })
}

/** For a store without `backlogs`. It gives no counts. */
async function ages({ store, parts }: Engine<unknown>): Promise<Ages> {
  const { jobs, outbox, inbox } = store
  const found: Ages = {}
  const note = (name: BacklogName, ms: number | null | undefined) => {
    found[name] = { oldestMs: ms ?? 0 }
  }
  if (!parts.missing.includes('jobs')) {
    note('operations.due', Math.max(0, ...(await jobs.overdue()).map(({ overdueMs }) => overdueMs)))
    for (const state of ['unknown', 'parked'] as const) {
      note(`operations.${state}`, (await jobs.list({ states: [state], limit: 1 }))[0]?.ageMs)
    }
    note('effects.unaccounted', (await jobs.unaccounted(1))[0]?.ageMs)
  }
  if (!parts.missing.includes('outbox')) {
    const pending = await outbox.pending()
    note('outbox.pending', pending.oldestMs)
    note('outbox.parked', pending.oldestParkedMs)
    note('outbox.quarantined', pending.oldestQuarantinedMs)
  }
  if (!parts.missing.includes('inbox')) {
    const since = (at: Date | undefined) => at && (store.nowMs?.() ?? Date.now()) - at.getTime()
    note('inbox.waiting', since((await inbox.listWaiting({ limit: 1 }))[0]?.createdAt))
    note('inbox.quarantined', since((await inbox.listQuarantine({ limit: 1 }))[0]?.quarantinedAt))
  }
  return found
}

async function purge({ store }: Engine<unknown>): Promise<Reading[]> {
  const { operations, marks } = await purgeLag(store)
  return [
    seconds('purge_lag_seconds', { table: 'operation' }, operations),
    seconds('purge_lag_seconds', { table: 'inbox' }, marks),
  ]
}

async function schedules({ store }: Engine<unknown>): Promise<Reading[]> {
  return (await scheduleLateness(store)).map(({ name, lateMs }) => seconds('schedule_late_seconds', { name }, lateMs))
}

/** Each process reports the whole queue, so the newest report counts. */
async function queues({ store }: Engine<unknown>): Promise<Reading[]> {
  const reports = new Map<string, Depth[]>()
  for (const { parts } of await processes(store, { limit: PROCESSES_MAX })) {
    for (const { queue } of parts) if (queue) reports.set(queue.name, [...(reports.get(queue.name) ?? []), queue])
  }
  return [...reports].flatMap(([queue, all]) => {
    // Not every broker counts its consumers.
    const { lag, ready = lag, consumers = all.length, deadLetters } = all[0] ?? {}
    const values = [
      ['queue_ready', ready],
      ['queue_consumers', consumers],
      ['queue_dead_letters', deadLetters],
    ] as const
    return values.flatMap(([gauge, value]) => (value === undefined ? [] : { gauge, labels: { queue }, value }))
  })
}
