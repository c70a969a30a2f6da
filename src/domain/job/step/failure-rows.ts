/**
 * Failure rows: how the failure of a transaction or a memo is kept among the steps of an operation.
 *
 * A store only adds steps, so each change is one more row: `seat#1:transaction` holds a failure of the step `seat`, and
 * `seat#2:forgotten` withdraws it. Handlers cannot use such names. To a store both are memos, so every store can keep,
 * encrypt and erase them. A step that a fail-over has lost gets the second kind of row too, because it may run again in the same way.
 *
 * The steps that followed a withdrawn failure are set aside: they replay if the handler takes them again, but it may end without them.
 *
 * @module
 */

import type { JobEvent } from '../../../contracts/store/job/job-event.ts'
import type { NewStep, StepRecord, StepType } from '../../../contracts/store/job/job-store.ts'
import { FAILURE_VERSION } from '../../../contracts/store/job/step-formats.ts'
import { showsMoney } from '../../payment/facts.ts'

const ROW_NAME = /^(.+)#(\d+):(transaction|memo|forgotten)$/

/** The results of a `forgotten` row. Earlier releases stored none, even if the handler had compensated for the failure. */
export const FORGOTTEN = {
  /** The step had not failed. */
  lost: '"lost"',
  aside: '"aside"',
  /** The handler has changed something after the failure. The row counts as `aside` after a person's redrive, and until then as absent. */
  awaitsRedrive: '"redrive"',
} as const

/** Lets a step run although later ones are stored. */
export interface Forgotten {
  /** Of the owner that wrote the row. */
  readonly fence: bigint
  /** The step had succeeded, so the later steps are no reaction to a failure. */
  readonly isLost: boolean
}

/** A failure row, under the name of its step. */
interface Change {
  readonly number: number
  readonly what: string
  readonly row: StepRecord
}

/** The rows of an operation, read as its path. */
export interface StoredPath {
  /** In the order of their positions. A failed transaction or memo is `refused`, and its result is the error. */
  readonly steps: readonly StepRecord[]
  readonly forgotten: ReadonlyMap<string, Forgotten>
  /** Those of `steps` that are set aside. */
  readonly aside: ReadonlySet<StepRecord>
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
  return failureRow(step, number, 'forgotten', FORGOTTEN.lost)
}

export function pathOf(rows: readonly StepRecord[]): StoredPath {
  const steps = new Map<string, StepRecord>()
  const changes: Change[] = []
  for (const row of rows) {
    const [, name, number, what = ''] = ROW_NAME.exec(row.name) ?? []
    if (name === undefined) steps.set(row.name, row)
    else changes.push({ number: Number(number), what, row: { ...row, name } })
  }
  changes.sort((a, b) => a.number - b.number)
  const newest = new Map<string, Change>()
  const withdrawals = new Map<string, StepRecord>()
  for (const change of changes) {
    const { what, row } = change
    if (what === 'forgotten' && !isInForce(row, steps, newest.get(row.name))) continue
    newest.set(row.name, change)
    if (what === 'forgotten' && row.result !== FORGOTTEN.lost) withdrawals.set(row.name, row)
  }
  const forgotten = new Map<string, Forgotten>()
  for (const [name, { what, row }] of newest) {
    if (what === 'forgotten') forgotten.set(name, { fence: row.fence, isLost: row.result === FORGOTTEN.lost })
    else if (!steps.has(name)) steps.set(name, { ...row, type: what as StepType, state: 'refused' })
  }
  const all = [...steps.values()].sort((a, b) => a.position - b.position)
  const aside = new Set([...withdrawals.values()].flatMap((row) => all.filter((step) => isSetAside(step, row))))
  return { steps: all, forgotten, aside, lastNumber: changes.at(-1)?.number ?? 0 }
}

/** The rows, with the withdrawals that a redrive has put in force. `history` is called only if one waits for that. */
export async function afterRedrives(
  rows: readonly StepRecord[],
  history: () => Promise<readonly JobEvent[]>,
): Promise<readonly StepRecord[]> {
  const waits = ({ name, result }: StepRecord) => result === FORGOTTEN.awaitsRedrive && name.endsWith(':forgotten')
  if (!rows.some(waits)) return rows
  const redrivenAt = (await history()).findLast(({ event }) => event === 'redriven')?.fence ?? -1n
  // A store may shorten a history, but then the step has long since run.
  const hasRun = ({ name }: StepRecord) =>
    rows.some((step) => step.state === 'done' && step.name === ROW_NAME.exec(name)?.[1])
  return rows.map((row) =>
    waits(row) && (row.fence <= redrivenAt || hasRun(row)) ? { ...row, result: FORGOTTEN.aside } : row,
  )
}

/** If a change has followed the failure, a row of an earlier release leaves it standing, so that the handler's reaction is judged again. */
function isInForce(row: StepRecord, steps: ReadonlyMap<string, StepRecord>, before: Change | undefined): boolean {
  if (row.result !== null) return row.result !== FORGOTTEN.awaitsRedrive
  if (steps.has(row.name) || before === undefined || before.what === 'forgotten') return true
  return [...steps.values()].every((step) => step.position <= row.position || isSetAside(step, row))
}

/** If an earlier release has run a step after its compensation, that job must not succeed unseen. */
function isSetAside(step: StepRecord, withdrawal: StepRecord): boolean {
  if (step.position <= withdrawal.position || step.fence > withdrawal.fence) return false
  if (withdrawal.result === FORGOTTEN.aside) return true
  const { type, effect } = step
  const mayStay = effect?.mayStay === true || effect?.delivery === 'at-least-once'
  return type === 'memo' || (mayStay && !showsMoney(effect.facts))
}

export function isFailure(step: StepRecord | undefined): step is StepRecord & { readonly state: 'refused' } {
  return step?.state === 'refused' && step.type !== 'effect'
}
