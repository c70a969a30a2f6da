/**
 * Saved reports: keeps the files of the drill command up to date while the drill runs.
 *
 * @module
 */

import { isAbsolute, relative, resolve } from 'node:path'
import {
  isReplaceable,
  REPORT_KINDS,
  REPORTS_FOLDER,
  type ReportKind,
  replaceFile,
  reportText,
  writeReports,
} from '../../drill/report/files.ts'
import type { DrillResult } from '../../drill/result.ts'
import { messageOf } from '../../text/error-message.ts'
import type { CliIo } from '../io.ts'

/** The folder, and a further place for each report. */
export type ReportFlags = Readonly<Partial<Record<ReportKind | 'reports', string>>>

/** Writing blocks the gateways of all runs, so it gets at most a twentieth of the time. */
const PAUSE = { minMs: 500, times: 20 }

export class SavedReports {
  /** The files of the last write, as the user would type them. */
  paths: readonly string[] = []
  /** Why the last write could not make a report that a flag asks for. */
  problem: string | undefined
  readonly #flags: ReportFlags
  readonly #io: CliIo
  #hasWarned = false
  #notBeforeAt = 0
  #timer: NodeJS.Timeout | undefined

  constructor(flags: ReportFlags, io: CliIo) {
    this.#flags = flags
    this.#io = io
  }

  /** Writes the result after a short pause, unless a newer one replaces it. */
  soon(result: DrillResult): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.now(result), Math.max(0, this.#notBeforeAt - performance.now()))
  }

  /** Never throws. @param isLast - Pipes and devices get only the last result. */
  now(result: DrillResult, isLast: boolean = false): void {
    clearTimeout(this.#timer)
    const beganAt = performance.now()
    const { cwd } = this.#io
    const paths: string[] = []
    this.problem = undefined
    try {
      paths.push(...Object.values(writeReports(result, this.#flags.reports ?? REPORTS_FOLDER, cwd)))
    } catch (error) {
      this.#failed('reports', error)
    }
    for (const kind of REPORT_KINDS) {
      const file = this.#flags[kind]
      if (file === undefined) continue
      const path = resolve(cwd, file)
      try {
        if (isLast || isReplaceable(path)) replaceFile(path, reportText(kind, result, cwd))
        paths.push(path)
      } catch (error) {
        this.#failed(kind, error)
      }
    }
    this.paths = [...new Set(paths)].map((path) => shortest(path, cwd))
    const now = performance.now()
    this.#notBeforeAt = now + Math.max(PAUSE.minMs, PAUSE.times * (now - beganAt))
  }

  #failed(flag: keyof ReportFlags, error: unknown): void {
    const reason = messageOf(error)
    if (this.#flags[flag] !== undefined) {
      this.problem ??= `--${flag} cannot be written: ${reason}`
    } else if (!this.#hasWarned) {
      this.#hasWarned = true
      this.#io.err(`warning: ${REPORTS_FOLDER} cannot be written; name another folder with --reports: ${reason}`)
    }
  }
}

function shortest(path: string, cwd: string): string {
  const inside = relative(cwd, path)
  return inside.startsWith('..') || isAbsolute(inside) ? path : inside
}
