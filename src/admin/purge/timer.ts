/**
 * Timer: purges while a worker, relay, consumer or listener runs in this process. ./automatic-purge.ts is loaded when it first fires.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { exploration, isUnderTest } from '../../shared/background-checks-allowed.ts'
import { type AutoPurgeOptions, checkedPurge } from './auto-options.ts'

/** A process that lives only for a moment never purges. */
const FIRST_MS = 60_000
/** Processes of one deploy do not ask in the same instant. */
const SPREAD_MS = 30_000

/** @returns A function that purges now if that is due, for a worker that stops too soon for the timer. */
export function purgeWhileRunning(
  engine: Engine<unknown>,
  given: boolean | AutoPurgeOptions = !isUnderTest(),
): ((signal: AbortSignal) => Promise<unknown>) | undefined {
  if (given === false || exploration.isRunning) return undefined
  const options = given === true ? {} : checkedPurge(given)
  const { registry } = engine
  let end: (() => unknown) | undefined
  registry.onLastStop(() => end?.())
  registry.onFirstLoop(() => {
    const stop = new AbortController()
    const state = { ...options, signal: stop.signal, failures: 0 }
    let timer: NodeJS.Timeout
    let running: Promise<void> | undefined
    const look = async () => {
      if (registry.parts.every(({ kind }) => kind === 'schedule')) return FIRST_MS
      return await (await import('./automatic-purge.ts')).purgeIfDue(engine, state)
    }
    const plan = (afterMs: number) => {
      if (stop.signal.aborted) return
      const purgeNow = () => {
        running = look().then(plan, () => plan(FIRST_MS))
      }
      timer = setTimeout(purgeNow, afterMs + Math.random() * SPREAD_MS).unref()
    }
    end = () => {
      stop.abort()
      clearTimeout(timer)
      return running
    }
    plan(FIRST_MS)
  })
  return async (signal) =>
    await (await import('./automatic-purge.ts')).purgeIfDue(engine, { ...options, signal, failures: 0 })
}
