/**
 * Gathering: while jobs wait for slots, outcomes wait for each other and share a commit. Their slots are in use again meanwhile.
 *
 * A group usually leaves with the outcome that fills it, and so with the first write of the job that takes that slot.
 *
 * @module
 */

import { after } from '../../../shared/fake-timer-safe-waits.ts'

/** A group waits for the first time if it has `SIZE` outcomes, and otherwise for the second. Milliseconds. */
const WAIT_MS = { min: 10, max: 100 }
const SIZE = 8

interface Group {
  readonly sinceMs: number
  readonly left: PromiseWithResolvers<void>
  size: number
  cancel: () => void
}

export class Gathering {
  #group: Group | undefined

  /** @returns a promise if the outcome has to wait. Without a backlog, the whole group leaves at once. */
  join(hasBacklog: boolean): Promise<void> | undefined {
    const group = this.#group ?? (hasBacklog ? this.#open() : undefined)
    if (group === undefined) return undefined
    group.size += 1
    if (!hasBacklog) this.#closeIn(group, 0)
    else if (group.size === SIZE) this.#closeIn(group, group.sinceMs + WAIT_MS.min - performance.now())
    return group.left.promise
  }

  #open(): Group {
    const group: Group = { sinceMs: performance.now(), left: Promise.withResolvers(), size: 0, cancel() {} }
    this.#closeIn(group, WAIT_MS.max)
    return (this.#group = group)
  }

  #closeIn(group: Group, ms: number): void {
    group.cancel()
    const close = () => {
      this.#group = undefined
      group.left.resolve()
    }
    if (ms > 0) group.cancel = after(Math.ceil(ms), close)
    else close()
  }
}
