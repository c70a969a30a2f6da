/**
 * Job view in memory. It has only what the query asks for, so that an act which forgets to ask fails here too.
 *
 * @module
 */

import type { FormerView, JobQuery, JobView, View } from '../../../src/contracts/store/job/job-view.ts'
import { isRunOf } from '../../../src/domain/stored/runs-per-key.ts'
import { type StepRow, stepViewOf } from '../../../src/domain/stored/step-rows.ts'
import { versionOf } from './evidence.ts'
import type { MemoryJobReplacing } from './job-replace.ts'
import type { JobTable } from './job-table.ts'
import type { JobRow, Row } from './records.ts'
import { type FormerJob, undoLogOf } from './undo-log.ts'

/** What a caller's transaction sees in place of the committed state. */
export interface Uncommitted {
  readonly rowOf: (id: string) => Row | undefined
  /** The run that it has started for this key. */
  readonly runOf: (keyId: string) => string | undefined
}

const NO_JOB = { kind: null, version: 0, claims: 0, failures: 0, fence: 0n, createdAtMs: 0, dueAtMs: null } as const

export function readView(table: JobTable, runs: MemoryJobReplacing, query: JobQuery, own?: Uncommitted): View {
  const { records, unaccounted, now } = table
  const { id = '', providerKey, steps = [] } = query
  const newestRun = own?.runOf(id) ?? runs.newest(id)
  const unfinished = () => records.jobs().flatMap((job) => (isRunOf(job.id, id) ? job.id : []))
  const ids = query.withRuns === true ? [...new Set([newestRun, ...unfinished()])].sort() : [id]
  const job = records.row(id)?.job
  const ofJob = query.withListed === true && job !== undefined ? unaccounted.entriesOf(job) : []
  const subjects = query.withActs === true ? [id, ...steps.map((name) => `${id}/${name}`)] : []
  return {
    jobs: ids.flatMap((one) => jobViewOf(table, runs, query, one, own?.rowOf(one) ?? records.row(one)) ?? []),
    newestRun: query.withRuns === true || query.withNewestRun === true ? newestRun : null,
    listed: providerKey === undefined ? ofJob : unaccounted.entriesWith(providerKey),
    acts: undoLogOf(table.operations.database)
      .jobActs(subjects)
      .map(({ ref, act, atMs, former }) => ({ ref, act, atMs, former: formerViewOf(former, job) })),
    // Last, because it removes an expired record.
    version: query.withVersion === true ? (versionOf(records, id) ?? null) : null,
    nowMs: now,
  }
}

function jobViewOf(
  table: JobTable,
  runs: MemoryJobReplacing,
  query: JobQuery,
  id: string,
  row: Row | undefined,
): JobView | undefined {
  const { records, now } = table
  const { job, finished } = row ?? {}
  const { state, token } = finished ?? job ?? {}
  if (state === undefined || token === undefined) return undefined
  const { kind, version, claims, failures, fence, createdAtMs, dueAtMs } = job ?? NO_JOB
  const isHeld = finished === undefined && table.isHeld(job)
  const isDue = finished === undefined && dueAtMs !== null && dueAtMs <= now
  const isAsked = ({ name, effect }: StepRow) =>
    query.steps?.includes(name) === true || (query.withCalls === true && effect !== undefined)
  const listing = records.refused.get(id)
  const keyId = listing === undefined ? id : runs.seriesOf(id)
  return {
    id,
    kind,
    version,
    state,
    isProvisional: finished !== undefined && records.provisional.has(id),
    isExpired: finished !== undefined && finished.expiresAtMs <= now,
    isPrefetched: isHeld && claims === 0,
    startedAtMs: createdAtMs,
    owner: { token, fence: Number(fence), claims, failures, isHeld, isDue },
    mayHaveSteps: (job?.steps.size ?? 0) > 0,
    compensatesEarly: job?.compensatesEarly === true || job?.run?.compensates === true,
    steps: [...(job?.steps.values() ?? [])].filter(isAsked).map(stepViewOf),
    refused:
      listing === undefined
        ? null
        : { state: listing.state, hasPayload: job?.payload !== null, hasNewerRun: runs.newest(keyId) !== id, keyId },
    rerun: job?.rerun ?? null,
    signals: { count: job?.signals ?? 0, late: job?.lateSignals ?? [] },
  }
}

function formerViewOf(former: FormerJob | undefined, job: JobRow | undefined): FormerView | null {
  if (former === undefined || job === undefined) return null
  // The first is the act's own entry.
  const events = job.events.slice(former.job.events.length).map(({ event }) => event)
  return {
    fence: Number(former.job.fence),
    token: former.token,
    wasHeld: former.wasHeld,
    wasParked: former.job.state === 'parked',
    actor: former.actor,
    laterEvents: events.length - 1,
    laterUndos: events.filter((event) => event === 'undone').length,
    hasListed: events.includes('unaccounted'),
  }
}
