/**
 * Step reads: concurrent reads of steps share a statement, and the replay of a long job reads only its newer steps.
 *
 * The process keeps the finished steps of such a job. The store leaves them out if their stamps still have the same sum, so any change
 * to one of them, by any process or by a restore, makes it send them all.
 *
 * @module
 */

import type { StepRecord, StepsOptions } from '../../contracts/store/job/job-store.ts'
import { Batcher } from '../../shared/batcher.ts'

/** Fewer steps are simply read again. */
const STEPS_MIN = 16
/** About so many characters are kept for all jobs. Those that were read longest ago go first. */
const CHARS_MAX = 16_000_000
const CHARS_OF_STEP = 400

export interface StepsRequest extends StepsOptions {
  readonly id: string
  /** The steps that have a stamp and a lower fence. */
  readonly known?: { readonly fence: bigint; readonly sum: number } | undefined
}

export interface ReadStep {
  readonly step: StepRecord
  /** A hash below 2^40 that changes with the row. Only for a replay, and only of a step that is done, has its result, and is no output. */
  readonly stamp: number | null
  /** The known steps are unchanged, and left out. */
  readonly isRest: boolean
}

interface Kept extends NonNullable<StepsRequest['known']> {
  readonly steps: readonly StepRecord[]
  readonly chars: number
}

type Steps = readonly ReadStep[]

const NONE = { steps: [], sum: 0, chars: 0 }

export class StepReads {
  readonly #batcher: Batcher<StepsRequest, () => Steps>
  readonly #kept: Map<string, Kept> = new Map()
  #chars = 0

  /** @param read - Each answer converts its rows when it is called, so that its error reaches only its own caller. */
  constructor(read: (requests: readonly StepsRequest[]) => Promise<readonly (() => Steps)[]>) {
    this.#batcher = new Batcher({ keyOf: ({ id }) => id, sizeOf: () => 0, run: read })
  }

  async steps(id: string, options: StepsOptions = {}): Promise<readonly StepRecord[]> {
    const known = options.isReplay === true ? this.forget(id) : undefined
    const rows = (await this.#batcher.add({ ...options, id, known }))()
    // Without a row, the answer does not say whether it has left steps out.
    if (known !== undefined && rows.length === 0) return await this.steps(id, options)
    const before = known !== undefined && rows[0]?.isRest === true ? known : NONE
    if (options.isReplay === true) this.#keep(id, before, rows)
    return [...before.steps, ...rows.map(({ step }) => step)].sort((one, other) => one.position - other.position)
  }

  forget(id: string): Kept | undefined {
    const kept = this.#kept.get(id)
    this.#kept.delete(id)
    this.#chars -= kept?.chars ?? 0
    return kept
  }

  /** More rows with the highest fence may follow, such as a signal. */
  #keep(id: string, before: Omit<Kept, 'fence'>, rows: Steps): void {
    const fence = rows.reduce((most, { step }) => (step.fence > most ? step.fence : most), 0n)
    const added = rows.filter(({ step, stamp }) => stamp !== null && step.fence < fence)
    const steps = [...before.steps, ...added.map(({ step }) => step)]
    const sum = added.reduce((all, { stamp }) => all + (stamp ?? 0), before.sum)
    const chars = added.reduce((all, { step }) => all + CHARS_OF_STEP + charsOf(step), before.chars)
    if (steps.length < STEPS_MIN || chars > CHARS_MAX) return
    this.forget(id)
    this.#kept.set(id, { fence, sum, steps, chars })
    this.#chars += chars
    for (const oldest of this.#kept.keys()) {
      if (this.#chars <= CHARS_MAX) return
      this.forget(oldest)
    }
  }
}

function charsOf({ result, effect }: StepRecord): number {
  return (result?.length ?? 0) + (effect?.request.length ?? 0) + (effect?.facts?.length ?? 0)
}
