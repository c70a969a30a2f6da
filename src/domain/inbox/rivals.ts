/**
 * Rivals: consumers of this process that read the same queue under another name. Those of other processes are compared by their
 * rows (../admin/inspection/process-findings.ts).
 *
 * @module
 */

import { hostname } from 'node:os'
import type { Depth } from '../../contracts/broker/contract.ts'
import type { Store } from '../../contracts/store/store.ts'
import type { RunningPart } from '../../shared/registry.ts'
import { ALL_RUNNING, processes } from '../process/read.ts'
import { hasOnlyOwn, type Reader, sharedPlaces } from '../process/sharing.ts'

/** Call it after the start, so that the broker counts this consumer. Asks nothing unless the names agree. Never rejects. */
export async function rivalsOf(
  own: Reader,
  running: readonly RunningPart[],
  depth: () => Promise<Depth>,
  store: Store<unknown> | undefined,
): Promise<{ readonly name: string; readonly place: string }[]> {
  const rivals = running.flatMap(({ name, broker, places = [] }) =>
    sharedPlaces(own, { name, broker, places }).map((place) => ({ name, place })),
  )
  if (rivals.length === 0) return []
  const counted = await depth().catch((): Depth => ({}))
  const rows = (store && (await processes(store, ALL_RUNNING).catch(() => []))) ?? []
  // The row of this process may name the consumer already.
  const others = rows
    .filter(({ host, pid }) => pid !== process.pid || host !== hostname())
    .filter(({ parts }) => parts.some(({ part, name }) => part === 'consumer' && name === own.name))
  return hasOnlyOwn(counted.consumers, others.length + 1) ? [] : rivals
}
