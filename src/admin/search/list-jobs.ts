/**
 * List jobs: `once.admin.jobs`. Each kind and version has its own bound, so that the jobs of one do not use up that of another.
 *
 * @module
 */

import type { Position } from '../../contracts/store/admin/finder.ts'
import { FIRST_ID, type JobPages, type JobRange, type PagedJob } from '../../contracts/store/admin/job-pages.ts'
import { isAboutToPark } from '../../contracts/store/job/park.ts'
import type { Wait } from '../../contracts/store/job/signal.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import type { ScopeInput } from '../../domain/operation/identity.ts'
import { referenceIn } from '../../domain/stored/call-hashes.ts'
import { mayBeLaterRun } from '../../domain/stored/runs-per-key.ts'
import { withWait } from '../../domain/stored/wait-names.ts'
import { choiceOption, describe, integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import { unsupportedByStore } from '../../shared/unsupported-by-store.ts'
import { keyInPayloadStart } from '../payload-start.ts'
import { UUID } from '../reference.ts'
import { withinScope } from '../scope-filter.ts'
import { whyEachWaits, whyText } from '../waiting-job-advice.ts'
import { callSearch } from './calls.ts'
import { ifAllowed } from './shared-state.ts'

export const JOB_STATES = [
  'processing',
  'due',
  'running',
  'retrying',
  'delayed',
  'waiting',
  'unknown',
  'parked',
  'succeeded',
  'rejected',
] as const

export interface JobsFilter {
  /** Default `processing`, which stands for `due`, `running`, `retrying`, `delayed` and `waiting`. */
  readonly state?: ListedJob['state'] | 'processing' | undefined
  readonly kind?: string | undefined
  /** A scope or its first parts, such as the tenant. */
  readonly scope?: ScopeInput | undefined
  /** Most jobs. Default 100; 1 to 1_000. */
  readonly limit?: number | undefined
  /** `after` of the page before. */
  readonly after?: string | undefined
}

/** A job without its payload. Later releases may add members. */
export interface ListedJob {
  readonly id: string
  readonly kind: string
  /** JSON text. */
  readonly scope: string
  /** `retrying` waits after a failure, and `delayed` waits without one. `waiting` is in `op.waitFor` or `op.sleep`. */
  readonly state: Exclude<(typeof JOB_STATES)[number], 'processing'>
  /** Null if it is encrypted, or closed to this role. A finished job does not keep it. */
  readonly key: string | null
  /** `facts.reference` of its first call that has one, as far as the role and the keys of this process can read it. */
  readonly reference: string | null
  readonly createdAtMs: number
  /** Null unless it waits for a worker or for its time. */
  readonly dueAtMs: number | null
  /** Set if it is `waiting`, which lasts until `dueAtMs` at most. */
  readonly wait?: Wait | undefined
  /** Why a due job does not run, in the words of its timeline. Other waiting jobs have it while their kind is paused. */
  readonly why?: { readonly cause: string; readonly text: string } | undefined
  readonly failures: number
  readonly cancelled: boolean
}

export interface JobsPage {
  /** By due time. Stopped jobs begin with the oldest, and finished ones with the last to expire. */
  readonly jobs: readonly ListedJob[]
  /** The kinds that have waiting or running jobs, and those of this page. */
  readonly kinds: readonly string[]
  /** Set if more jobs may match, also after a short or empty page. */
  readonly after?: string | undefined
}

/** The part of each range that can hold the wanted jobs. */
interface Stretch {
  readonly after: Position
  readonly lastMicros: number
  readonly limit: number
  readonly takes: (job: PagedJob) => boolean
}

const WHERE = 'once.admin.jobs'
/** Read in addition, one after the other, while the page is not full. */
const FURTHER_ROWS = [1_000, 9_000]
const CALLS_MAX = 5_000
const LAST_MICROS = Date.UTC(4000, 0) * 1_000

export async function listJobs(engine: Engine<unknown>, filter: JobsFilter = {}): Promise<JobsPage> {
  const { state, kind, isInScope, limit, after } = checked(filter)
  const { store } = engine
  const pages = await store.jobPages?.()
  if (pages === undefined)
    throw unsupportedByStore(new TypeError(`${WHERE}: the store "${store.name}" cannot browse jobs`))
  const { queues, nowMs } = await pages.queues()
  const isOfKind = (one: Pick<PagedJob, 'kind'>) => one.kind !== null && (kind === undefined || one.kind === kind)
  const isInState = (job: PagedJob) => !job.isExpired && (job.state === state || stateOf(job, nowMs) === state)
  const isFinished = state === 'succeeded' || state === 'rejected'
  const isStopped = state === 'unknown' || state === 'parked'
  // The due time of a running job is the end of its lease.
  const firstMicros = ['running', 'retrying', 'delayed', 'waiting'].includes(state) ? nowMs * 1_000 : 0
  const stretch: Stretch = {
    after: after ?? { atMicros: isFinished ? LAST_MICROS : firstMicros, id: FIRST_ID },
    lastMicros: state === 'due' ? (nowMs + 1) * 1_000 : LAST_MICROS,
    limit,
    takes: (job) => isOfKind(job) && isInState(job) && isInScope(job.scope),
  }
  const ranges: readonly JobRange[] = isFinished ? ['finished'] : isStopped ? [state] : queues.filter(isOfKind)
  const reads: Read[] = []
  for (const range of ranges) reads.push(await read(pages, range, stretch))
  const { found, end } = merged(reads, limit, isFinished ? -1 : 1)
  const ids = found.map(({ id }) => id)
  const [starts, references] = [await pages.payloadStarts(ids), await referencesOf(engine, ids)]
  const whys = await whysOf(engine, found, nowMs)
  const jobs = found.map((job) => ({
    ...listed(job, starts.get(job.id) ?? '', references.get(job.id) ?? null, nowMs),
    ...whys.get(job.id),
  }))
  const kinds = [...new Set([...queues, ...jobs].map((one) => one.kind))].sort()
  return { jobs, kinds, ...(end && { after: `${end.atMicros}_${end.id}` }) }
}

interface Read {
  readonly found: readonly PagedJob[]
  /** Set if the rows after it were not read. */
  readonly end?: Position | undefined
}

async function read(pages: JobPages, range: JobRange, { after, lastMicros, limit, takes }: Stretch): Promise<Read> {
  const found: PagedJob[] = []
  let end: Position | undefined = after
  for (const size of [limit + 1, ...FURTHER_ROWS]) {
    const rows: readonly PagedJob[] = await pages.page(range, end, size)
    found.push(...rows.filter(takes))
    end = rows[size - 1]
    if (end === undefined || end.atMicros > lastMicros) return { found }
    if (found.length > limit) break
  }
  return { found, end }
}

/** One position continues all ranges, so the page ends where the first of them was cut. */
function merged(reads: readonly Read[], limit: number, direction: 1 | -1): Read {
  const order = (one: Position, other: Position) =>
    direction * (one.atMicros - other.atMicros || Number(one.id > other.id) - Number(one.id < other.id))
  const [cut] = reads.flatMap(({ end }) => end ?? []).sort(order)
  // A worker may move a job between two reads.
  const distinct = new Map(reads.flatMap(({ found }) => found).map((job) => [job.id, job]))
  const all = [...distinct.values()].filter((job) => cut === undefined || order(job, cut) <= 0).sort(order)
  return { found: all.slice(0, limit), end: all.length > limit ? all[limit - 1] : cut }
}

async function referencesOf(engine: Engine<unknown>, ids: readonly string[]): Promise<Map<string, string | undefined>> {
  const search = await callSearch(engine, new Set())
  const calls = search && (await ifAllowed(search.unsearched, 'references', () => search.withFacts(ids, CALLS_MAX)))
  const references = new Map<string, string | undefined>()
  for (const { operation, text } of calls?.sort((one, other) => one.atMs - other.atMs) ?? [])
    references.set(operation, references.get(operation) ?? referenceIn(text))
  return references
}

async function whysOf({ store }: Engine<unknown>, jobs: readonly PagedJob[], nowMs: number) {
  const waiting = jobs.filter(({ state, isHeld }) => state === 'processing' && !isHeld)
  const due = new Set(waiting.filter((job) => stateOf(job, nowMs) === 'due').map(({ id }) => id))
  // Only the record tells whether a run is behind an older one.
  const withBehind = async (job: PagedJob) =>
    (due.has(job.id) && mayBeLaterRun(job.id) && (await ifAllowed(new Set(), 'runs', () => store.jobs.find(job.id)))) ||
    job
  const whys = [...(await whyEachWaits(store, await Promise.all(waiting.map(withBehind))))]
  return new Map(
    whys
      .filter(([id, { cause }]) => due.has(id) || cause === 'paused')
      .map(([id, why]) => [id, { why: { cause: why.cause, text: whyText(why) } }]),
  )
}

function stateOf({ state, isHeld, atMicros, failures, waitsFor }: PagedJob, nowMs: number): ListedJob['state'] {
  if (state !== 'processing') return state
  if (isHeld) return 'running'
  if (Math.floor(atMicros / 1_000) <= nowMs) return 'due'
  if (waitsFor) return 'waiting'
  return failures > 0 ? 'retrying' : 'delayed'
}

function listed(job: PagedJob, payloadStart: string, reference: string | null, nowMs: number): ListedJob {
  const { id, kind, scope, createdAtMs, failures } = job
  const atMs = Math.floor(job.atMicros / 1_000)
  return {
    id,
    kind: kind ?? '',
    scope,
    state: stateOf(job, nowMs),
    key: keyInPayloadStart(payloadStart),
    reference,
    createdAtMs,
    dueAtMs: job.state === 'processing' && !job.isHeld && !isAboutToPark(atMs - nowMs) ? atMs : null,
    failures,
    ...(stateOf(job, nowMs) === 'waiting' && withWait(job.waitsFor)),
    cancelled: job.version < 0,
  }
}

function checked(filter: JobsFilter) {
  refuseUnknownOptions(WHERE, filter, ['state', 'kind', 'scope', 'limit', 'after'])
  const { kind, after } = filter
  if (kind !== undefined && (typeof kind !== 'string' || kind === ''))
    throw new TypeError(`${WHERE} kind takes text, got ${describe(kind)}`)
  const [, atMicros, id = ''] = /^(\d{1,17})_(.*)$/.exec(after ?? '') ?? []
  if (after !== undefined && !UUID.test(id))
    throw new TypeError(`${WHERE} after takes the member after of the page before`)
  return {
    state: choiceOption(`${WHERE} state`, filter.state, JOB_STATES, 'processing'),
    kind,
    isInScope: withinScope(filter.scope),
    limit: integerOption(`${WHERE} limit`, filter.limit, { min: 1, max: 1_000, default: 100 }),
    after: after === undefined ? undefined : { atMicros: Number(atMicros), id },
  }
}
