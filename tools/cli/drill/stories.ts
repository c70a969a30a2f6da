/**
 * Stories: decides which failures of a running drill are printed now. Each is printed once.
 *
 * Windows run side by side, and a rare fault often finishes just before a common one that fails for the same reason.
 * So a finding is held while a more common window is running.
 *
 * @module
 */

import { findings, isMoreCommon } from '../../drill/report/findings.ts'
import { againLine, findingLines } from '../../drill/report/story.ts'
import type { DrillResult } from '../../drill/result.ts'
import type { Window } from '../../drill/run/window.ts'

const NOT_REACHED = '   The handler took this step in the first run and not in this one, so the window proves nothing.'

export class Stories {
  /** Whether the last call of `take` held a finding back. */
  isHolding = false
  readonly #folder: string
  readonly #printed = new Set<string>()

  /** @param folder - Where the reader runs `drill replay`. */
  constructor(folder: string) {
    this.#folder = folder
  }

  /** Returns the stories that no earlier call has returned. Without `running` none is held. */
  take(result: DrillResult, running: readonly Window[] = []): readonly string[] {
    const stories: (readonly string[])[] = []
    this.isHolding = false
    for (const finding of findings(result)) {
      // The id of a finding may change as more windows are known.
      const keys = [`finding ${finding.id}`, ...[finding.window, ...finding.also].map(({ name }) => `window ${name}`)]
      const isHeld = !this.#isPrinted(keys) && running.some((one) => isMoreCommon(one, finding.window.window))
      if (isHeld) this.isHolding = true
      else if (this.#notePrinted(keys)) stories.push(findingLines(finding, result, this.#folder))
    }
    for (const window of result.windows) {
      const { name, status, error } = window
      const again = (): string => againLine(result, window, this.#folder)
      if (status === 'not reached' && this.#notePrinted([status]))
        stories.push([`NOT REACHED: ${name}`, NOT_REACHED, again()])
      if (error !== undefined && this.#notePrinted([`error ${error}`]))
        stories.push([`ERROR: ${name}`, `   ${error}`, again()])
    }
    return stories.map((lines) => `${lines.join('\n')}\n`)
  }

  #isPrinted(keys: readonly string[]): boolean {
    return keys.some((key) => this.#printed.has(key))
  }

  /** Marks the keys as printed. Returns false if one of them was. */
  #notePrinted(keys: readonly string[]): boolean {
    const isNew = !this.#isPrinted(keys)
    for (const key of keys) this.#printed.add(key)
    return isNew
  }
}
