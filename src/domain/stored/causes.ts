/**
 * Causes: the marks by which a job names the work that has led to it, also after that work is purged. Pure.
 *
 * A mark stands for an operation, a message, one of its values, or the first parts of a scope. They are hashed, because they may be
 * personal data, and the job outlives their erasure.
 *
 * @module
 */

import type { Family, Member } from '../../contracts/store/job/family.ts'
import type { NewJob } from '../../contracts/store/job/new-job.ts'
import { hash } from '../../shared/crypto.ts'

export interface CausingOperation {
  readonly id: string
  /** JSON list of parts. */
  readonly scope: string
  readonly family?: Pick<Family, 'causes'> | undefined
}

/** Inherited marks. They bound the row of a job in an endless chain, and lie above the scopes of the largest batch. */
const SCOPES_MAX = 4_000
const STARTERS_MAX = 16
const OF_SCOPE = 's'
const OF_OPERATION = 'o'
/** Begins the last mark of a job that a step's transaction has started. It names that step, and is not inherited. */
export const RUN_MARK = 'r'

/** All runs of a key have the same mark (./runs-per-key.ts). */
export function operationMark(id: string): string {
  return OF_OPERATION + id.slice(0, 8) + id.slice(9, 13)
}

export function messageMark(messageId: string): string {
  return `m${digestOf(messageId)}`
}

/** A job has one for each beginning of its starter's scope. */
export function scopeMark(parts: readonly string[]): string {
  return OF_SCOPE + digestOf(JSON.stringify(parts))
}

/** For the digest of a message's header, ordering key or field. It is inherited like a scope. */
export function nameMark(digest: string): string {
  return OF_SCOPE + digestOf(digest)
}

/** The causes of a job that these operations start together. */
export function causesAfter(starters: readonly CausingOperation[]): string {
  const marks = new Set<string>()
  for (const { id, scope, family } of starters) {
    if (family !== undefined) for (const mark of inherited(marksOf(family))) marks.add(mark)
    marks.add(operationMark(id))
    const parts = JSON.parse(scope) as string[]
    for (let count = 1; count <= parts.length; count++) marks.add(scopeMark(parts.slice(0, count)))
  }
  return [...marks].join(' ')
}

export function marksOf(family: Pick<Family, 'causes'> | undefined): readonly string[] {
  return family?.causes.split(' ') ?? []
}

/** The mark of a job's parent, or else of the last operation that has led to it. */
export function nearestOperationMark(family: Family | undefined): string | undefined {
  if (family?.parent !== undefined) return operationMark(family.parent)
  return marksOf(family).findLast((mark) => mark.startsWith(OF_OPERATION))
}

/** The test for `marks` of `Searched`. */
export function matcherOf(
  marks: readonly string[] | undefined,
): (job: Pick<NewJob, 'startedBy' | 'family'>) => boolean {
  const wanted = new Set(marks)
  return ({ startedBy, family }) =>
    marks !== undefined && (family ? marksOf(family).some((mark) => wanted.has(mark)) : startedBy !== undefined)
}

/** Its parent has not started it, so only the store knows the causes of that parent. */
export function lacksCauses({ family, startedBy }: NewJob): boolean {
  return family?.parent !== undefined && family.parent !== startedBy
}

export function withCausesOf(parent: Pick<NewJob, 'family'> | undefined, job: NewJob): NewJob {
  return { ...job, family: { ...job.family, causes: [...marksOf(job.family), ...marksOf(parent?.family)].join(' ') } }
}

/** Whether `parent` is unfinished, and has started a child with this family. */
export function isLivingParent(parent: Pick<Member, 'isFinished' | 'startedAtMs'> | undefined, child: Family): boolean {
  return parent?.isFinished === false && parent.startedAtMs <= (child.parentStartMs ?? Number.NEGATIVE_INFINITY)
}

/** The first starter stays, because it is the request or the message that an operator knows. */
function inherited(marks: readonly string[]): string[] {
  const starters = marks.filter((mark) => !mark.startsWith(OF_SCOPE) && !mark.startsWith(RUN_MARK))
  const scopes = marks.filter((mark) => mark.startsWith(OF_SCOPE))
  return [...starters.slice(0, 1), ...starters.slice(-STARTERS_MAX), ...scopes.slice(-SCOPES_MAX)]
}

function digestOf(text: string): string {
  return hash('sha256', text, 'hex').slice(0, 12)
}
