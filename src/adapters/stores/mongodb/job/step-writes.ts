/**
 * Step writes: an owner's changes to its steps, as writes of `bulkWrite`.
 *
 * @module
 */

import type { CompensationVerdicts } from '../../../../contracts/store/effect/uncompensated-steps.ts'
import type { EffectChange, Lease, NewStep } from '../../../../contracts/store/job/job-store.ts'
import { changedStepRow, newStepRow } from '../../../../domain/stored/step-rows.ts'
import type { Document } from '../driver-types.ts'
import type { StepDocument } from './documents.ts'
import { stepDocumentOf, stepKey, stepRowOf } from './rows.ts'

/** An upsert that leaves a step of this name as it is. An insert would roll the transaction back then. */
export function addingStep({ id, fence }: Lease, step: NewStep, nowMs: number): Document {
  const { _id, operation, ...fields } = stepDocumentOf(id, newStepRow(step, fence, nowMs))
  if (step.links !== undefined) Object.assign(fields, { links: step.links })
  if (step.type === 'memo') Object.assign(fields, { storedAt: new Date(nowMs) })
  const update = { $setOnInsert: fields, ...(step.type === 'transaction' && { $currentDate: { createdAt: true } }) }
  return { updateOne: { filter: { _id, operation }, update, upsert: true } }
}

/** @param found - The effect, as the same transaction has read it. */
export function changingEffect(
  { id, fence }: Lease,
  found: StepDocument | null | undefined,
  change: EffectChange,
  nowMs: number,
): Document | 'decided' | 'expired' {
  const step = found ? stepRowOf(found) : undefined
  if (step?.effect === undefined) throw new Error(`operation ${id} has no effect of this name`)
  const changed = changedStepRow(step, step.effect, change, nowMs)
  if (typeof changed === 'string') return changed
  return { replaceOne: { filter: stepKey(id, step.name), replacement: stepDocumentOf(id, { ...changed, fence }) } }
}

export function judgingSteps({ id }: Lease, verdicts: CompensationVerdicts): Document[] {
  return Array.from(verdicts, ([name, verdict]) => ({
    updateOne: { filter: stepKey(id, name), update: { $set: { verdict } } },
  }))
}
