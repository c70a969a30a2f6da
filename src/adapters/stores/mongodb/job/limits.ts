/**
 * The pauses and limits of kinds. A claim reserves its jobs in the control by a compare-and-set, and then takes them.
 *
 * @module
 */

import { type ClaimLimit, type KindControls, TURN_TAKEN_MS } from '../../../../contracts/store/job/limits.ts'
import {
  type Allowance,
  allowance,
  CATCH_UP_MS,
  controlName,
  nextTurnInMs,
  TURN_MIN_MS,
} from '../../../../contracts/store/rules/job-limits.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { fromNow, literals, NOW } from '../connection/expressions.ts'
import {
  CONTROL_FORMAT,
  CONTROLS,
  type ControlDocument,
  controlId,
  IS_PAUSED,
  type Place,
} from '../control/documents.ts'
import { JOBS, type JobDocument, UNFINISHED } from './documents.ts'

const DOING = 'keeping the limit of a kind'

type ReadControl = ControlDocument & { readonly now: Date }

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

  async holdBack(name: string, forMs: number): Promise<void> {
    const database = this.#database
    const $set = {
      ...literals({ format: CONTROL_FORMAT, part: 'kind', name, revision: randomUUID() }),
      nextAt: { $max: ['$nextAt', fromNow(forMs)] },
    }
    await database.run(DOING, () =>
      database.collection(CONTROLS).updateOne({ _id: controlId('kind', name) }, [{ $set }], { upsert: true }),
    )
  }

  async limited(): ReturnType<KindControls['limited']> {
    const database = this.#database
    const filter = { $expr: { $gt: ['$nextAt', fromNow(-TURN_TAKEN_MS)] } }
    const found = await database.run(DOING, () => database.collection(CONTROLS).find(filter).toArray())
    return found.map(({ name, versions = [] }) => ({ name, versions }))
  }

  async use(limit: ClaimLimit, leaseMs: number): Promise<LimitUse> {
    const database = this.#database
    const pipeline = [{ $match: { _id: controlId('kind', limit.name) } }, { $set: { now: NOW } }]
    const [control] = await database.run(DOING, () =>
      database.collection(CONTROLS).aggregate<ReadControl>(pipeline).toArray(),
    )
    if (control !== undefined)
      return new LimitUse(database, limit, leaseMs, { ...control, running: await this.#taken(control) })
    await this.holdBack(limit.name, -CATCH_UP_MS)
    return await this.use(limit, leaseMs)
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
  readonly #limit: ClaimLimit
  readonly #control: ReadControl
  /** A worker whose claim takes longer than the lease runs no step. */
  readonly #until: Date
  #revision: string | undefined
  #own: readonly Place[] = []
  #isOvertaken = false

  constructor(database: MongoDatabase, limit: ClaimLimit, leaseMs: number, control: ReadControl) {
    this.#database = database
    this.#limit = limit
    this.#control = control
    this.#until = new Date(control.now.getTime() + leaseMs)
    this.#revision = control.revision
  }

  get allowance(): Allowance {
    if (this.#isOvertaken) return { room: 0, opensInMs: TURN_MIN_MS }
    return allowance(this.#limit, this.#nextInMs, this.#running.length)
  }

  isReserved(id: string): boolean {
    return this.#running.some((place) => place.id === id)
  }

  /** @returns false if another claim was faster. */
  reserve(jobs: readonly { readonly _id: string; readonly token: string }[]): Promise<boolean> {
    return this.#store([...this.#own, ...jobs.map(({ _id, token }) => ({ id: _id, token, until: this.#until }))])
  }

  /** Returns the turns and places of all other jobs. If that fails, the places end with their reservations. */
  async keepOnly(ids: readonly string[]): Promise<void> {
    await this.#store(this.#own.filter(({ id }) => ids.includes(id)))
  }

  get #nextInMs(): number {
    const { nextAt = 0, nextFraction = 0, now } = this.#control
    const inMs = Number(nextAt) - Number(now) + nextFraction
    return this.#own.length === 0 ? inMs : nextTurnInMs(this.#limit, inMs, this.#own.length)
  }

  get #running(): readonly Place[] {
    return this.#limit.concurrency === undefined ? [] : [...(this.#control.running ?? []), ...this.#own]
  }

  async #store(own: readonly Place[]): Promise<boolean> {
    if (this.#isOvertaken || own.length === this.#own.length) return !this.#isOvertaken
    const database = this.#database
    const filter = { _id: this.#control._id, revision: this.#revision ?? null }
    this.#own = own
    this.#revision = randomUUID()
    const atMs = Number(this.#control.now) + this.#nextInMs
    const turn = { nextAt: new Date(atMs), nextFraction: atMs % 1 }
    const $set = { ...turn, running: this.#running, versions: this.#limit.versions, revision: this.#revision }
    const { matchedCount } = await database.run(DOING, () => database.collection(CONTROLS).updateOne(filter, { $set }))
    this.#isOvertaken = matchedCount === 0
    return !this.#isOvertaken
  }
}
