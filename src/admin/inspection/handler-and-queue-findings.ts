/**
 * Findings in the rows of processes: handlers that hang, queues that are unread, stalled or shared, skipped records, and dead letters. Pure.
 *
 * @module
 */

import type { ProcessPart, ProcessRow } from '../../contracts/store/process-rows.ts'
import { hasOnlyOwn, type Reader, sharedPlaces } from '../../domain/process/competing-consumers.ts'
import type { Finding } from '../../domain/standstill/finding.ts'

interface Report extends ProcessPart {
  readonly from: Pick<Finding, 'process' | 'reportedMs'>
}

/** A handler may take this long by default, and the offset stays before it. */
const STALLED_MS = 300_000

/**
 * @param living - The newest row of each living process.
 * @param history - Earlier rows. A queue without a consumer has no process that reports it, so only they name it.
 */
export function findingsIn(living: readonly ProcessRow[], history: readonly ProcessRow[], stillMs: number): Finding[] {
  const now = reportsOf(living)
  const consumers = now.filter(({ part }) => part === 'consumer')
  const isComplete = living.every(hasAllConsumers)
  const former = isComplete ? reportsOf(history).filter(({ part }) => part === 'consumer') : []
  return [
    ...hanging(now, stillMs),
    ...waiting(consumers),
    ...lost(
      former,
      consumers.filter((report) => !isCutOff(report, former)),
    ),
    ...shared(consumers),
    ...skipped([...living, ...history]),
  ]
}

/** A row that is cut off has its consumers before its schedules and routes. */
function hasAllConsumers({ parts, partsLeftOut = 0 }: ProcessRow): boolean {
  return partsLeftOut === 0 || ['schedule', 'route'].includes(parts.at(-1)?.part ?? '')
}

/** The newest first. */
function reportsOf(rows: readonly ProcessRow[]): Report[] {
  return rows
    .toSorted((one, other) => one.ageMs - other.ageMs)
    .flatMap(({ parts, host, pid, ageMs }) => {
      const from = { process: `${host} ${pid}`, reportedMs: Math.max(0, Math.round(ageMs)) }
      return parts.map((part) => ({ ...part, from }))
    })
}

function hanging(reports: readonly Report[], stillMs: number): Finding[] {
  return reports
    .flatMap(({ part, name, hangingMs, from }) => {
      if (hangingMs === undefined || hangingMs < stillMs) return []
      const of = part === 'consumer' || part === 'listener' ? 'inbox' : 'operations'
      return [{ of, state: 'work-hangs', name: `${part} ${name}`, oldestMs: hangingMs, ...from } as const]
    })
    .sort((one, other) => other.oldestMs - one.oldestMs)
}

function waiting(consumers: readonly Report[]): Finding[] {
  return newestOfEach(consumers.filter(({ queue }) => queue !== undefined)).flatMap<Finding>(
    ({ queue, state, from }) => {
      const { name = '', ready, lag, consumers: readers, stalledMs = 0, deadLetters = 0 } = queue ?? {}
      if (queue?.unreadTopics) return [{ of: 'inbox', state: 'queue-unread', name, ...from }]
      const unread = readers === 0 && state !== 'starting' ? (ready ?? lag ?? 0) : 0
      const stalled = readers !== 0 && stalledMs >= STALLED_MS ? (lag ?? 0) : 0
      const all = [
        { of: 'inbox', state: 'queue-unread', name, count: unread, ...from },
        { of: 'inbox', state: 'queue-stalled', name, count: stalled, oldestMs: stalledMs, ...from },
        { of: 'inbox', state: 'dead-letters', name, count: deadLetters, ...from },
      ] as const
      return all.filter(({ count }) => count > 0)
    },
  )
}

function shared(consumers: readonly Report[]): Finding[] {
  const newest = new Map<string, Report & Reader>()
  for (const report of consumers.toReversed()) {
    const { name, broker, queue, state = 'running', places = [] } = report
    const instances = consumers.filter((other) => other.name === name).length
    // In an outage the counts are missing, which tell two brokers apart.
    const own = state !== 'running' || hasOnlyOwn(queue?.consumers, instances) ? [] : places
    newest.set(JSON.stringify([name, broker, places]), { ...report, places: own })
  }
  const readers = [...newest.values()]
  const found = new Map<string, Finding>()
  for (const reader of readers) {
    for (const place of reader.places) {
      const competitors = readers.filter((other) => sharedPlaces(reader, other).includes(place))
      const name = `${[...new Set([reader, ...competitors].map((one) => one.name))].sort().join(' and ')} on ${place}`
      if (competitors.length > 0) found.set(name, { of: 'inbox', state: 'queue-shared', name, ...reader.from })
    }
  }
  return [...found.values()]
}

/** Each consumer of a group may report the same loss, so the counts are not added up. */
function skipped(rows: readonly ProcessRow[]): Finding[] {
  const largest = new Map<string, Finding>()
  for (const { part, name, counts, from } of reportsOf(rows)) {
    const count = part === 'consumer' ? (counts['skipped'] ?? 0) : 0
    if (count > (largest.get(name)?.count ?? 0))
      largest.set(name, { of: 'inbox', state: 'records-skipped', name, count, ...from })
  }
  return [...largest.values()]
}

/** A report lacks its queue if the broker did not answer, or has no counts. The consumer's name then stands for it. */
function lost(former: readonly Report[], living: readonly Report[]): Finding[] {
  const named = new Set(former.filter(({ queue }) => queue !== undefined).map(({ name }) => name))
  const isRead = ({ name, queue }: Report) =>
    living.some((one) => (queue && one.queue ? one.queue.name === queue.name : one.name === name))
  return newestOfEach(former.filter(({ name, queue }) => queue !== undefined || !named.has(name)))
    .filter((report) => !isRead(report))
    .map((report) => ({ of: 'inbox', state: 'queue-unread', name: queueOf(report), ...report.from }))
}

/** Two reports in a row have neither a connection nor counts, so the broker cannot say that the queue lacks this consumer. */
function isCutOff({ name, state, queue, from }: Report, former: readonly Report[]): boolean {
  if (state !== 'disconnected' || queue !== undefined) return false
  const [, previous] = former.filter((one) => one.name === name && one.from.process === from.process)
  return previous?.state === 'disconnected'
}

function newestOfEach(reports: readonly Report[]): Report[] {
  const newest = new Map<string, Report>()
  for (const report of reports) if (!newest.has(queueOf(report))) newest.set(queueOf(report), report)
  return [...newest.values()]
}

function queueOf({ name, queue }: Report): string {
  return queue?.name ?? `of consumer ${name}`
}
