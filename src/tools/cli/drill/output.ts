/**
 * Output: what the drill command prints and saves while the drill runs, and at its end.
 *
 * @module
 */

import { certificate } from '../../drill/report/certificate.ts'
import { exits, findings } from '../../drill/report/findings.ts'
import { oneLine, printable } from '../../drill/report/printable.ts'
import { againLine, exitLines, findingLines, tokenLines, verdictText } from '../../drill/report/story.ts'
import { incompleteText, lastLine, wasSlow } from '../../drill/report/summary.ts'
import { type DrillResult, isFailure, type WindowResult } from '../../drill/result.ts'
import type { CliIo } from '../io.ts'
import type { SavedReports } from './saved-reports.ts'

const BAR_WIDTH = 24
/** Most names of windows in one line of the summary. The reports have all. */
const NAMES_MAX = 3
const NOT_REACHED = '   The handler took this step in the first run and not in this one, so the window proves nothing.'

export interface OutputFlags {
  readonly json?: boolean
  readonly tokens?: boolean
}

export class DrillOutput {
  readonly #io: CliIo
  readonly #json: boolean
  readonly #tokens: boolean
  readonly #reports: SavedReports
  /** The findings, windows and errors whose story is printed. */
  readonly #told = new Set<string>()
  #known: DrillResult | undefined
  #hasEnded = false

  constructor(io: CliIo, { json = false, tokens = false }: OutputFlags, reports: SavedReports) {
    this.#io = io
    this.#json = json
    this.#tokens = tokens
    this.#reports = reports
  }

  change(result: DrillResult, latest?: WindowResult): void {
    if (this.#hasEnded) return
    this.#known = result
    const news = latest?.passed === true ? [] : this.#newStories(result)
    // Saved before it is printed, so that a user who kills the drill on seeing a failure has it in the files.
    if (latest === undefined || news.length > 0) this.#reports.now(result)
    else this.#reports.soon(result)
    for (const story of news) this.#print(story)
    if (latest !== undefined && !this.#json) this.#io.progress?.(progressText(result, latest))
  }

  /** Only the first call has an effect. @param result - Default: that of the last change. */
  end(result: DrillResult | undefined = this.#known): void {
    if (this.#hasEnded || result === undefined) return
    this.#hasEnded = true
    this.#reports.now(result, true)
    // The command prints such an error itself, with --json as the one value.
    const isThrown = result.endedEarly === 'error' && !this.#io.signal.aborted
    if (this.#json && !isThrown) this.#io.out(JSON.stringify(certificate(result, this.#io.cwd)))
    if ((isThrown && result.run === 0) || (this.#json && result.passed)) return
    for (const story of this.#newStories(result)) this.#print(story)
    for (const exit of exits(result)) this.#print(`${exitLines(exit, result, this.#io.cwd).join('\n')}\n`)
    if (this.#tokens) this.#print(`${tokenLines(result, this.#io.cwd).join('\n')}\n`)
    this.#print(summaryLines(result, this.#reports.paths).join('\n'))
  }

  #newStories(result: DrillResult): readonly string[] {
    const { cwd } = this.#io
    const stories: (readonly string[])[] = []
    const isNew = (...keys: readonly string[]): boolean => {
      const isTold = keys.some((key) => this.#told.has(key))
      for (const key of keys) this.#told.add(key)
      return !isTold
    }
    for (const finding of findings(result)) {
      // The id of a finding may change as more windows are known. Its other windows are named in the summary.
      const names = [finding.window, ...finding.also].map(({ name }) => `window ${name}`)
      if (isNew(`finding ${finding.id}`, ...names)) stories.push(findingLines(finding, result, cwd))
    }
    for (const window of result.windows) {
      const { name, status, error } = window
      const again = (): string => againLine(result, window, cwd)
      if (status === 'not reached' && isNew(status)) stories.push([`NOT REACHED: ${name}`, NOT_REACHED, again()])
      if (error !== undefined && isNew(`error ${error}`)) stories.push([`ERROR: ${name}`, `   ${error}`, again()])
    }
    return stories.map((lines) => `${lines.join('\n')}\n`)
  }

  #print(text: string): void {
    if (this.#json) this.#io.err(printable(text))
    else this.#io.out(printable(text))
  }
}

/** On a terminal one line that grows. */
function progressText({ windows }: DrillResult, latest: WindowResult): string {
  const of = windows.filter(({ leftOut }) => !leftOut).length
  const done = windows.filter(({ status }) => status !== 'not run').length
  const bar = '#'.repeat(Math.round((done / of) * BAR_WIDTH)).padEnd(BAR_WIDTH, '.')
  return `[${bar}] ${done}/${of}, ${windows.filter(isFailure).length} failed; ${oneLine(latest.name)}: ${verdictText(latest)}`
}

function summaryLines(result: DrillResult, paths: readonly string[]): readonly string[] {
  const { windows } = result
  const incomplete = incompleteText(result)
  return [
    ...findings(result).flatMap(({ verdict, window, also, sentence }) => [
      ...listed(verdict, [window, ...also]),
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
    ...(incomplete === undefined ? [] : [incomplete]),
    ...(wasSlow(result) ? ['The drill was slower than its limits, which does not change the result.'] : []),
    ...(paths.length === 0 ? [] : [`Reports: ${paths.join(', ')}`]),
    lastLine(result),
  ]
}

function listed(word: string, windows: readonly WindowResult[]): readonly string[] {
  if (windows.length === 0) return []
  const names = windows.slice(0, NAMES_MAX).map(({ name }) => name)
  const more = windows.length > NAMES_MAX ? `; and ${windows.length - NAMES_MAX} more` : ''
  return [`${word} in ${windows.length} ${windows.length === 1 ? 'window' : 'windows'}: ${names.join('; ')}${more}`]
}
