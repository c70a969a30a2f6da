/**
 * Output: what the drill command prints and saves while the drill runs, and at its end.
 *
 * @module
 */

import type { DrillChange } from '../../drill/drill.ts'
import { certificate } from '../../drill/report/certificate.ts'
import { exits, findings } from '../../drill/report/findings.ts'
import { exitLines, tokenLines, verdictText } from '../../drill/report/story.ts'
import { incompleteText, lastLine } from '../../drill/report/summary.ts'
import { type DrillResult, isFailure, type WindowResult } from '../../drill/result.ts'
import { oneLine, printable } from '../../text/printable.ts'
import type { CliIo } from '../io.ts'
import type { SavedReports } from './saved-reports.ts'
import { Stories } from './stories.ts'

const BAR_WIDTH = 24
/** Most names of windows in one line of the summary. The reports have all. */
const NAMES_MAX = 3
/** The longest time for which a finding waits for a more everyday window. It grows on a slow machine. */
const holdMs = ({ firstVerdictMs }: DrillResult): number => Math.max(4_000, 2 * firstVerdictMs)

export interface OutputFlags {
  readonly json?: boolean
  readonly tokens?: boolean
}

export class DrillOutput {
  readonly #io: CliIo
  readonly #json: boolean
  readonly #tokens: boolean
  readonly #reports: SavedReports
  readonly #stories: Stories
  #release: NodeJS.Timeout | undefined
  #known: DrillResult | undefined
  #hasEnded = false

  constructor(io: CliIo, { json = false, tokens = false }: OutputFlags, reports: SavedReports) {
    this.#io = io
    this.#json = json
    this.#tokens = tokens
    this.#reports = reports
    this.#stories = new Stories(io.cwd)
  }

  change({ result, latest, running }: DrillChange): void {
    if (this.#hasEnded) return
    this.#known = result
    // Saved before it is printed, so that a user who kills the drill on seeing a failure has it in the files.
    const news = latest?.passed === true && !this.#stories.isHolding ? [] : this.#stories.take(result, running)
    if (latest === undefined || news.length > 0) this.#reports.now(result)
    else this.#reports.soon(result)
    for (const story of news) this.#print(story)
    if (!this.#stories.isHolding) this.#stopHolding()
    else this.#release ??= setTimeout(() => this.change({ result: this.#known ?? result, running: [] }), holdMs(result))
    if (latest !== undefined && !this.#json) this.#io.progress?.(progressText(result, latest))
  }

  /** Only the first call has an effect. @param result - Default: that of the last change. */
  end(result: DrillResult | undefined = this.#known): void {
    if (this.#hasEnded || result === undefined) return
    this.#hasEnded = true
    this.#stopHolding()
    this.#reports.now(result, true)
    // The command prints such an error itself, with --json as the one value.
    const isThrown = result.endedEarly === 'error' && !this.#io.signal.aborted
    if (this.#json && !isThrown) this.#io.out(JSON.stringify(certificate(result, this.#io.cwd)))
    if (this.#json && result.passed) return
    if (isThrown && result.run === 0) {
      for (const line of reportsLines(this.#reports.paths)) this.#io.err(printable(line))
      return
    }
    for (const story of this.#stories.take(result)) this.#print(story)
    for (const exit of exits(result)) this.#print(`${exitLines(exit, result, this.#io.cwd).join('\n')}\n`)
    if (this.#tokens) this.#print(`${tokenLines(result, this.#io.cwd).join('\n')}\n`)
    this.#print(summaryLines(result, this.#reports.paths).join('\n'))
  }

  #stopHolding(): void {
    clearTimeout(this.#release)
    this.#release = undefined
  }

  #print(text: string): void {
    if (this.#json) this.#io.err(printable(text))
    else this.#io.out(printable(text))
  }
}

/** On a terminal one line that grows. */
function progressText({ windows }: DrillResult, latest: WindowResult): string {
  // The other windows are not known yet, and a full bar would mislead.
  if (windows.length === 1) return `${latest.name}: ${verdictText(latest)}`
  const of = windows.filter(({ leftOut }) => !leftOut).length
  const done = windows.filter(({ status }) => status !== 'not run').length
  const bar = '#'.repeat(Math.round((done / of) * BAR_WIDTH)).padEnd(BAR_WIDTH, '.')
  return `[${bar}] ${done}/${of}, ${windows.filter(isFailure).length} failed; ${oneLine(latest.name)}: ${verdictText(latest)}`
}

export function summaryLines(result: DrillResult, paths: readonly string[]): readonly string[] {
  const { windows } = result
  const incomplete = incompleteText(result)
  return [
    ...findings(result).flatMap(({ window, also, sentence }) => [
      ...byVerdict([window, ...also]),
      `   fix: ${sentence}`,
    ]),
    ...listed(
      'NOT REACHED',
      windows.filter(({ status }) => status === 'not reached'),
    ),
    ...listed(
      'ERROR',
      windows.filter(({ error }) => error !== undefined),
    ),
    ...(result.notTried.length === 0 ? [] : ['Not tried:', ...result.notTried.map((text) => `   ${text}`)]),
    ...(incomplete === undefined ? [] : [incomplete]),
    ...reportsLines(paths),
    lastLine(result),
  ]
}

const reportsLines = (paths: readonly string[]): readonly string[] =>
  paths.length === 0 ? [] : [`Reports: ${paths.join(', ')}`]

/** One cause can fail its windows in different ways. */
function byVerdict(windows: readonly WindowResult[]): readonly string[] {
  return [...new Set(windows.map(verdictText))].flatMap((word) =>
    listed(
      word,
      windows.filter((window) => verdictText(window) === word),
    ),
  )
}

function listed(word: string, windows: readonly WindowResult[]): readonly string[] {
  if (windows.length === 0) return []
  const names = windows.slice(0, NAMES_MAX).map(({ name }) => name)
  const more = windows.length > NAMES_MAX ? `; and ${windows.length - NAMES_MAX} more` : ''
  return [`${word} in ${windows.length} ${windows.length === 1 ? 'window' : 'windows'}: ${names.join('; ')}${more}`]
}
