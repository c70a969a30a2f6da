/**
 * The pauses and limits of kinds. A claim reserves its jobs in the control by a compare-and-set, and then takes them.
 *
 * @module
 */

import {
  type ClaimLimit,
  type HeldJobs,
  type HoldCause,
  type KindControls,
  TURN_TAKEN_MS,
} from '../../../../contracts/store/job/limits.ts'
import {
  type Allowance,
  afterFasterRate,
  allowance,
  allowanceAfterRival,
  CATCH_UP_MS,
  controlName,
  nextTurnInMs,
  TURN_MIN_MS,
} from '../../../../domain/claim/limits.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { fromNow, literals, msUntil, NOW } from '../connection/expressions.ts'
import {
  CONTROL_FORMAT,
  CONTROLS,
  type ControlDocument,
  controlId,
  IS_NOT_SHARED,
  IS_PAUSED,
  type Place,
} from '../control/documents.ts'
import type { Document } from '../driver-types.ts'
import { JOBS, type JobDocument, UNFINISHED } from './documents.ts'
import { dueSample } from './due-sample.ts'
import { DOING, holdBack, listFullScopes, listHolds } from './holds.ts'
import { TenantUse } from './tenants.ts'

export type ReadControl = ControlDocument & { readonly now: Date }

export class MongoLimits implements KindControls {
  readonly #database: MongoDatabase
  #reading: Promise<readonly string[]> | undefined

  constructor(database: MongoDatabase) {
    this.#database = database
  }

  async isPaused(name: string | null | undefined): Promise<boolean> {
    // A request that a job may finish obeys no pause.
    return typeof name === 'string' && controlName(name) === name && (await this.paused()).includes(name)
  }

