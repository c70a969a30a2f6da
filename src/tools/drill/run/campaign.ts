/**
 * Campaign: runs the windows of a handler, several at once, until each has a verdict or the time is over.
 *
 * @module
 */

import type { Resources } from '../resources/resources.ts'
import { execute, type RunResult } from './execute.ts'
import { deliveryWindows, type FoundWindow, pairsOf, windowsOf } from './find-windows.ts'
import { isGood, type Verdict } from './judge.ts'
import { inPool } from './pool.ts'
import type { Fault, Window } from './window.ts'

/** A window and its result. */
export interface WindowResult extends FoundWindow {
  /** Undefined if it was not run because the time was over. */
  readonly verdict?: Verdict | undefined
  readonly reached: boolean
  readonly passed: boolean
  /** Undefined for a window that is equal to another one. */
  readonly run?: RunResult | undefined
}

export interface CampaignOptions {
  /** Also inject a second fault during the recovery from the first. */
  readonly pairs: boolean
  /** Name of the window to begin with. */
  readonly first: string | undefined
  /** No window is begun after this instant of performance.now(). */
  readonly endsAt: number
  readonly signal: AbortSignal | undefined
  readonly onResult: (result: WindowResult, done: number, of: number) => void
}

/** Most runs for a window that is not reached: the steps of a handler may depend on timing. */
const TRIES = 3

/** Runs the windows found in the trace of `plain`, the run without faults. */
export async function campaign(
  resources: Resources,
  plain: RunResult,
  options: CampaignOptions,
): Promise<readonly WindowResult[]> {
  const boundaries = plain.traces[0]?.boundaries ?? []
  const found = windowsOf(resources.drill, boundaries).filter(({ window }) => isPossible(resources, window))
  const singles = await runAll(resources, found, options, 0)
  if (!options.pairs) return singles
  const pairs = singles.flatMap(({ window, run, passed }) =>
    run !== undefined && passed && ['kill', 'lost', 'reset'].includes(window.fault) ? pairsOf(window, run.traces) : [],
  )
  return [...singles, ...(await runAll(resources, pairs, options, found.length))]
}

/** For a handler that fails without any fault: runs its deliveries alone and in pairs, to name the one that is lost. */
export async function isolateDeliveries(
  resources: Resources,
  options: CampaignOptions,
): Promise<readonly WindowResult[]> {
  return runAll(resources, deliveryWindows(resources.drill), options, 0)
}

/** @param before - How many windows of this campaign were reported earlier. */
async function runAll(
  resources: Resources,
  found: readonly FoundWindow[],
  { first, pairs, endsAt, signal, onResult }: CampaignOptions,
  before: number,
): Promise<readonly WindowResult[]> {
  const results = new Map<string, WindowResult>()
  const phases = phasesOf(found, first)
  const pairsFollow = pairs && before === 0
  let done = before
  const runOne = async (next: FoundWindow): Promise<void> => {
    if (signal?.aborted === true || performance.now() > endsAt) return
    if (next === phases.at(-1)?.at(-1) && !pairsFollow) resources.processes.stopRefilling()
    let run = await execute(resources, next.window)
    for (let tries = 1; tries < TRIES && !run.reached; tries += 1) run = await execute(resources, next.window)
    const own = resultOf(next, run)
    const equals = found.filter(({ equalTo }) => equalTo === next.name)
    for (const result of [own, ...equals.map((equal) => ({ ...own, ...equal, run: undefined }))]) {
      results.set(result.name, result)
      done += 1
      onResult(result, done, before + found.length)
    }
  }
  for (const phase of phases) await inPool(phase, resources.runs, runOne)
  return found.map((one) => results.get(one.name) ?? { ...one, reached: false, passed: false })
}

/** The windows that need a run, in groups that may run at once: the `first` one, all ordinary ones, then each restart. */
export function phasesOf(
  found: readonly FoundWindow[],
  first: string | undefined,
): readonly (readonly FoundWindow[])[] {
  const firstRun = found.find(({ name }) => name === first)?.equalTo ?? first
  const rest = found.filter(({ name, equalTo }) => equalTo === undefined && name !== firstRun)
  return [
    found.filter(({ name }) => name === firstRun),
    rest.filter(({ window }) => !isRestart(window.fault)),
    ...rest.filter(({ window }) => isRestart(window.fault)).map((restart) => [restart]),
  ].filter((phase) => phase.length > 0)
}

/** Servers that the drill has not started are not restarted. */
export const isPossible = ({ restarts }: Resources, { fault }: Window): boolean =>
  !isRestart(fault) || restarts[fault] !== undefined

/** A restart hits every run, because all share the server. */
const isRestart = (fault: Fault): fault is 'restart' | 'broker-restart' =>
  fault === 'restart' || fault === 'broker-restart'

export function resultOf(found: FoundWindow, run: RunResult): WindowResult {
  const { verdict, reached } = run
  return { ...found, verdict, reached, passed: reached && isGood(verdict), run }
}
