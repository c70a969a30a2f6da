/**
 * Certificate: the result of a drill as JSON, to be kept with a release. It is meant to be published, so it has no paths
 * of the machine, no URLs and no output of the handler. Members are only ever added; ../README.md describes them.
 *
 * @module
 */

import { relative, sep } from 'node:path'
import { PACKAGE_VERSION } from '../../../src/shared/process-wide.ts'
import { type DrillResult, type EndedEarly, isFailure, type WindowResult, type WindowStatus } from '../result.ts'
import { boundaryText } from '../run/boundary.ts'
import type { Death } from '../run/event.ts'
import { shownVerdict } from '../run/judge.ts'
import { tokenOf } from '../run/window.ts'
import { adviceFor } from './findings.ts'
import { incompleteText, type Outcome, outcomeOf, whyNotRun } from './summary.ts'

export interface Certificate {
  readonly format: 1
  readonly drill: string
  /** The drill file, relative to the folder in which the drill ran. */
  readonly file: string
  /** SHA-256 of the handler's code, hex; packages are not in it. */
  readonly codeHash: string
  readonly outcome: Outcome
  /** The outcome in a sentence. */
  readonly summary: string
  /** True only if the drill is complete, and every window passed. */
  readonly passed: boolean
  readonly complete: boolean
  readonly chosenBy?: DrillResult['chosenBy']
  readonly endedEarly?: EndedEarly | undefined
  readonly error?: string | undefined
  readonly windows: {
    readonly found: number
    /** Executed; the others equal one of these, or were not run. */
    readonly run: number
    readonly reached: number
    readonly passed: number
    readonly failed: number
    readonly notRun: number
  }
  readonly notTried: readonly string[]
  readonly startedAt: string
  readonly firstVerdictMs: number
  readonly tookMs: number
  readonly tool: { readonly name: string; readonly version: string }
  readonly versions: Readonly<Record<string, string>>
  /** The steps of the handler without faults. */
  readonly boundaries: readonly string[]
  readonly verdicts: readonly CertifiedWindow[]
}

export interface CertifiedWindow {
  readonly window: string
  readonly status: WindowStatus
  /** Null if the window was not run. */
  readonly verdict: string | null
  /** The word in reports, if it is not `verdict`: ACCEPTED. */
  readonly shownAs?: string | undefined
  readonly reached: boolean
  readonly passed: boolean
  readonly equalTo?: string | undefined
  readonly counts?: Readonly<Record<string, number>> | undefined
  /** Why it was not run. */
  readonly reason?: string | undefined
  readonly fix?: string | undefined
  readonly docs?: string | undefined
  readonly deaths?: readonly Death[] | undefined
  readonly token: string
}

/** @param folder - Where the reader runs `drill replay`. */
export function certificate(result: DrillResult, folder: string = process.cwd()): Certificate {
  const { name, codeHash, complete, chosenBy, endedEarly, error, windows, run, notTried, startedAt } = result
  const count = (wanted: (window: WindowResult) => boolean): number => windows.filter(wanted).length
  const [passed, failed] = [count((window) => window.passed), count(isFailure)]
  const file = fileOf(result, folder)
  return {
    format: 1,
    drill: name,
    file,
    codeHash,
    outcome: outcomeOf(result),
    summary: [
      `Of ${windows.length} windows, ${passed} passed and ${failed} failed.`,
      incompleteText(result) ?? 'The drill is complete.',
    ].join(' '),
    passed: result.passed && complete,
    complete,
    ...(chosenBy === undefined ? {} : { chosenBy }),
    ...(endedEarly === undefined ? {} : { endedEarly }),
    ...(error === undefined ? {} : { error: publishable(error) }),
    windows: {
      found: windows.length,
      run,
      reached: count(({ reached }) => reached),
      passed,
      failed,
      notRun: windows.length - passed - failed,
    },
    notTried,
    startedAt,
    firstVerdictMs: Math.round(result.firstVerdictMs),
    tookMs: Math.round(result.tookMs),
    tool: { name: 'effectively-once', version: PACKAGE_VERSION },
    versions: result.versions,
    boundaries: result.trace.map(boundaryText),
    verdicts: windows.map((window) => certified(window, result, file)),
  }
}

/** The drill file as the certificate names it. */
export const fileOf = ({ path }: DrillResult, folder: string): string => relative(folder, path).split(sep).join('/')

function certified(window: WindowResult, result: DrillResult, file: string): CertifiedWindow {
  const { name, status, verdict, reached, passed, equalTo, run } = window
  const advice = adviceFor(window, result)
  const shownAs = verdict && shownVerdict(verdict, window.window.fault)
  // After the colon comes the message of the handler's error.
  const deaths = (run?.deaths ?? []).map(({ actor, cause }) => ({ actor, cause: cause.split(': ', 1)[0] ?? '' }))
  return {
    window: name,
    status,
    verdict: verdict ?? null,
    ...(shownAs === verdict ? {} : { shownAs }),
    reached,
    passed,
    ...(equalTo === undefined ? {} : { equalTo }),
    ...(run === undefined ? {} : { counts: run.counts }),
    ...(status === 'not run' ? { reason: whyNotRun(result, window) } : {}),
    ...(advice === undefined ? {} : { fix: advice.sentence, docs: advice.docs }),
    ...(deaths.length === 0 ? {} : { deaths }),
    token: tokenOf(file, window.window),
  }
}

/** The first line of an error, without the handler's own text, URLs and folders. */
function publishable(error: string): string {
  return (error.split('\n', 1)[0] ?? '')
    .replace(/^(the handler did not start)\b.*/, '$1')
    .replace(/; the windows are:$/, '')
    .replaceAll(/\b(?!file:)[a-z][\w+.-]*:\/\/\S+/gi, '(URL)')
    .replaceAll(/(?<=^|[\s'"`(=])(?:file:\/\/|[a-z]:|\.\.)?[\\/](?:[^\\/'"`:]+[\\/](?<! [\\/]))+/gi, '')
}
