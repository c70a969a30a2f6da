/**
 * Job wait: why an unfinished job without a lease does not run, in the words of `kind.status`.
 *
 * @module
 */

import type { JobRecord } from '../../../contracts/store/job/job-store.ts'
import type { Store } from '../../../contracts/store/store.ts'
import { detached } from '../../../shared/detach-async-context.ts'
import type { Engine } from '../../operation/engine.ts'
import { type Obstacles, obstaclesIn, whyWaiting } from '../../standstill/why-waiting.ts'
import { givenName } from '../../stored/wait-names.ts'
import type { JobWait } from './status-type.ts'

/** The obstacles are the same for all jobs, so concurrent calls share one read. */
const reading = /* @__PURE__ */ new WeakMap<object, Promise<Obstacles>>()

/** A read that finds so many held scopes has walked many tenants, so its answer serves the polls of the next second too. */
const KEPT_FROM = 100
const KEPT_MS = 1_000

export async function waitOf<Tx>({ store }: Engine<Tx>, job: JobRecord): Promise<JobWait> {
  const { wait, behind } = job
  const dueInMs = Math.ceil(job.dueInMs ?? 0)
  if (dueInMs > 0 && wait?.for === 'signal') return { cause: 'signal', name: givenName(wait.name), dueInMs }
  if (dueInMs > 0 && wait !== undefined) return wait.looks ? { cause: 'condition' } : { cause: 'sleep', dueInMs }
  const older = behind ? await store.jobs.find(behind) : undefined
  // A worker delays a run that it has found behind an older one.
  if (dueInMs > 0 && older !== undefined) return { cause: 'older-run' }
  if (dueInMs > 0) return { cause: job.fence > 0n ? 'retry' : 'delay', dueInMs }
  const obstacles = reading.getOrInsertComputed(store, () => readAndKeep(store))
  const isBehind = typeof older?.leaseLeftMs === 'number'
  const { cause } = whyWaiting(await obstacles, { ...job, kind: job.kind ?? '', overdueMs: 0, isBehind })
  if (cause === 'worker' || cause === 'timed') return { cause: 'worker' }
  return { cause: cause === 'paused' || cause === 'older-run' ? cause : 'limit' }
}

function readAndKeep(store: Store<unknown>): Promise<Obstacles> {
  const forget = () => void reading.delete(store)
  const read = obstaclesIn(store)
  read.then(({ held }) => {
    if (held.values().reduce((sum, { size }) => sum + size, 0) < KEPT_FROM) forget()
    else detached(() => setTimeout(forget, KEPT_MS).unref())
  }, forget)
  return read
}
