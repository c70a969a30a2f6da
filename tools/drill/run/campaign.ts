/**
 * Campaign: chooses the windows of a handler and runs them, several at once, until each has a verdict or the drill ends.
 *
 * @module
 */

import { inPool } from '../../../src/shared/in-pool.ts'
import { resultOf, type WindowResult } from '../result.ts'
import { DrillRefused } from '../safety-checks.ts'
import type { ResultCollector } from './collect-results.ts'
import { commonWindows } from './common-windows.ts'
import { execute, PLAIN, type RunResult } from './execute.ts'
import { deliveryWindows, dependsOnTiming, type FoundWindow, pairsOf, windowsOf } from './find-windows.ts'
import { isGood } from './judge.ts'
import { notTried } from './not-tried.ts'
import type { Resources } from './resources.ts'
import { firstFaultOf, matching, named, namesPair, withEqualOnes } from './select-windows.ts'
import { type Fault, type Window, windowName } from './window.ts'

export type { WindowResult }

export interface CampaignOptions {
  /** Also inject a second fault during the recovery from the first. */
  readonly pairs: boolean
  /** Name of the window to begin with. */
  readonly first: string | undefined
  /** Names of windows, or parts of names. Empty: all. */
  readonly only: readonly string[]
  readonly quick: boolean
  readonly bail: boolean
  /** No window starts after the drill has run for this many milliseconds. */
  readonly budgetMs: number
}

export const NO_FAULT: FoundWindow = { window: PLAIN, name: windowName(PLAIN) }

/** Most runs for a window that is not reached: the steps of a handler may depend on timing. */
const TRIES = 3
/** The drill ends after errors in this many windows, because they probably have one cause. */
const ERRORS_MAX = 3

/** Runs the windows found in the trace of `plain`, the run without faults. */
export async function campaign(
  resources: Resources,
  plain: RunResult,
  collector: ResultCollector,
  options: CampaignOptions,
): Promise<void> {
  const { only, quick } = options
  const pairs = options.pairs || only.some(namesPair)
  const trace = plain.traces[0]?.boundaries ?? []
  const all = windowsOf(resources.drill, trace)
  const found = all.filter(({ window }) => isPossible(resources, window))
  const common = commonWindows(resources.written, collector.result().trace, found)
  const wanted = only.length > 0 ? named([NO_FAULT, ...found], only.map(firstFaultOf)) : quick ? common : found
  const chosen = withEqualOnes(found, wanted)
  collector.learn({ notTried: notTried({ trace, all, found, chosen }, { quick, pairs }) })
  collector.plan(found, chosen)
  const ordered = [...new Set([...common.filter((one) => chosen.includes(one)), ...chosen])]
  await runAll(resources, ordered, collector, { ...options, pairs })
  if (pairs) await runPairs(resources, collector, options)
}

async function runPairs(resources: Resources, collector: ResultCollector, options: CampaignOptions): Promise<void> {
  const { windows } = collector.result()
  const found = windows.flatMap(({ window, run, passed }) =>
    run !== undefined && passed && ['kill', 'lost', 'reset'].includes(window.fault)
      ? pairsOf(resources.drill, window, run.traces)
      : [],
  )
  const names = options.only.filter(namesPair)
  // If the first fault did not pass, its pairs are unknown, and the name may be right.
  const allPassed = windows.every(({ passed, leftOut }) => passed || leftOut)
  const matches = allPassed ? named(found, names) : names.flatMap((name) => matching(found, name))
  const chosen = names.length === 0 ? found : withEqualOnes(found, matches)
  collector.plan(found, chosen)
  await runAll(resources, chosen, collector, { ...options, pairs: false })
}

/** For a handler that fails without any fault: runs its deliveries alone and in pairs, to name the one that is lost. */
export async function isolateDeliveries(
  resources: Resources,
  collector: ResultCollector,
  options: CampaignOptions,
): Promise<void> {
  const found = deliveryWindows(resources.drill)
  const chosen = options.only.length === 0 ? found : options.only.flatMap((name) => matching(found, name))
  collector.learn({ notTried: ['all faults: the handler fails without any'] })
  collector.plan(found, chosen)
  await runAll(resources, [...new Set(chosen)], collector, { ...options, pairs: false })
}

/** Also ends the drill on `bail`, at its budget and after errors. With `pairs`, more runs follow this call. */
async function runAll(
  resources: Resources,
  chosen: readonly FoundWindow[],
  collector: ResultCollector,
  { first, pairs, bail, budgetMs }: CampaignOptions,
): Promise<void> {
  const phases = phasesOf(chosen, first)
  let open = phases.flat().length
  let errors = 0
  let isOverBudget = false
  const runOne = async (next: FoundWindow): Promise<void> => {
    if (bail && collector.hasFailedWindow) collector.end('bail')
    isOverBudget ||= collector.elapsedMs > budgetMs
    if (collector.ended.aborted || isOverBudget) return
    if (next === phases.at(-1)?.at(-1) && !pairs) resources.processes.stopRefilling()
    collector.begin(next)
    let run: RunResult | undefined
    try {
      run = await untilReached(resources, next.window)
    } catch (error) {
      await collector.awaitSignal()
      collector.addError(next, error)
      errors += 1
      if (errors >= ERRORS_MAX || error instanceof DrillRefused) collector.end('error')
    }
    open -= 1
    if (run === undefined) return
    // A step that no further run has was a ping or a renewal, and no part of the handler's work.
    if (!run.reached && dependsOnTiming(next.window) && isGood(run.verdict)) return collector.remove(next)
    const own = resultOf(next, run)
    const equals = chosen.filter(({ equalTo }) => equalTo === next.name)
    collector.add([own, ...equals.map((equal) => ({ ...own, ...equal, run: undefined }))])
    if (bail && !own.passed && open > 0) collector.end('bail')
  }
  for (const phase of phases) await inPool(phase, resources.runs, runOne)
  if (isOverBudget) collector.end('budget')
}

async function untilReached(resources: Resources, window: Window): Promise<RunResult> {
  let run = await execute(resources, window)
  for (let tries = 1; tries < TRIES && !run.reached; tries += 1) run = await execute(resources, window)
  return run
}

/**
 * The windows that need a run, in groups that may run at once: the `first` one, "delivered again", all ordinary ones,
 * then each restart. "Delivered again" runs alone, because a mistake that it finds is found by faster windows too, and
 * the report shows the window that found it first.
 */
export function phasesOf(
  found: readonly FoundWindow[],
  first: string | undefined,
): readonly (readonly FoundWindow[])[] {
  const firstRun = found.find(({ name }) => name === first)?.equalTo ?? first
  const rest = found.filter(({ name, equalTo }) => equalTo === undefined && name !== firstRun)
  return [
    found.filter(({ name }) => name === firstRun),
    rest.filter(({ window }) => window.fault === 'again'),
    rest.filter(({ window }) => window.fault !== 'again' && !isRestart(window.fault)),
    ...rest.filter(({ window }) => isRestart(window.fault)).map((restart) => [restart]),
  ].filter((phase) => phase.length > 0)
}

/** Servers that the drill has not started are not restarted. */
export const isPossible = ({ restarts }: Resources, { fault }: Window): boolean =>
  !isRestart(fault) || restarts[fault] !== undefined

/** A restart hits every run, because all share the server. */
const isRestart = (fault: Fault): fault is 'restart' | 'broker-restart' =>
  fault === 'restart' || fault === 'broker-restart'
