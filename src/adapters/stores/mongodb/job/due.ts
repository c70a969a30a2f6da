/**
 * Due jobs: the polls of workers. They read only the index `due`, which has no finished record.
 *
 * @module
 */

import type {
  ClaimableKind,
  DueJob,
  DueJobs,
  DueOptions,
  JobRecord,
} from '../../../../contracts/store/job/job-store.ts'
import type { ClaimLimit } from '../../../../contracts/store/job/limits.ts'
import type { OverdueKind } from '../../../../contracts/store/job/overdue.ts'
import { rankOf } from '../../../../domain/claim/head-starts.ts'
import { controlName, nextLook, PLACE_MS, TURN_MIN_MS } from '../../../../domain/claim/limits.ts'
import { sharesOf, waitsForTurn } from '../../../../domain/claim/shares.ts'
import { isSuspect } from '../../../../domain/claim/suspects.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import { msUntil } from '../connection/expressions.ts'
import type { Document } from '../driver-types.ts'
import type { JobRecords } from './document-access.ts'
import { HAS_DUE_TIME, JOBS } from './documents.ts'
import { MongoHeadStarts } from './head-starts.ts'
import type { MongoLeases } from './leases.ts'
import type { LimitUse, MongoLimits } from './limits.ts'
import { isHeld, isUnfinished, type ReadJob } from './rows.ts'
import { runRecordOf, WITH_LATEST } from './runs.ts'
import { hasRival, share } from './shares.ts'
import { MongoTurns } from './turns.ts'
import { lockedAmong } from './write-lock-probe.ts'

/** Other workers may take the oldest jobs, so this many are read for each one that is wanted. */
const CANDIDATES_EACH = 8
/** Polls leave locked jobs out. Each poll looks at this many of them again, and the next one follows within this time. */
const LOCKED_LOOKS = 4
const LOCKED_AGAIN_MS = 1_000
const LOCKED_MAX = 10_000

interface Candidate {
  readonly _id: string
  readonly kind: string
  readonly version: number
  readonly dueInMs: number
  /** Absent if scopes take turns. */
  readonly dueAtMs?: number
  readonly headStartMs?: number | undefined
  readonly kindsHeadStartMs?: number | undefined
  /** Set if its kind has a limit and a due job. */
  readonly use?: LimitUse | undefined
}

/** The kinds of one claim that share a limit have one use of it. */
type Uses = Map<ClaimLimit, Promise<LimitUse>>

export class MongoDueJobs {
  readonly #records: JobRecords
  readonly #leases: MongoLeases
  readonly #limits: MongoLimits
  readonly #turns: MongoTurns
  readonly #headStarts: MongoHeadStarts
  /** Jobs that an open transaction held, in the order in which they are looked at again. */
  readonly #locked: Set<string> = new Set()

