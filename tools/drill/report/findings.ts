/**
 * Findings: the failed windows of a drill, grouped by their cause, with the most common case first.
 *
 * @module
 */

import { type Advice, adviceOf, advise, type KnownWindows } from '../advice/advise.ts'
import { diagnoseDeath } from '../advice/deaths.ts'
import type { WindowResult } from '../result.ts'
import { isGood, type Verdict } from '../run/judge.ts'
import type { Fault, Window } from '../run/window.ts'

/** One cause, and the windows that fail because of it. */
export interface Finding extends Advice {
  /** The verdict of `window`. */
  readonly verdict: Verdict
  /** The most common window with this cause. It has a `run`. */
  readonly window: WindowResult
  /** The other windows with this cause, the common ones first. */
  readonly also: readonly WindowResult[]
}

/** One way in which processes ended by themselves, and the windows in which they did. It fails no window. */
export interface Exit extends Advice {
  readonly window: WindowResult
  readonly also: readonly WindowResult[]
}

/** From the faults that a service meets every day to the rare ones. */
const EVERYDAY: readonly Fault[] = [
  'none',
  'alone',
  'behind',
  'again',
  // Before 'at-once', whose deliveries overlap by chance, so that its token may not repeat the failure.
  'during',
  'at-once',
  'other-payload',
  'reorder',
  'retention',
  'timeout',
  'kill',
  'lost',
  'reset',
  'deadlock',
  'serialization',
  'pause',
  'restart',
  'broker-restart',
]

/** Windows that were not run or not reached are in no finding. Also works while the drill still runs. */
export function findings(known: KnownWindows): readonly Finding[] {
  const groups = new Map<string, Finding & { readonly also: WindowResult[] }>()
  for (const window of known.windows.toSorted(commonFirst)) {
    const advice = adviceFor(window, known)
    if (advice === undefined || window.verdict === undefined) continue
    const group = groups.get(advice.id)
    if (group === undefined) groups.set(advice.id, { ...advice, verdict: window.verdict, window, also: [] })
    else group.also.push(window)
  }
  return [...groups.values()]
}

/** The processes that ended by themselves, once for each cure, also in windows that passed. */
export function exits({ windows }: KnownWindows): readonly Exit[] {
  const groups = new Map<string, Exit & { readonly also: WindowResult[] }>()
  for (const window of windows.toSorted(commonFirst)) {
    for (const { cause } of window.run?.deaths ?? []) {
      const advice = adviceOf(diagnoseDeath(cause))
      const group = groups.get(advice.id)
      if (group === undefined) groups.set(advice.id, { ...advice, window, also: [] })
      else if ((group.also.at(-1) ?? group.window) !== window) group.also.push(window)
    }
  }
  return [...groups.values()]
}

/** Undefined unless the window was reached and failed. A window that equals another one gets that one's advice. */
export function adviceFor(window: WindowResult, known: KnownWindows): Advice | undefined {
  if (!window.reached || window.verdict === undefined || isGood(window.verdict)) return undefined
  const executed = window.run === undefined ? known.windows.find(({ name }) => name === window.equalTo) : window
  return executed?.run === undefined ? undefined : advise(executed.window, executed.run, known)
}

export const isMoreCommon = (a: Window, b: Window): boolean =>
  a.second === undefined && EVERYDAY.indexOf(a.fault) < EVERYDAY.indexOf(b.fault)

function commonFirst(a: WindowResult, b: WindowResult): number {
  const ranks = ({ window, run }: WindowResult): readonly number[] => [
    Number(run === undefined),
    Number(window.second !== undefined),
    EVERYDAY.indexOf(window.fault),
    run?.events.length ?? 0,
  ]
  const [first, second] = [ranks(a), ranks(b)]
  return first.map((rank, index) => rank - (second[index] ?? 0)).find((difference) => difference !== 0) ?? 0
}
