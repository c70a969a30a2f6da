/**
 * The hooks of a message's transaction on MongoDB. The question writes their marks, so a second transaction conflicts at once.
 *
 * The waiting row of a claim is not written in the transaction: each renewal of its lease would conflict with that. The
 * claim is compared just before the commit, and the row is removed after it.
 *
 * @module
 */

import { hash } from 'node:crypto'
import type {
  InboxMark,
  InboxOpenOptions,
  InboxRun,
  InboxVerdict,
  WaitingClaim,
} from '../../../../contracts/store/inbox/inbox-store.ts'
import { sameBytes } from '../../../../shared/bytes-equal.ts'
import { fewAtATime } from '../../documents/bounded-concurrency.ts'
import type { Holding } from '../../documents/waiting-and-quarantine.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat, refuseTooLarge } from '../connection/errors.ts'
import { fromNow, literals, NOW } from '../connection/expressions.ts'
import type { MongoSession } from '../driver-types.ts'
import type { MongoHooks } from '../transaction/transaction.ts'
import { MARK_FORMAT, MARKS, type MarkDocument, VERSION_FORMAT, VERSIONS, WAITING } from './documents.ts'
import { type MongoMarks, SEEN, type SeenMark, verdictBy } from './marks.ts'
import { LATEST } from './waiting-and-quarantine.ts'

type Verdicts = readonly InboxVerdict[]

export interface InboxParts {
  readonly database: MongoDatabase
  readonly marks: MongoMarks
  readonly holding: Holding
}

const DOING = { ask: 'looking for earlier deliveries', commit: 'committing a message' }

export class InboxHooks implements MongoHooks<Verdicts, undefined> {
  readonly doing: MongoHooks<Verdicts, undefined>['doing'] = DOING
  readonly busy: Verdicts
  results: ReadonlyMap<string, string> | undefined
  readonly #parts: InboxParts
  readonly #runs: readonly InboxRun[]
  readonly #options: InboxOpenOptions
  /** The claims of the messages that are new, by their keys and in their order. */
  readonly #claims: Map<string, WaitingClaim[]> = new Map()
  #behind: readonly boolean[] = []

  constructor(parts: InboxParts, runs: readonly InboxRun[], options: InboxOpenOptions) {
    this.#parts = parts
    this.#runs = runs
    this.#options = options
    this.busy = runs.map(() => 'busy')
  }