  constructor(records: JobRecords, leases: MongoLeases, limits: MongoLimits) {
    this.#limits = limits
    this.#records = records
    this.#leases = leases
    this.#headStarts = new MongoHeadStarts(records.database)
    const locked = { ids: this.#locked, note: (ids: readonly string[]) => this.#noteLocked(ids) }
    this.#turns = new MongoTurns(records.database, locked, this.#headStarts)
  }

  async claimDue(kinds: readonly ClaimableKind[], limit: number, options?: DueOptions): Promise<DueJobs> {
    if (kinds.length === 0) return { claimed: [], parked: [], nextDueInMs: null }
    await this.#forgetUnlocked()
    const uses: Uses = new Map()
    const candidates = await this.#candidates(kinds, limit, uses)
    const due = candidates.filter(({ dueInMs }) => dueInMs <= 0)
    for (const [shared, shares] of sharesOf(kinds, due)) {
      const use = await uses.get(shared)
      if (use !== undefined) use.hasRival = await hasRival(this.#records.database, shared.name, shares)
    }
    const untried = new Set(due.toSorted((one, other) => placeOf(one) - placeOf(other)))
    const taken: (DueJob | JobRecord)[] = []
    const spared: string[] | undefined = options?.sparesLast === true ? [] : undefined
    const unlessTaken = (error: unknown) => {
      // The claimed jobs would count as crashed.
      if (taken.length === 0) throw error
    }
    let hasProbed = false
    try {
      while (taken.length < limit) {
        const round = nextRound(untried, limit - taken.length)
        if (round.length === 0) break
        await this.#takeAll(round, kinds, taken, spared)
        // If the next job took the turn of a spared one, the claim for that one would never find room.
        const kept = round.flatMap(({ _id, use }) => (use !== undefined && spared?.includes(_id) === true ? use : []))
        for (const use of kept) for (const other of untried) if (other.use === use) untried.delete(other)
        // One transaction may hold many jobs, and a probe is faster than a wait for each.
        if (!hasProbed && round.every(({ _id }) => this.#locked.has(_id))) {
          hasProbed = true
          await this.#noteLocked(Array.from(untried, ({ _id }) => _id))
        }
      }
    } catch (error) {
      unlessTaken(error)
    }
    const left = candidates.filter(({ _id }) => !this.#locked.has(_id) && !taken.some(({ id }) => id === _id))
    const leftDue = left.filter(({ dueInMs }) => dueInMs <= 0)
    for (const [shared, shares] of sharesOf(kinds, leftDue)) {
      const isWaiting = waitsForTurn(limit, taken.length, (await uses.get(shared))?.allowance.room ?? 0)
      await share(this.#records.database, shared.name, shares, isWaiting).catch(unlessTaken)
    }
    const waits = [
      ...taken.flatMap(({ dueInMs }) => dueInMs ?? []),
      ...(this.#locked.size > 0 ? [due.length > limit * CANDIDATES_EACH ? 0 : LOCKED_AGAIN_MS] : []),
    ]
    const turns = (await Promise.all(uses.values())).flatMap(({ tenants }) =>
      Array.from(tenants.waiting, (scope) => Math.max(tenants.turnInMs(scope), TURN_MIN_MS)),
    )
    return {
      claimed: taken.filter((job) => 'lease' in job),
      parked: taken.filter(({ state }) => state === 'parked'),
      ...nextLook([
        ...left.map(({ dueInMs, use }) => ({ dueInMs, opensInMs: use === undefined ? 0 : use.allowance.opensInMs })),
        ...turns.map((opensInMs) => ({ dueInMs: 0, opensInMs })),
        ...waits.map((dueInMs) => ({ dueInMs, opensInMs: 0 })),
      ]),
      ...(spared !== undefined && spared.length > 0 && { hasSpared: true }),
    }
  }

  /** Jumps through the index from one kind and version to the next. */
  async overdue(): Promise<readonly OverdueKind[]> {
    const next = async (filter: Document) =>
      (await this.#first({ ...filter, ...HAS_DUE_TIME }, { 'job.kind': 1, 'job.version': 1, 'job.dueAt': 1 }, 1))[0]
    const overdue: OverdueKind[] = []
    for (let oldest = await next({}); oldest !== undefined;) {
      const { kind, version, dueInMs }: Candidate = oldest
      if (dueInMs <= 0) overdue.push({ kind, version, overdueMs: Math.abs(dueInMs) })
      oldest =
        (await next({ 'job.kind': kind, 'job.version': { $gt: version } })) ??
        (await next({ 'job.kind': { $gt: kind } }))
    }
    return overdue
  }

  /** A kind with a limit or a head start is read by itself, because a backlog would hide the jobs that come first. */
  async #candidates(kinds: readonly ClaimableKind[], wanted: number, uses: Uses): Promise<Candidate[]> {
    const groupOf = ({ kind, limit, headStartMs }: ClaimableKind) => (limit || headStartMs ? controlName(kind) : '')
    const groups = Array.from(new Set(kinds.map(groupOf)), (name) => kinds.filter((kind) => groupOf(kind) === name))
    return (await Promise.all(groups.map((group) => this.#ofGroup(group, wanted, uses)))).flat()
  }

  async #ofGroup(kinds: readonly ClaimableKind[], wanted: number, uses: Uses): Promise<Candidate[]> {
    if (kinds[0] === undefined) return []
    const $or = kinds.map(({ kind, version }) => ({ 'job.kind': kind, 'job.version': version, ...HAS_DUE_TIME }))
    const unlocked = this.#locked.size === 0 ? {} : { _id: { $nin: [...this.#locked] } }
    const count = wanted * CANDIDATES_EACH + 1
    const found = await this.#first({ $or, ...unlocked }, { 'job.dueAt': 1 }, count)
    // An idle worker reads no control.
    if (found.every(({ dueInMs }) => dueInMs > 0)) return found
    const paused = await this.#limits.paused()
    const open = kinds.filter(({ kind }) => !paused.includes(controlName(kind)))
    if (open.length < kinds.length) return await this.#ofGroup(open, wanted, uses)
    const { limit, leaseMs, headStartMs } = kinds[0]
    const use = limit && (await uses.getOrInsertComputed(limit, () => this.#limits.use(limit, leaseMs)))
    const hasTurns = use?.limit.perScope !== undefined && use.allowance.room > 0
    const next = hasTurns
      ? await this.#inTurns(kinds, use, Math.max(wanted, 1))
      : [...found, ...(await this.#overtaking(kinds, found, count, unlocked))]
    return next.map((candidate) => Object.assign(candidate, { kindsHeadStartMs: headStartMs, use }))
  }

  /** The due jobs with a head start that are not among the oldest ones. Only a backlog can hide such a job. */
  async #overtaking(
    kinds: readonly ClaimableKind[],
    oldest: readonly Candidate[],
    count: number,
    unlocked: Document,
  ): Promise<Candidate[]> {
    const last = oldest[count - 1]
    if (last === undefined || last.dueInMs > 0) return []
    const nowMs = Number(last.dueAtMs) - last.dueInMs
    return (await this.#headStarts.due(kinds, [null], count, new Date(nowMs), unlocked))
      .filter(({ _id }) => oldest.every((job) => job._id !== _id))
      .map(({ dueAt, ...job }) => ({ ...job, dueAtMs: Number(dueAt), dueInMs: Number(dueAt) - nowMs }))
  }

  /** They keep their order, and compete with other kinds as the oldest of them. The last one only stands for the next claim. */
  async #inTurns(kinds: readonly ClaimableKind[], use: LimitUse, count: number): Promise<Candidate[]> {
    const { jobs, hasMore } = await this.#turns.next(kinds, use, count)
    if (jobs.length === 0) await use.pass()
    const dueInMs =
      Math.min(...jobs.map(({ dueAt, headStartMs }) => rankOf(Number(dueAt), headStartMs))) - Number(use.control.now)
    const later = { _id: '', kind: '', version: 0, dueInMs: hasMore || jobs.length > 0 ? TURN_MIN_MS : PLACE_MS }
    return [...jobs.map(({ _id, kind, version }) => ({ _id, kind, version, dueInMs })), later]
  }

  #first(filter: Document, sort: Document, limit: number): Promise<Candidate[]> {
    const { database } = this.#records
    const projection = {
      kind: '$job.kind',
      version: '$job.version',
      dueInMs: msUntil('$job.dueAt'),
      dueAtMs: { $toDouble: '$job.dueAt' },
      headStartMs: '$job.headStartMs',
    }
    return database.run('looking for jobs that are due', () =>
      database.collection(JOBS).find<Candidate>(filter, { sort, limit, projection, hint: 'due' }).toArray(),
    )
  }

  /** Adds to `taken` in the order of `round`, also if one of the claims throws. */
  async #takeAll(
    round: readonly Candidate[],
    kinds: readonly ClaimableKind[],
    taken: JobRecord[],
    spared?: string[],
  ): Promise<void> {
    const ids = round.map(({ _id }) => _id)
    const found = await this.#unfinished(ids.filter((id) => !this.#locked.has(id)))
    const earlier = await this.#unfinished(found.flatMap(({ job }) => job.behind ?? []))
    const free = found
      .filter((job) => !isHeld(job))
      .filter(({ job }) => !earlier.some((one) => one._id === job.behind && isHeld(one)))
      .sort((one, other) => ids.indexOf(one._id) - ids.indexOf(other._id))
    const uses = new Set(round.flatMap(({ use }) => use ?? []))
    const useOf = ({ _id }: ReadJob) => round[ids.indexOf(_id)]?.use
    let allowed = free
    for (const use of uses) {
      if (!(await use.reserve(free.filter((job) => useOf(job) === use))))
        allowed = allowed.filter((job) => useOf(job) !== use)
      const paid = await use.tenants.pay(allowed.filter((job) => useOf(job) === use))
      allowed = allowed.filter((job) => useOf(job) !== use || paid.includes(job))
    }
    const ends = await Promise.allSettled(allowed.map((job) => this.#take(job, kinds, spared)))
    for (const end of ends) if (end.status === 'fulfilled' && end.value !== undefined) taken.push(end.value)
    for (const end of ends) if (end.status === 'rejected') throw end.reason
    for (const use of uses) await use.keepOnly(taken.filter((job) => 'lease' in job).map(({ id }) => id))
  }

  async #take(
    found: ReadJob,
    kinds: readonly ClaimableKind[],
    spared?: string[],
  ): Promise<DueJob | JobRecord | undefined> {
    const job = runRecordOf(found)
    const kind = kinds.find(({ kind, version }) => kind === job.kind && version === job.version)
    if (kind === undefined || job.dueInMs !== 0 || job.leaseLeftMs !== null || job.state === 'parked') return undefined
    const { leaseMs, claimsMax } = kind
    if (spared !== undefined && isSuspect(job.claims, claimsMax, found.job.leaseUntil !== null)) {
      spared.push(job.id)
      return undefined
    }
    const lease = { id: job.id, token: randomUUID(), fence: job.fence + 1n }
    const answer = await this.#leases.take(found, lease.token, leaseMs, claimsMax)
    if (answer === 'locked' || answer === 'committing') this.#remember(job.id)
    if (answer === 'parked') return { ...job, state: 'parked', reason: 'claims', dueInMs: null }
    if (answer !== 'claimed') return undefined
    const owned = { state: 'processing', claims: job.claims + 1, leaseLeftMs: leaseMs, dueInMs: leaseMs } as const
    return { ...job, ...lease, ...owned, lease, leaseMs }
  }

  async #unfinished(ids: readonly string[]): Promise<ReadJob[]> {
    if (ids.length === 0) return []
    const records = this.#records
    const found = await records.database.run('claiming jobs that are due', () =>
      records.readAll({ _id: { $in: ids } }, WITH_LATEST),
    )
    return found.filter(isUnfinished)
  }

  async #noteLocked(ids: readonly string[]): Promise<void> {
    const unknown = ids.filter((id) => !this.#locked.has(id))
    for (const id of await lockedAmong(this.#records.database, unknown)) this.#remember(id)
  }

  #remember(id: string): void {
    if (this.#locked.size < LOCKED_MAX) this.#locked.add(id)
  }

  /** If one job is free again, its transaction has ended, which may have held all the others. */
  async #forgetUnlocked(): Promise<void> {
    const ids = [...this.#locked].slice(0, LOCKED_LOOKS)
    const looks = (await this.#unfinished(ids)).map(
      async (found) => (await this.#records.isLocked(found._id)) || (await this.#records.isCommitting(found)),
    )
    if ((await Promise.all(looks)).filter(Boolean).length < ids.length) this.#locked.clear()
    for (const id of ids) if (this.#locked.delete(id)) this.#locked.add(id)
  }
}

function placeOf({ dueInMs, headStartMs, kindsHeadStartMs = 0 }: Candidate): number {
  return rankOf(dueInMs, headStartMs) - kindsHeadStartMs
}

/** Removes and returns the first candidates for which their limits have room. */
function nextRound(untried: Set<Candidate>, count: number): Candidate[] {
  const round: Candidate[] = []
  const rooms = new Map<LimitUse, number>()
  for (const candidate of untried) {
    if (round.length === count) break
    const { _id, use } = candidate
    if (use !== undefined) {
      const room = rooms.get(use) ?? use.allowance.room
      if (room === 0 || use.isReserved(_id)) continue
      rooms.set(use, room - 1)
    }
    round.push(candidate)
    untried.delete(candidate)
  }
  return round
}
