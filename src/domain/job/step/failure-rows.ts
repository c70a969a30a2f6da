/**
 * Failure rows: how the failure of a transaction or a memo is kept among the steps of an operation.
 *
 * A store only adds steps, so each change is one more row: `seat#1:transaction` holds a failure of the step `seat`, and
 * `seat#2:forgotten` withdraws it. Handlers cannot use such names. To a store both are memos, so every store can keep,
 * encrypt and erase them. A step that a fail-over has lost gets the second kind of row too, because it may run again in the same way.
 *
 * @module
 */

import {
  FAILURE_VERSION,
  type NewStep,
  type StepRecord,
  type StepType,
} from '../../../contracts/store/job/job-store.ts'

const ROW_NAME = /^(.+)#(\d+):(transaction|memo|forgotten)$/
/** The result of a `forgotten` row whose step had not failed. */
const LOST = '"lost"'

/** Lets a step run although later ones are stored. */
export interface Forgotten {
  /** Of the owner that wrote the row. */
  readonly fence: bigint
  /** The step had succeeded, so the later steps are no reaction to a failure. */
  readonly isLost: boolean
}

/** The rows of an operation, read as its path. */
export interface StoredPath {
  /** In the order of their positions. A failed transaction or memo is `refused`, and its result is the error. */
  readonly steps: readonly StepRecord[]
  readonly forgotten: ReadonlyMap<string, Forgotten>
  /** The highest number of a failure row. Those of restored steps leave gaps. */
  readonly lastNumber: number
}

/** @param number - Higher than that of every earlier failure row of the operation. */
export function failureRow(
  { name, position }: Pick<NewStep, 'name' | 'position'>,
  number: number,
  what: StepType | 'forgotten',
  result: string | null,
): NewStep {
  const row = { position, type: 'memo', state: 'done', result, resultVersion: FAILURE_VERSION } as const
  return { name: `${name}#${number}:${what}`, ...row }
}

export function lostRow(step: NewStep, number: number): NewStep {
  return failureRow(step, number, 'forgotten', LOST)
}

export function pathOf(rows: readonly StepRecord[]): StoredPath {
  const steps = new Map<string, StepRecord>()
  const changes: { readonly number: number; readonly what: string; readonly row: StepRecord }[] = []
  for (const row of rows) {
    const [, name, number, what = ''] = ROW_NAME.exec(row.name) ?? []
    if (name === undefined) steps.set(row.name, row)
    else changes.push({ number: Number(number), what, row: { ...row, name } })
  }
  const forgotten = new Map<string, Forgotten>()
  const newest = new Map(changes.sort((a, b) => a.number - b.number).map((change) => [change.row.name, change]))
  for (const [name, { what, row }] of newest) {
    if (what === 'forgotten') forgotten.set(name, { fence: row.fence, isLost: row.result === LOST })
    else if (!steps.has(name)) steps.set(name, { ...row, type: what as StepType, state: 'refused' })
  }
  return {
    steps: [...steps.values()].sort((a, b) => a.position - b.position),
    forgotten,
    lastNumber: changes.at(-1)?.number ?? 0,
  }
}

export function isFailure(step: StepRecord | undefined): step is StepRecord & { readonly state: 'refused' } {
  return step?.state === 'refused' && step.type !== 'effect'
}
