/**
 * Campaign: all windows of a handler, several at once, until every one has a verdict or the time is over.
 *
 * @module
 */

import { deliveryWindows, type FoundWindow, pairsOf, windowsOf } from './enumerate.ts'
import { execute, type RunResult, type Stage } from './execute.ts'
import { isGood, type Verdict } from './judge.ts'
import { Turns } from './turns.ts'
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
  /** Runs under way at once. */
  readonly runs: number
  /** Faults during the recovery from a fault too. */
  readonly pairs: boolean
  /** Name of the window to begin with. */
  readonly first: string | undefined
  /** No window is begun after this instant of performance.now(). */
  readonly endsAt: number
  readonly signal: AbortSignal | undefined
  readonly onResult: (result: WindowResult, done: number, of: number) => void
}

/** A window that was not reached is run again this often: what a handler does may depend on time. */
const TRIES = 3

/** The run without faults has shown `plain`; its trace says what there is to try. */
export async function campaign(
  stage: Stage,
  plain: RunResult,
  options: CampaignOptions,
): Promise<readonly WindowResult[]> {
  const boundaries = plain.traces[0]?.boundaries ?? []
  const found = windowsOf(stage.drill, boundaries).filter(({ window }) => isPossible(stage, window))
  const singles = await all(stage, found, options, 0)
  if (!options.pairs) return singles
  const pairs = singles.flatMap(({ window, run, passed }) =>
    run !== undefined && passed && ['kill', 'lost', 'reset'].includes(window.fault) ? pairsOf(window, run.traces) : [],
  )
  return [...singles, ...(await all(stage, pairs, options, found.length))]
}

/** What goes wrong without any fault: several deliveries are taken apart, so that the one that gets lost has a name. */
export async function takeApart(stage: Stage, options: CampaignOptions): Promise<readonly WindowResult[]> {
  return all(stage, deliveryWindows(stage.drill), options, 0)
}

async function all(
  stage: Stage,
  found: readonly FoundWindow[],
  { runs, pairs, first, endsAt, signal, onResult }: CampaignOptions,
  before: number,
): Promise<readonly WindowResult[]> {
  const turns = new Turns()
  const results = new Map<string, WindowResult>()
  /** Windows for which a run answers, by the name of the one that is run. */
  const answered = new Map<string, FoundWindow[]>()
  for (const one of found) {
    const name = one.equalTo ?? one.name
    answered.set(name, [...(answered.get(name) ?? []), one])
  }
  const isFirst = ({ name }: FoundWindow): boolean => answered.get(name)?.some((one) => one.name === first) === true
  const queue = found
    .filter(({ equalTo }) => equalTo === undefined)
    .toSorted((a, b) => Number(isFirst(b)) - Number(isFirst(a)))
  let done = 0
  const worker = async (): Promise<void> => {
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      if (signal?.aborted === true || performance.now() > endsAt) return
      if (queue.length === 0 && (!pairs || before > 0)) stage.lastRuns()
      const { window } = next
      const once = (): Promise<RunResult> => execute(stage, window)
      let run: RunResult | undefined
      for (let tries = 0; tries < TRIES && run?.reached !== true; tries += 1) {
        run = await (isRestart(window.fault) ? turns.alone(once) : turns.together(() => stage.slots.use(once)))
      }
      if (run === undefined) return
      const result = resultOf(next, run)
      for (const one of answered.get(next.name) ?? []) {
        const told = one === next ? result : { ...result, ...one, run: undefined }
        results.set(one.name, told)
        done += 1
        onResult(told, before + done, before + found.length)
      }
    }
  }
  await Promise.all(Array.from({ length: runs }, worker))
  return found.map((one) => results.get(one.name) ?? { ...one, reached: false, passed: false })
}

/** Servers that the drill has not started are not restarted. */
export const isPossible = ({ restarts }: Stage, { fault }: Window): boolean =>
  !isRestart(fault) || restarts[fault] !== undefined

/** A server is there for all runs. */
const isRestart = (fault: Fault): fault is 'restart' | 'broker-restart' =>
  fault === 'restart' || fault === 'broker-restart'

export function resultOf(found: FoundWindow, run: RunResult): WindowResult {
  const { verdict, reached } = run
  return { ...found, verdict, reached, passed: reached && isGood(verdict), run }
}
