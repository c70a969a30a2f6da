/**
 * Waiting jobs: those that a paused kind runs at its resume. A pause drops no tick, so a schedule adds one job after the other.
 *
 * @module
 */

import type { PagedJob } from '../../contracts/store/admin/job-pages.ts'
import type { Store } from '../../contracts/store/store.ts'
import { controlName } from '../../domain/claim/limits.ts'
import { identify } from '../../domain/operation/identity.ts'
import { storedSchedules } from '../../domain/schedule/lateness.ts'
import { actCommand, type NextStep } from '../next-step.ts'

const FIRST = { atMicros: 0, id: '00000000-0000-0000-0000-000000000000' }
const COUNT_MAX = 1_000

export interface WaitingJobs {
  /** Such as `12`, or `1000+`. */
  readonly count: string
  /** Set if a schedule starts jobs of the kind. */
  readonly onlyNewest: NextStep | undefined
}

/** Undefined if the store cannot browse its jobs. */
export async function waitingJobs(store: Store<unknown>, kind: string): Promise<WaitingJobs | undefined> {
  const pages = await store.jobPages?.()
  if (pages === undefined) return undefined
  const { queues, nowMs } = await pages.queues()
  const due: PagedJob[] = []
  for (const queue of queues.filter((one) => controlName(one.kind) === kind)) {
    const page = await pages.page(queue, FIRST, COUNT_MAX + 1)
    due.push(...page.filter(({ isHeld, atMicros }) => !isHeld && Math.floor(atMicros / 1_000) <= nowMs))
  }
  const count = due.length > COUNT_MAX ? `${COUNT_MAX}+` : String(due.length)
  return { count, onlyNewest: await onlyNewest(store, kind, due) }
}

async function onlyNewest(
  store: Store<unknown>,
  kind: string,
  due: readonly PagedJob[],
): Promise<NextStep | undefined> {
  const createdAtMs = new Map(due.map((job) => [job.id, job.createdAtMs]))
  const schedules = (await storedSchedules(store)).filter(({ stored }) => stored.kind === kind)
  if (schedules.length === 0) return undefined
  // Each schedule keeps its newest job, so the one whose last tick is the oldest sets the time.
  const beforeMs = schedules.reduce((earliestMs, line) => {
    const { started, at } = line.stored
    const { id } = identify((JSON.parse(line.scope) as string[]).slice(1), `${line.name}@${started}`)
    return Math.min(earliestMs, createdAtMs.get(id) ?? new Date(started ?? at).getTime())
  }, Number.POSITIVE_INFINITY)
  const task = `A schedule stores a job of ${kind} for each tick of a pause. To run only the newest, cancel the older jobs before the resume. This takes all older jobs of the kind, so try it with --dry-run first`
  return [task, actCommand(`cancel --waiting --kind ${kind} --to ${new Date(Math.floor(beforeMs)).toISOString()}`)]
}
