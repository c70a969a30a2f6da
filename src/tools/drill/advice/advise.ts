/**
 * Advise: one sentence for a failed run that says what to fix.
 *
 * @module
 */

import type { Boundary } from '../run/boundary.ts'
import type { WindowResult } from '../run/campaign.ts'
import type { RunResult } from '../run/execute.ts'
import type { Window } from '../run/window.ts'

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

const GUIDE = 'effectively-once/docs/guides/drill-findings.md'

export function advise(_window: Window, { verdict }: RunResult, _known: KnownWindows): Advice {
  const cause = verdict.toLowerCase().replaceAll(' ', '-')
  const sentence = 'Each delivery must have its effect once, however often it is repeated.'
  return { id: cause, cause, sentence, docs: `${GUIDE}#${cause}` }
}
