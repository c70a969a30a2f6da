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
import { isLivingParent } from '../../stored/causes.ts'
import type { LeaseSettings } from '../options.ts'

interface Look {
  readonly askedMs: number
  readonly isCancelled: Promise<boolean>
}

const LOOKS_MAX = 1_000

const looksByStore = /* @__PURE__ */ new WeakMap<Families, Map<string, Look>>()

/** @param claimedMs - Monotonic instant of the child's claim. The children of one claim share a look. */
export async function hasCancelledAncestor(
  { families }: { readonly families: Families },
  { family: child }: { readonly family?: Family | undefined },
  { kind, version, headStartMs = 0 }: LeaseSettings,
  claimedMs: number,
): Promise<boolean> {
  if (child?.parentStartMs === undefined) return false
  const looks = looksByStore.get(families) ?? new Map<string, Look>()
  looksByStore.set(families, looks)
  const name = `${child.parent} ${child.parentStartMs} ${kind}`
  const known = looks.get(name)
  if (known !== undefined && known.askedMs >= claimedMs) return await known.isCancelled
  if (looks.size >= LOOKS_MAX) looks.clear()
  const look = {
    askedMs: performance.now(),
    isCancelled: lookUp(families, child, { kind: kind ?? '', version, headStartMs }),
  }
  looks.set(name, look)
  return await look.isCancelled
}

async function lookUp(families: Families, child: Family, queue: Queue): Promise<boolean> {
  // An id that was used again within one millisecond could close a circle.
  const seen = new Set<string>()
  for (let below: Family | undefined = child; below?.parent !== undefined && !seen.has(below.parent);) {
    if (below.parentStartMs === undefined) return false
    const [parent]: readonly (Member | undefined)[] = await families.members([below.parent])
    if (parent === undefined || !isLivingParent(parent, below)) return false
    if (parent.isDue) await families.moveAhead(parent.id, queue)
    if (parent.isCancelled) return true
    seen.add(parent.id)
    below = parent.family
  }
  return false
}
