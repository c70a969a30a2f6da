/**
 * Graceful shutdown: no handler of `once.run` begins any more; those that run are waited for, then aborted, and their leases given back.
 * Late in the wait they begin no call to a provider.
 *
 * @module
 */

import { after } from '../../../shared/fake-timer-safe-waits.ts'
import { pause } from '../../../shared/waiting.ts'
import { newCallsMs } from '../../lease/stop-times.ts'
import type { Engine } from '../../operation/engine.ts'
import { STOP_OPTIONS, type StopOptions } from '../options.ts'
import { owner } from '../run.ts'
import { Stopping } from './lease-release-errors.ts'

const STOP_POLL_MS = 20
/** How long aborted handlers, calls that ignore their signal, and claims without an answer are waited for. */
const STOP_ABORTED_MS = 2_000

export async function stopRuns<Tx>(engine: Engine<Tx>, options: StopOptions = {}): Promise<void> {
  const { stopTimeoutMs } = STOP_OPTIONS.read('once.stop', options)
  engine.runs.stop()
  await untilIdle(engine, newCallsMs(stopTimeoutMs))
  owner.value?.keeperOf(engine).announceStop(new Stopping())
  await untilIdle(engine, stopTimeoutMs - newCallsMs(stopTimeoutMs))
  owner.value?.keeperOf(engine).stop(new Stopping())
  await untilIdle(engine, STOP_ABORTED_MS)
}

/**
 * For `close`, which admits new runs until its other parts have stopped. The time of the runs passes meanwhile, so that the waits do not
 * add up.
 *
 * @returns the rest of the stop.
 */
export function beginStopOfRuns<Tx>(engine: Engine<Tx>, stopTimeoutMs: number): () => Promise<void> {
  const untilMs = performance.now() + stopTimeoutMs
  const cancel = after(newCallsMs(stopTimeoutMs), () => owner.value?.keeperOf(engine).announceStop(new Stopping()))
  return () => {
    const leftMs = Math.max(0, Math.floor(untilMs - performance.now()))
    return stopRuns(engine, { stopTimeoutMs: leftMs }).finally(cancel)
  }
}

/** A lease outlives its run while the outcome is still to be saved, and a call that was given up outlives both. */
export function isIdle<Tx>(engine: Engine<Tx>): boolean {
  const keeper = owner.value?.keeperOf(engine)
  return engine.runs.size === 0 && (keeper === undefined || (keeper.size === 0 && keeper.pending.size === 0))
}

async function untilIdle<Tx>(engine: Engine<Tx>, boundMs: number): Promise<void> {
  for (let waitedMs = 0; !isIdle(engine) && waitedMs < boundMs; waitedMs += STOP_POLL_MS) await pause(STOP_POLL_MS)
}
