/**
 * Advise: one sentence for a failed run that says what to fix.
 *
 * @module
 */

import { oneLine } from '../../text/printable.ts'
import type { WindowResult } from '../result.ts'
import { type Boundary, stepName } from '../run/boundary.ts'
import type { RunResult } from '../run/execute.ts'
import type { Fault, Window } from '../run/window.ts'
import { countsOff, type Diagnosis, failureOf } from './failure.ts'
import { diagnose } from './rules.ts'

/** What to fix. */
export interface Advice {
  /** The same for all windows that fail for one reason. */
  readonly id: string
  /** The kind of mistake; also the anchor of its section in the guide. */
  readonly cause: string
  /** One sentence. Statements and code stand in backticks. */
  readonly sentence: string
  /** The section of the guide: a path inside the package, written like an import. */
  readonly docs: string
}

/** A `DrillResult`, or the windows that have finished so far. */
export interface KnownWindows {
  readonly windows: readonly WindowResult[]
  /** The steps without faults. Default: those of the window "no fault". */
  readonly trace?: readonly Boundary[] | undefined
}

const GUIDE = 'effectively-once/docs/operate/drill-findings.md'

/** The reports ask again after every window, on the thread that forwards the bytes of the other runs. */
const given = new WeakMap<RunResult, { again: RunResult | undefined; steps: number; advice: Advice }>()

export function advise({ fault }: Window, run: RunResult, known: KnownWindows): Advice {
  const ofFault = (wanted: Fault): RunResult | undefined =>
    known.windows.find(({ window }) => window.fault === wanted)?.run
  const again = fault === 'again' ? run : ofFault('again')
  // If a plain repeat fails, so does every fault that leads to a repeat.
  if (again !== undefined && again !== run && failsLike(again, run)) return advise({ fault: 'again' }, again, known)
  const trace = known.trace ?? ofFault('none')?.traces[0]?.boundaries ?? []
  const earlier = given.get(run)
  if (earlier !== undefined && earlier.again === again && earlier.steps === trace.length) return earlier.advice
  const advice = adviceOf(diagnose(failureOf(fault, run, trace, again)))
  given.set(run, { again, steps: trace.length, advice })
  return advice
}

export function adviceOf({ cause, about = [], sentence }: Diagnosis): Advice {
  const id = [cause, ...about.map((one) => (typeof one === 'string' ? one : stepName(one)))].join(' ')
  return { id, cause, sentence: oneLine(sentence), docs: `${GUIDE}#${cause}` }
}

/** Whether `run` fails in no other way than a plain repeat does. */
function failsLike(again: RunResult, run: RunResult): boolean {
  const doubled = countsOff(run, 1)
  if (doubled.length > 0) return doubled.every((name) => countsOff(again, 1).includes(name))
  return run.verdict === again.verdict && countsOff(run, -1).length === 0
}
