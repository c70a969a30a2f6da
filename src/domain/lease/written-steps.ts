/**
 * Written steps: the steps that one owner has stored, in case a fail-over loses them and keeps the lease.
 *
 * Each write of the owner names its newest finished steps, and the store refuses the write if one is missing. A standby loses only the end
 * of the log, so a step that passed this check stands for the steps that it named.
 *
 * @module
 */

import {
  type EffectChange,
  type NewStep,
  SMALL_STEP_BYTES,
  STEPS_BYTES_MAX,
  type StepRecord,
} from '../../contracts/store/job/job-store.ts'

export interface WrittenStep {
  /** Undefined if an earlier owner or a signal has added the row. */
  readonly row: NewStep | undefined
  readonly after: readonly string[]
  readonly changes: EffectChange[]
  /** As the store has confirmed it. */
  state: StepRecord['state'] | undefined
  /** It was large, and is long finished. If it is lost all the same, the doubt after lost commits protects the calls. */
  readonly isForgotten?: true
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
  readonly output: (() => NewStep)[] = []
  newest: readonly string[] = []
  mayBeLost = false
  /** The lengths of the finished steps that are large, oldest first. */
  readonly #large: Map<string, number> = new Map()
  #largeLength = 0

  inherit(rows: readonly StepRecord[]): void {
    this.inherited = rows
  }

  /** A memo that this owner has not written, such as a signal that came during the attempt, is restored like an inherited row. */
  read(step: StepRecord): void {
    const isKnown = this.byName.has(step.name) || this.inherited.some(({ name }) => name === step.name)
    if (step.type === 'memo' && !isKnown) this.inherited = [...this.inherited, step]
    this.stored(step.name, step.state)
  }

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
    const length = lengthOf(step)
    if (length > SMALL_STEP_BYTES) this.#keepLarge(name, length)
  }

  #keepLarge(name: string, length: number): void {
    this.#large.set(name, length)
    this.#largeLength += length
    for (const [oldest, freed] of this.#large) {
      if (this.#largeLength <= STEPS_BYTES_MAX) return
      this.byName.set(oldest, { ...this.#of(oldest), row: undefined, changes: [], isForgotten: true })
      this.#large.delete(oldest)
      this.#largeLength -= freed
    }
  }

  #of(name: string): WrittenStep {
    const step = this.byName.get(name) ?? { row: undefined, after: [], changes: [], state: undefined }
    this.byName.set(name, step)
    return step
  }
}

function lengthOf({ row, changes }: WrittenStep): number {
  const answers = changes.map((change) => ('result' in change ? change.result : undefined))
  const texts = [row?.result, row?.effect?.request, row?.output?.result, ...answers]
  return texts.reduce((sum, text) => sum + (text?.length ?? 0), 0)
}
