/**
 * Owner writes: the steps, answers, outcomes and releases of one moment share a transaction, whichever jobs they belong to.
 *
 * It writes the document of each operation, so it conflicts with a takeover (I5). After a conflict, each write gets a transaction of
 * its own.
 *
 * @module
 */

import type { CompensationVerdicts } from '../../../../contracts/store/effect/uncompensated-steps.ts'
import type { EffectChange, FencedAnswer, Lease, NewStep } from '../../../../contracts/store/job/job-store.ts'
import { alone, Batcher } from '../../../../shared/batcher.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import { isOnceError } from '../../../../shared/errors.ts'
import { NOW } from '../connection/expressions.ts'
import type { Document, MongoSession } from '../driver-types.ts'
import type { JobRecords, Written } from './document-access.ts'
import { JOBS, type JobFields, STEPS, type StepDocument } from './documents.ts'
import { type Read, stepKey } from './rows.ts'
import { orUnresolved } from './short-transactions.ts'
import { addingStep, changingEffect, judgingSteps } from './step-writes.ts'
import { ownedBy } from './update-expressions.ts'

/** Also stores the answer and the step that its lease carries. */
export interface OwnerWrite {
  readonly doing: string
  readonly lease: Lease
  /** Of the operation's document. */
  readonly fields: Document
  /** The write is `fenced` unless that document also matches this. */
  readonly filter?: Document
  readonly step?: NewStep
  readonly effect?: { readonly name: string; readonly change: EffectChange }
  readonly verdicts?: CompensationVerdicts
  /** It begins a wait, so it is answered with `due` after a signal. */
  readonly waits?: boolean
  /** Of the texts in `fields`. */
  readonly chars?: number
}

type Answer = FencedAnswer | 'exists' | 'decided' | 'expired' | 'due'

type Owned = Read<{ readonly _id: string; readonly job: Pick<JobFields, 'isResolved'> }>

const OWNED = { now: NOW, 'job.isResolved': 1 }

const FENCED: Readonly<Record<Written, FencedAnswer>> = {
  written: 'stored',
  refused: 'fenced',
  locked: 'unresolved',
  unresolved: 'unresolved',
}

