/**
 * Collects the results of a drill while it runs. After its end nothing is added, because a run that was under
 * way then may have been broken by the cause of the end: Ctrl+C also reaches a private PostgreSQL.
 *
 * @module
 */

import { pause } from '../../../src/shared/waiting.ts'
import { messageOf } from '../../text/error-message.ts'
import { withoutPasswords } from '../passwords.ts'
import { type DrillResult, type EndedEarly, isFailure, notRun, type WindowResult } from '../result.ts'
import type { FoundWindow } from './find-windows.ts'
import type { Window } from './window.ts'

type Facts = Pick<
  DrillResult,
  'name' | 'path' | 'codeHash' | 'chosenBy' | 'notTried' | 'trace' | 'firstVerdictMs' | 'versions'
>

const SIGNAL_MS = 200

export class ResultCollector {
  readonly #windows = new Map<string, WindowResult>()
  readonly #running = new Map<string, Window>()
  readonly #startedAt: string
  readonly #beganAt: number
  readonly #onChange: (latest?: WindowResult) => void
  readonly #ended = new AbortController()
  #facts: Facts
  #endedEarly: EndedEarly | undefined = 'running'
  #failure: { readonly error: unknown } | undefined

  /** @param beganAt - An instant of performance.now(). */
  constructor(
    facts: Pick<Facts, 'name' | 'path' | 'chosenBy'>,
    beganAt: number,
    onChange: (latest?: WindowResult) => void,
  ) {
    this.#facts = { codeHash: '', notTried: [], trace: [], firstVerdictMs: 0, versions: {}, ...facts }
    this.#beganAt = beganAt
    this.#startedAt = new Date(Date.now() - this.elapsedMs).toISOString()
    this.#onChange = onChange
  }

  get elapsedMs(): number {
    return performance.now() - this.#beganAt
  }

  /** Aborts when the drill has ended. */
  get ended(): AbortSignal {
    return this.#ended.signal
  }

  /** The first error of the drill. */
  get failure(): { readonly error: unknown } | undefined {
    return this.#failure
  }

  get running(): readonly Window[] {
    return this.ended.aborted ? [] : [...this.#running.values()]
  }

  get hasFailedWindow(): boolean {
    return [...this.#windows.values()].some(isFailure)
  }

  learn(facts: Partial<Facts>): void {
    if (this.ended.aborted) return
    this.#facts = { ...this.#facts, ...facts }
    this.#onChange()
  }

  /** Adds windows that have no result yet. */
  plan(found: readonly FoundWindow[], chosen: readonly FoundWindow[] = found): void {
    if (this.ended.aborted) return
    const names = new Set(chosen.map(({ name }) => name))
    for (const one of found) {
      this.#windows.set(one.name, names.has(one.name) ? notRun(one) : { ...notRun(one), leftOut: true })
    }
    this.#onChange()
  }

  begin({ name, window }: FoundWindow): void {
    this.#running.set(name, window)
  }

  /** Records a run, and its verdict for the windows that are equal to it. */
  add(results: readonly WindowResult[]): void {
    if (this.ended.aborted) return
    // All before the first callback, which may end the drill.
    for (const result of results) {
      this.#windows.set(result.name, result)
      this.#running.delete(result.name)
    }
    for (const result of results) this.#onChange(result)
  }

  /** Forgets a window that the handler turned out not to have. */
  remove({ name }: FoundWindow): void {
    if (this.ended.aborted) return
    this.#windows.delete(name)
    this.#onChange()
  }

  /**
   * Call this before an error is recorded. Ctrl+C stops a private PostgreSQL, and Node.js may read its last message
   * before it handles the same signal.
   */
  awaitSignal(): Promise<void> {
    return pause(SIGNAL_MS, this.ended)
  }

  /** Records the error that ended the run of one window. */
  addError(found: FoundWindow, error: unknown): void {
    if (this.ended.aborted) return
    this.#failure ??= { error }
    this.#running.delete(found.name)
    this.#windows.set(found.name, { ...notRun(found), error: withoutPasswords(messageOf(error)) })
    this.#onChange()
  }

  /** @param early - Undefined if every chosen window was run. */
  end(early?: EndedEarly): void {
    if (this.ended.aborted) return
    this.#endedEarly = this.#failure === undefined ? early : 'error'
    this.#ended.abort()
    this.#onChange()
  }

  /** Ends the drill with an error. An error after an early end is a consequence of that end, and is ignored. */
  fail(error: unknown): void {
    if (this.ended.aborted && this.#endedEarly !== undefined) return
    this.#failure ??= { error }
    this.#endedEarly = 'error'
    this.#ended.abort()
    this.#onChange()
  }

  result(): DrillResult {
    const windows = [...this.#windows.values()]
    const endedEarly = this.#endedEarly
    const withFaults = windows.some(({ window }) => !['none', 'alone', 'behind'].includes(window.fault))
    return {
      ...this.#facts,
      passed: endedEarly === undefined && windows.every(({ passed, leftOut }) => passed || leftOut),
      complete:
        endedEarly === undefined &&
        this.#facts.chosenBy === undefined &&
        withFaults &&
        windows.every(({ status }) => status !== 'not run'),
      endedEarly,
      error: endedEarly === 'error' ? withoutPasswords(messageOf(this.#failure?.error)) : undefined,
      windows,
      run: windows.filter(({ run }) => run !== undefined).length,
      startedAt: this.#startedAt,
      tookMs: this.elapsedMs,
    }
  }
}
