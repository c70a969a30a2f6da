/**
 * Ancestors: before a child begins, its worker reads the unfinished jobs above it.
 *
 * If one is cancelled, the child is cancelled instead of run. So a cancel writes only the parent's row, and holds from its commit
 * on, whether or not a worker takes the parent. If one is due, it takes the child's place in the queue. It passes only jobs that its
 * own children would pass, and at most once for each of them, so waking parents starve nothing.
 *
 * @module
 */

import type { Families, Family, Member, Queue } from '../../../contracts/store/job/family.ts'
import type { Changing } from '../../../contracts/store/job/job-changes.ts'
import { isLivingParent } from '../../stored/causes.ts'
import { FINAL_MARK, hasMark } from '../../stored/marks.ts'
import type { LeaseSettings } from '../options.ts'
import { jobWithMarks } from './marks-of-job.ts'

type Jobs = Changing & { readonly families: Families }

interface Look {
  readonly askedMs: number
  readonly isCancelled: Promise<boolean>
}

const LOOKS_MAX = 1_000

const looksByStore = /* @__PURE__ */ new WeakMap<Families, Map<string, Look>>()

/** @param claimedMs - Monotonic instant of the child's claim. The children of one claim share a look. */
export async function hasCancelledAncestor(
  jobs: Jobs,
  { family: child }: { readonly family?: Family | undefined },
  { kind, version, headStartMs = 0 }: LeaseSettings,
  claimedMs: number,
): Promise<boolean> {
  if (child?.parentStartMs === undefined) return false
  const { families } = jobs
  const looks = looksByStore.get(families) ?? new Map<string, Look>()
  looksByStore.set(families, looks)
  const name = `${child.parent} ${child.parentStartMs} ${kind}`
  const known = looks.get(name)
  if (known !== undefined && known.askedMs >= claimedMs) return await known.isCancelled
  if (looks.size >= LOOKS_MAX) looks.clear()
  const look = {
    askedMs: performance.now(),
    isCancelled: lookUp(jobs, child, { kind: kind ?? '', version, headStartMs }),
  }
  looks.set(name, look)
  return await look.isCancelled
}

async function lookUp(jobs: Jobs, child: Family, queue: Queue): Promise<boolean> {
  const { families } = jobs
  // An id that was used again within one millisecond could close a circle.
  const seen = new Set<string>()
  for (let below: Family | undefined = child; below?.parent !== undefined && !seen.has(below.parent);) {
    if (below.parentStartMs === undefined) return false
    const [parent]: readonly (Member | undefined)[] = await families.members([below.parent])
    if (parent === undefined || !isLivingParent(parent, below)) return false
    if (parent.isDue) await families.moveAhead(parent.id, queue)
    seen.add(parent.id)
    if (parent.isCancelled) return !(await hasFinalStep(jobs, seen))
    below = parent.family
  }
  return false
}

/** Such a job may go on despite the cancel, and then needs its children. Otherwise its own compensation cancels them. */
async function hasFinalStep(jobs: Jobs, ids: Iterable<string>): Promise<boolean> {
  for (const id of ids) if (hasMark((await jobWithMarks(jobs, id))?.steps ?? [], FINAL_MARK)) return true
  return false
}