  /** Callers share a read that has not been sent yet, as the jobs of one claim do. */
  paused(): Promise<readonly string[]> {
    const database = this.#database
    this.#reading ??= new Promise((resolve) => process.nextTick(resolve)).then(async () => {
      this.#reading = undefined
      const found = await database.run('reading the pauses', () =>
        database
          .collection(CONTROLS)
          .find({ part: 'kind', $expr: IS_PAUSED }, { projection: { name: 1 } })
          .toArray(),
      )
      return found.map(({ name }) => name)
    })
    return this.#reading
  }

  holdBack(name: string, forMs: number, cause: HoldCause): Promise<void> {
    return holdBack(this.#database, name, forMs, cause)
  }

  async postpone(name: string, byMs: number): Promise<void> {
    const database = this.#database
    const ms = { $add: [{ $ifNull: ['$nextFraction', 0] }, byMs] }
    const turn = { nextAt: { $add: ['$nextAt', { $floor: ms }] }, nextFraction: { $mod: [ms, 1] } }
    const $set = { ...turn, ...literals({ revision: randomUUID() }) }
    await database.run(DOING, () =>
      database.collection(CONTROLS).updateOne({ _id: controlId('kind', name) }, [{ $set }]),
    )
  }

  async note(name: string, fact: string): Promise<void> {
    const database = this.#database
    const update = { $addToSet: { notes: fact }, $setOnInsert: { format: CONTROL_FORMAT, part: 'kind', name } }
    await database.run(DOING, () =>
      database.collection(CONTROLS).updateOne({ _id: controlId('kind', name) }, update, { upsert: true }),
    )
  }

  async notes(name: string): Promise<readonly string[]> {
    const database = this.#database
    const found = await database.run(DOING, () =>
      database.collection(CONTROLS).findOne({ _id: controlId('kind', name) }),
    )
    return found?.notes ?? []
  }

  async held(limit: number): Promise<readonly HeldJobs[]> {
    const full: HeldJobs[] = []
    for (const control of await this.#read({ perScope: { $gt: 0 } }))
      full.push(...(await listFullScopes(this.#database, control)))
    return [
      ...(await listHolds(this.#database, limit)),
      ...full.sort((one, other) => other.cause.localeCompare(one.cause)).slice(0, limit),
    ]
  }

  due(...question: Parameters<KindControls['due']>): ReturnType<KindControls['due']> {
    return dueSample(this.#database, ...question)
  }

  async limited(): ReturnType<KindControls['limited']> {
    const database = this.#database
    const filter = { $expr: { $gt: ['$nextAt', fromNow(-TURN_TAKEN_MS)] }, ...IS_NOT_SHARED }
    const options = { projection: { name: 1, versions: 1, nextInMs: msUntil('$nextAt') } }
    const found = await database.run(DOING, () =>
      database.collection(CONTROLS).find<ControlDocument & { nextInMs: number }>(filter, options).toArray(),
    )
    return found.map(({ name, versions = [], nextInMs }) => ({ name, versions, nextInMs }))
  }

  async use(limit: ClaimLimit, leaseMs: number): Promise<LimitUse> {
    const database = this.#database
    const _id = controlId('kind', limit.name)
    const [control] = await this.#read({ _id })
    if (control !== undefined) return new LimitUse(database, limit, leaseMs, control)
    const $set = {
      ...literals({ format: CONTROL_FORMAT, part: 'kind', name: limit.name, revision: randomUUID() }),
      nextAt: { $max: ['$nextAt', fromNow(-CATCH_UP_MS)] },
    }
    await database.run(DOING, () => database.collection(CONTROLS).updateOne({ _id }, [{ $set }], { upsert: true }))
    return await this.use(limit, leaseMs)
  }

  /** The controls, with only the places that are still taken. */
  async #read($match: Document): Promise<ReadControl[]> {
    const database = this.#database
    const pipeline = [{ $match }, { $set: { now: NOW } }]
    const found = await database.run(DOING, () =>
      database.collection(CONTROLS).aggregate<ReadControl>(pipeline).toArray(),
    )
    return await Promise.all(found.map(async (control) => ({ ...control, running: await this.#taken(control) })))
  }

  async #taken({ running = [], now }: ReadControl): Promise<readonly Place[]> {
    if (running.length === 0) return running
    const database = this.#database
    const filter = { _id: { $in: running.map(({ id }) => id) }, state: { $in: UNFINISHED } }
    const options = { projection: { token: 1, 'job.leaseUntil': 1 }, hint: '_id_' }
    const found = await database.run(DOING, () =>
      database.collection(JOBS).find<JobDocument>(filter, options).toArray(),
    )
    const jobs = new Map(found.map((job) => [job._id, job]))
    return running.filter(({ id, token, until }) => {
      const stored = jobs.get(id)
      return (stored?.token === token ? until : (stored?.job.leaseUntil ?? now)) > now
    })
  }
}

/** One claim's share of a limit. */
export class LimitUse {
  readonly #database: MongoDatabase
  readonly limit: ClaimLimit
  /** As it was before this claim. */
  readonly control: ReadControl
  readonly tenants: TenantUse
  /** A worker whose claim takes longer than the lease runs no step. */
  readonly #until: Date
  #revision: string | undefined
  #own: readonly Place[] = []
  #isOvertaken = false
  hasRival = false

  constructor(database: MongoDatabase, limit: ClaimLimit, leaseMs: number, control: ReadControl) {
    this.#database = database
    this.limit = limit
    this.control = control
    const { name, perScope = null, scopeEveryMs = null } = limit
    this.tenants = new TenantUse(database, { ...control, name, perScope, scopeEveryMs }, control.now)
    this.#until = new Date(control.now.getTime() + leaseMs)
    this.#revision = control.revision
  }

  get allowance(): Allowance {
    if (this.#isOvertaken) return { room: 0, opensInMs: TURN_MIN_MS }
    return (this.hasRival ? allowanceAfterRival : allowance)(this.limit, this.#nextInMs, this.#running.length)
  }

  isReserved(id: string): boolean {
    return this.#running.some((place) => place.id === id)
  }

  /** @returns false if another claim was faster. */
  reserve(jobs: readonly Pick<JobDocument, '_id' | 'token' | 'scope'>[]): Promise<boolean> {
    const places = jobs.map(({ _id, token, scope }) => ({ id: _id, token, scope, until: this.#until }))
    return this.#store([...this.#own, ...places])
  }

  /** No scope had room. That counts as a turn, so that the kind's due jobs are not listed as lacking a worker. */
  async pass(): Promise<void> {
    await this.#write(nextTurnInMs(this.limit, this.#nextInMs, 0))
  }

  /** Returns the turns and places of all other jobs. If that fails, the places end with their reservations. */
  async keepOnly(ids: readonly string[]): Promise<void> {
    await this.tenants.keepOnly(ids)
    await this.#store(this.#own.filter(({ id }) => ids.includes(id)))
  }

  get #nextInMs(): number {
    const { nextAt = 0, nextFraction = 0, now, everyMs, hold } = this.control
    const heldMs = Number(hold?.until ?? 0) - Number(now)
    const inMs = afterFasterRate(this.limit, Number(nextAt) - Number(now) + nextFraction, everyMs, heldMs)
    return this.#own.length === 0 ? inMs : nextTurnInMs(this.limit, inMs, this.#own.length)
  }

  get #running(): readonly Place[] {
    return (this.limit.concurrency ?? this.limit.perScope) === undefined
      ? []
      : [...(this.control.running ?? []), ...this.#own]
  }

  async #store(own: readonly Place[]): Promise<boolean> {
    if (this.#isOvertaken || own.length === this.#own.length) return !this.#isOvertaken
    this.#own = own
    return await this.#write(this.#nextInMs)
  }

  async #write(nextInMs: number): Promise<boolean> {
    const database = this.#database
    const filter = { _id: this.control._id, revision: this.#revision ?? null }
    this.#revision = randomUUID()
    const atMs = Number(this.control.now) + nextInMs
    const { versions, everyMs, perScope = null, scopeEveryMs = null } = this.limit
    const lastScope = this.#own.at(-1)?.scope ?? this.control.lastScope ?? ''
    const turn = { nextAt: new Date(atMs), nextFraction: atMs % 1, perScope, lastScope, everyMs, scopeEveryMs }
    const $set = { ...turn, running: this.#running, versions, revision: this.#revision }
    const { matchedCount } = await database.run(DOING, () => database.collection(CONTROLS).updateOne(filter, { $set }))
    this.#isOvertaken = matchedCount === 0
    return !this.#isOvertaken
  }
}
