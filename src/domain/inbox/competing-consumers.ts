/**
 * Competing consumers: consumers that read the same queue under another name. Of two competitors, the one that starts later warns.
 * ../../admin/inspection/handler-and-queue-findings.ts lists them.
 *
 * @module
 */

import { hostname } from 'node:os'
import type { Depth } from '../../contracts/broker/contract.ts'
import type { ProcessPart, ProcessRow } from '../../contracts/store/process-rows.ts'
import type { Store } from '../../contracts/store/store.ts'
import { hasOnlyOwn, type Reader, sharedPlaces } from '../process/competing-consumers.ts'
import { ALL_RUNNING, processes } from '../process/read.ts'
import { ROW_MS } from '../process/timer.ts'

export type Candidate = Pick<ProcessPart, 'name' | 'broker' | 'places'>

/** A process that has started at the same time has written its first row by then. */
export const ELSEWHERE_AFTER_MS: number = ROW_MS + 15_000

/** The running consumers of other processes that have reported since this one started. Never rejects. */
export async function readersElsewhere(store: Store<unknown>): Promise<Candidate[]> {
  return (await rowsOfOthers(store))
    .filter(({ ageMs }) => ageMs < ELSEWHERE_AFTER_MS)
    .flatMap(({ parts }) => parts.filter(({ part, state }) => part === 'consumer' && state === 'running'))
}

/** Call it after the start, so that the broker counts this consumer. Asks nothing unless the names agree. Never rejects. */
export async function competitorsOf(
  own: Reader,
  candidates: readonly Candidate[],
  depth: () => Promise<Depth>,
  store: Store<unknown> | undefined,
): Promise<{ readonly name: string; readonly place: string }[]> {
  const competitors = candidates.flatMap(({ name, broker, places = [] }) =>
    sharedPlaces(own, { name, broker, places }).map((place) => ({ name, place })),
  )
  if (competitors.length === 0) return []
  const counted = await depth().catch((): Depth => ({}))
  const rows = store === undefined ? [] : await rowsOfOthers(store)
  const others = rows.filter(({ parts }) => parts.some(({ part, name }) => part === 'consumer' && name === own.name))
  return hasOnlyOwn(counted.consumers, others.length + 1) ? [] : competitors
}

async function rowsOfOthers(store: Store<unknown>): Promise<ProcessRow[]> {
  const rows = await processes(store, ALL_RUNNING).catch(() => [])
  return rows.filter(({ host, pid }) => pid !== process.pid || host !== hostname())
}