  /** The snapshot must have the writes of every earlier message that no longer waits. */
  async beforeSnapshot(): Promise<void> {
    if (this.#runs.some((run) => run.stopKey !== undefined)) this.#behind = await this.#parts.holding.behind(this.#runs)
  }

  async ask(session: MongoSession): Promise<Verdicts> {
    const verdicts = await this.#verdicts(session)
    this.#claims.clear()
    for (const [index, { mark, claim, stopKey = mark.id }] of this.#runs.entries()) {
      if (claim === undefined || verdicts[index] !== 'new') continue
      this.#claims.set(stopKey, [...(this.#claims.get(stopKey) ?? []), claim])
    }
    return verdicts
  }

  async #verdicts(session: MongoSession): Promise<Verdicts> {
    const runs = this.#runs
    const behind = this.#behind
    if (this.#options.unmarked === true) {
      // Starts the transaction.
      await this.#parts.database.collection(MARKS).findOne({ _id: runs[0]?.mark.id }, { session })
      return runs.map((_, index) => (behind[index] === true ? 'behind' : 'new'))
    }
    const [only] = runs
    const isUsual = only !== undefined && runs.length === 1 && only.override !== true && behind[0] !== true
    return isUsual ? [await this.#markOne(session, only.mark)] : await this.#markAll(session, behind)
  }

  async record(session: MongoSession): Promise<'fenced' | undefined> {
    if (this.results !== undefined && this.results.size > 0) {
      const writes = [...this.results].map(([_id, result]) => {
        refuseTooLarge('The result', [result])
        return { updateOne: { filter: { _id }, update: { $set: { result } } } }
      })
      await this.#parts.database.collection(MARKS).bulkWrite(writes, { session })
    }
    const held = await fewAtATime([...this.#claims.values()].flat(), (claim) => this.#parts.holding.holds(claim))
    return held.includes(false) ? 'fenced' : undefined
  }

  ended(isCommitted: boolean): Promise<void> | undefined {
    return isCommitted && this.#claims.size > 0 ? this.#removeRows() : undefined
  }

  /** A row that leaves unblocks the next one of its key, so those of one key leave one after the other. */
  async #removeRows(): Promise<void> {
    await fewAtATime([...this.#claims.values()], async (claims) => {
      for (const claim of claims) await this.#parts.holding.applied(claim)
    })
  }

  async ifNewer(session: MongoSession, consumer: string, entity: string, version: bigint): Promise<boolean> {
    const _id = hash('sha256', JSON.stringify([consumer, entity]), 'hex').slice(0, 32)
    const update = { $max: { version }, $setOnInsert: { format: VERSION_FORMAT, consumer, entity } }
    const projection = { format: 1, isOlder: { $lt: ['$version', version] } }
    const before = await this.#parts.database
      .collection(VERSIONS)
      .findOneAndUpdate<{ format: number; isOlder: boolean }>({ _id }, update, { session, upsert: true, projection })
    if (before !== null) refuseNewerFormat('The version of an entity', before, VERSION_FORMAT)
    return before?.isOlder ?? true
  }

  /** One round trip. After a refusal the transaction commits, which waits until a majority has the mark. */
  async #markOne(session: MongoSession, mark: InboxMark): Promise<InboxVerdict> {
    const times = { handledAt: NOW, expiresAt: fromNow(this.#options.retentionMs) }
    const fresh = { _id: '$_id', ...literals(fieldsOf(mark)), ...times }
    const update = [{ $replaceWith: { $cond: [{ $gt: ['$format', null] }, '$$ROOT', fresh] } }]
    const before = await this.#parts.database
      .collection(MARKS)
      .findOneAndUpdate<SeenMark>({ _id: mark.id }, update, { session, upsert: true, projection: SEEN })
    return before === null ? 'new' : verdictBy(before, mark)
  }

  async #markAll(session: MongoSession, behind: readonly boolean[]): Promise<Verdicts> {
    const { database, marks } = this.#parts
    const runs = this.#runs
    const all = runs.map((run) => run.mark)
    const [seen, now] = await Promise.all([marks.read(all, session), database.now()])
    // The snapshot may have marks that a fail-over undoes, and a batch that fails never commits.
    const durable = seen.size === 0 ? seen : await marks.read(all.filter((mark) => seen.has(mark.id)))
    const taken = new Map<string, InboxMark>()
    const verdicts: InboxVerdict[] = []
    for (const [index, run] of runs.entries()) {
      const { mark } = run
      const [twin, known] = [taken.get(mark.id), durable.get(mark.id)]
      let verdict: InboxVerdict = seen.has(mark.id) ? 'busy' : 'new'
      if (twin !== undefined) verdict = sameBytes(twin.fingerprint, mark.fingerprint) ? 'duplicate' : 'mismatch'
      else if (known !== undefined) verdict = await this.#verdictOnKnown(run, known)
      if (verdict === 'new' && behind[index] === true) verdict = 'behind'
      if (verdict === 'new') taken.set(mark.id, mark)
      verdicts.push(verdict)
    }
    if (!this.#options.marksFirst && runs.length > 1 && taken.size < runs.length) return this.busy
    const times = { handledAt: now, expiresAt: new Date(now.getTime() + this.#options.retentionMs) }
    const documents = [...taken.values()].map((mark) => ({ _id: mark.id, ...fieldsOf(mark), ...times }))
    const renewed = [...taken.keys()].filter((id) => seen.has(id))
    if (renewed.length > 0) await database.collection(MARKS).deleteMany({ _id: { $in: renewed } }, { session })
    if (documents.length > 0) await database.collection(MARKS).insertMany(documents, { session })
    return verdicts
  }

  async #verdictOnKnown({ mark, override }: InboxRun, known: SeenMark): Promise<InboxVerdict> {
    const verdict = verdictBy(known, mark)
    if (verdict !== 'expired' || override !== true) return verdict
    // After a crash a row outlives its commit, maybe until that mark expires too. The operator has allowed only one run.
    const filter = { _id: mark.id, receivedAt: { $lt: known.handledAt } }
    const spent = await this.#parts.database.collection(WAITING).findOne(filter, { ...LATEST, projection: { _id: 1 } })
    return spent === null ? 'new' : 'duplicate'
  }
}

function fieldsOf(mark: InboxMark): Omit<MarkDocument, '_id' | 'handledAt' | 'expiresAt'> {
  const { consumer, source, messageId, fingerprint, memberDigests } = mark
  return { format: MARK_FORMAT, consumer, source, messageId, fingerprint, memberDigests }
}
