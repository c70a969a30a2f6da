/**
 * Rules for `limit.perScope`: the order in which the scopes of a kind get their jobs claimed.
 *
 * The due jobs of a scope form its line. A delayed job is in no line before its time, so claims never pass the scopes that have only
 * delayed jobs. The kind's control has the running jobs, and the line in which the last claim has ended.
 *
 * @module
 */

/**
 * One job of each scope that has room, beginning after the scope `last`; then a second one of each, and so on.
 * The function `job_next_turns` is the same rule for PostgreSQL.
 *
 * @param due - Those of one scope in the order of their ranks (./head-starts.ts).
 */
export function inTurns<Job extends { readonly scope: string }>(
  due: readonly Job[],
  last: string,
  roomOf: (scope: string) => number,
): Job[] {
  const counts = new Map<string, number>()
  const turns = due.flatMap((job) => {
    const round = counts.get(job.scope) ?? 0
    counts.set(job.scope, round + 1)
    return round < roomOf(job.scope) ? { job, round, lap: job.scope > last ? 0 : 1 } : []
  })
  return turns
    .sort((one, other) => one.round - other.round || one.lap - other.lap || (one.job.scope < other.job.scope ? -1 : 1))
    .map(({ job }) => job)
}

/** How often each scope occurs among these jobs. */
export function countByScope(jobs: readonly { readonly scope?: string | undefined }[]): Map<string, number> {
  const counts = new Map<string, number>()
  for (const { scope = '' } of jobs) counts.set(scope, (counts.get(scope) ?? 0) + 1)
  return counts
}
