/**
 * Newest runs: the jobs that a list of ids stands for today. A redrive gives a job a new run, and an expired key may have a new job.
 *
 * @module
 */

import type { Families, Member } from '../../../contracts/store/job/family.ts'

/** A job that reads its own children. */
export interface Parent {
  readonly id: string
  /** Whether the child that it has started under this id is gone, although the id has a job. */
  hasLost(job: Member): boolean
}

/** Release 0.5.0 stored only the starter. */
export function isChildOf({ family, startedBy }: Member, parent: string): boolean {
  return family === undefined ? startedBy === parent : family.parent === parent && family.parentStartMs !== undefined
}

/** For a key of `whenExists: 'latest'`, the id of its newest run. Each other id stands for itself. */
export async function idsOfLatestRuns(families: Families, ids: readonly string[]): Promise<readonly string[]> {
  const latest = ids.length === 0 ? undefined : await families.latestRuns(ids)
  if (latest === undefined || latest.size === 0) return ids
  const members = await families.members([...latest].flat())
  const startedAtMs = new Map(members.map((member) => [member.id, member.startedAtMs]))
  return ids.map((id) => {
    const run = latest.get(id) ?? id
    // An expired key may have been used again while its last run is still stored.
    return (startedAtMs.get(run) ?? -1) >= (startedAtMs.get(id) ?? 0) ? run : id
  })
}

/** Undefined for a job that is gone. After its retention only a child is still there. */
export async function newestRuns(
  families: Families,
  ids: readonly string[],
  parent: Parent | undefined,
): Promise<(Member | undefined)[]> {
  const read = async (wanted: readonly string[]) =>
    new Map((await families.members(wanted)).map((member) => [member.id, member]))
  const isGone = (job: Member) =>
    parent?.hasLost(job) === true ||
    (job.expired !== undefined && job.family?.parentStartMs === undefined && !(parent && isChildOf(job, parent.id)))
  const first = await read(ids)
  let runs = ids.map((id) => first.get(id)).map((job) => (job === undefined || isGone(job) ? undefined : job))
  while (runs.some((run) => run?.rerun !== undefined)) {
    const later = await read(runs.flatMap((run) => run?.rerun ?? []))
    runs = runs.map((run) => (run?.rerun === undefined ? run : later.get(run.rerun)))
  }
  return runs
}
