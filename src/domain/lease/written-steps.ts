/**
 * Written steps: the steps that one owner has stored, in case a fail-over loses them and keeps the lease.
 *
 * Each write of the owner names its newest finished steps, and the store refuses the write if one is missing. A standby loses only the end
 * of the log, so a step that passed this check stands for the steps that it named.
 *
 * @module
 */

import type { EffectChange, NewStep, StepRecord } from '../../contracts/store/job/job-store.ts'

export interface WrittenStep {
  /** Undefined if an earlier owner or a signal has added the row. */
  readonly row: NewStep | undefined
  readonly after: readonly string[]
  readonly changes: EffectChange[]
  /** As the store has confirmed it. */
  state: StepRecord['state'] | undefined
}

export function isFinal(state: string | undefined): boolean {
  return state === 'done' || state === 'refused'
}

export class WrittenSteps {
  /** In the order of their first writes. */
  readonly byName: Map<string, WrittenStep> = new Map()
  /** What earlier owners had stored when this attempt began. A fail-over may lose these rows too. */
  inherited: readonly StepRecord[] = []
  /** The parts of a route's response that its steps have written. */
  readonly output: NewStep[] = []
  newest: readonly string[] = []
  mayBeLost = false

  /** A release was not confirmed, so the steps are compared when the attempt has ended. */
  doubt(): void {
    this.mayBeLost = true
  }

  /** Call before the write, because the answer of a provider must be kept even if that write is refused. */
  adding(row: NewStep, after: readonly string[] = this.newest): void {
    this.byName.set(row.name, { row, after, changes: [], state: undefined })
  }

  changing(name: string, change: EffectChange): void {
    this.#of(name).changes.push(change)
  }

  stored(name: string, state: StepRecord['state']): void {
    const step = this.#of(name)
    if (isFinal(step.state)) return
    step.state = state
    if (!isFinal(state)) return
    const covered = new Set(step.after)
    this.newest = [...this.newest.filter((other) => !covered.has(other)), name]
  }

  #of(name: string): WrittenStep {
    const step = this.byName.get(name) ?? { row: undefined, after: [], changes: [], state: undefined }
    this.byName.set(name, step)
    return step
  }
}