export class MongoOwnerWrites {
  readonly #records: JobRecords
  /** The last write of each operation. They would only roll each other back, so they take turns. */
  readonly #turns: Map<string, Promise<unknown>> = new Map()
  readonly #batcher: Batcher<OwnerWrite, Answer> = new Batcher<OwnerWrite, Answer>({
    keyOf: ({ lease }) => lease.id,
    sizeOf: charsOf,
    run: (writes) => this.#send(writes),
    isOfOneRow: (error) => !(isOnceError(error) && error.retryable),
  })

  constructor(records: JobRecords) {
    this.#records = records
  }

  /** @typeParam Own - The answers of the parts that the write has. */
  add<Own extends Answer = never>(write: OwnerWrite): Promise<FencedAnswer | Own> {
    return this.#inTurn(write.lease.id, () => this.#batcher.add(write)) as Promise<FencedAnswer | Own>
  }

  /** For a rare write: runs `act` in a transaction of its own, if the lease is live. */
  asOwner<T>(
    doing: string,
    lease: Lease,
    act: (session: MongoSession) => Promise<T>,
  ): Promise<T | 'fenced' | 'unresolved'> {
    const fenced = async (session: MongoSession) =>
      (await this.#own(session, [{ doing, lease, fields: {} }])).size === 0 ? 'fenced' : await act(session)
    return this.#inTurn(lease.id, () => orUnresolved(this.#records.database.transaction(doing, fenced)))
  }

  async #send(writes: readonly OwnerWrite[]): Promise<readonly (Answer | Promise<Answer>)[]> {
    const [only] = writes
    if (only !== undefined && writes.length === 1) return await alone(this.#alone(only))
    const store = (session: MongoSession) => this.#store(session, writes)
    const { database } = this.#records
    const answers = await orUnresolved(
      database.transaction('storing steps and outcomes', store, { onConflict: () => [] }),
    )
    return writes.map((write, at) => (answers === 'unresolved' ? answers : (answers[at] ?? this.#alone(write))))
  }

  /** A write to the operation's document alone needs no transaction. */
  async #alone(write: OwnerWrite): Promise<Answer> {
    const { doing, lease, fields, step, effect, verdicts, waits } = write
    if (!(lease.carried || step || effect || verdicts || waits))
      return FENCED[await this.#records.update(doing, lease.id, filterOf(write), fields)]
    const store = async (session: MongoSession) => (await this.#store(session, [write]))[0] as Answer
    return await orUnresolved(this.#records.database.transaction(doing, store))
  }

  async #store(session: MongoSession, writes: readonly OwnerWrite[]): Promise<readonly Answer[]> {
    const effects = await this.#effects(session, writes)
    const changing = ({ lease }: OwnerWrite, { name, change }: NonNullable<OwnerWrite['effect']>, nowMs: number) =>
      changingEffect(lease, effects.get(stepKey(lease.id, name)._id), change, nowMs)
    // Before the operation's document is written, which such a write must leave as it is.
    const isOvertaken = (write: OwnerWrite) => {
      const { id, carried: { answer } = {} } = write.lease
      return answer && (!effects.has(stepKey(id, answer.name)._id) || changing(write, answer, 0) === 'decided')
    }
    const owned = await this.#own(
      session,
      writes.filter((write) => !isOvertaken(write)),
    )
    const changes: Document[] = []
    const placesOfSteps = new Map<OwnerWrite, number>()
    const answers = writes.map((write): Answer => {
      const { lease, step = lease.carried?.step, effect = lease.carried?.answer, verdicts } = write
      const found = owned.get(lease.id)
      if (found === undefined) return 'fenced'
      const changed = effect && changing(write, effect, found.now.getTime())
      if (typeof changed === 'string') return changed
      if (changed !== undefined) changes.push(changed)
      if (write.step !== undefined) placesOfSteps.set(write, changes.length)
      if (step !== undefined) changes.push(addingStep(lease, step, found.now.getTime()))
      if (verdicts !== undefined) changes.push(...judgingSteps(lease, verdicts))
      return write.waits === true && found.job.isResolved ? 'due' : 'stored'
    })
    if (changes.length === 0) return answers
    const { upsertedIds } = await this.#records.database.collection(STEPS).bulkWrite(changes, { session })
    return writes.map((write, at) => {
      const place = placesOfSteps.get(write)
      return place === undefined || place in upsertedIds ? (answers[at] as Answer) : 'exists'
    })
  }

  async #effects(session: MongoSession, writes: readonly OwnerWrite[]): Promise<ReadonlyMap<string, StepDocument>> {
    const keys = writes.flatMap(({ lease, effect = lease.carried?.answer }) =>
      effect ? stepKey(lease.id, effect.name) : [],
    )
    if (keys.length === 0) return new Map()
    const filter = {
      _id: { $in: keys.map(({ _id }) => _id) },
      operation: { $in: keys.map(({ operation }) => operation) },
    }
    const found = await this.#records.database.collection(STEPS).find(filter, { session }).toArray()
    return new Map(found.map((step) => [step._id, step]))
  }

  /** Writes the documents whose lease is live, and returns them as they were. */
  async #own(session: MongoSession, writes: readonly OwnerWrite[]): Promise<ReadonlyMap<string, Owned>> {
    const jobs = this.#records.database.collection(JOBS)
    const updateOf = ({ fields }: OwnerWrite) => [{ $set: { ...fields, 'job.revision': randomUUID() } }]
    const options = { session, projection: OWNED }
    const [only] = writes
    if (only === undefined) return new Map()
    if (writes.length === 1) {
      const found = await jobs.findOneAndUpdate<Owned>(
        { _id: only.lease.id, ...filterOf(only) },
        updateOf(only),
        options,
      )
      return new Map(found === null ? [] : [[found._id, found]])
    }
    const ids = { _id: { $in: writes.map(({ lease }) => lease.id) } }
    const $or = writes.map((write) => ({ _id: write.lease.id, ...filterOf(write) }))
    const found = await jobs.find<Owned>({ ...ids, $or }, { ...options, hint: '_id_' }).toArray()
    const owned = new Map(found.map((one) => [one._id, one]))
    // A document that has changed since this read is a conflict.
    const updates = writes
      .filter(({ lease }) => owned.has(lease.id))
      .map((write) => ({ updateOne: { filter: { _id: write.lease.id }, update: updateOf(write) } }))
    if (updates.length > 0) await jobs.bulkWrite(updates, { session })
    return owned
  }

  async #inTurn<T>(id: string, act: () => Promise<T>): Promise<T> {
    const turn = this.#turns.get(id)?.then(act, act) ?? act()
    this.#turns.set(id, turn)
    try {
      return await turn
    } finally {
      if (this.#turns.get(id) === turn) this.#turns.delete(id)
    }
  }
}

function filterOf({ lease, filter }: OwnerWrite): Document {
  return { ...ownedBy(lease), ...filter }
}

function charsOf({ lease, step, effect = lease.carried?.answer, chars = 0 }: OwnerWrite): number {
  const answer = effect && 'result' in effect.change ? effect.change.result : null
  return chars + (answer?.length ?? 0) + (step?.result?.length ?? 0) + (step?.effect?.request.length ?? 0)
}
