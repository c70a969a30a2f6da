/**
 * Snapshot calls: how the outbox reaches MongoDB, so that each read is one snapshot that no fail-over can undo.
 *
 * The read concern `majority` would not do. Its scan changes to a newer snapshot on the way, and passes over a transaction
 * that has committed on another shard and is only prepared on this one. Both can show a message without the one before it.
 *
 * @module
 */

import { type MongoDatabase, OWN_OPTIONS } from '../connection/call-runner.ts'
import type { CallOptions, Collection, Document, MongoSession } from '../driver-types.ts'
import { LANES, type LaneDocument, MESSAGES, type MessageDocument } from './documents.ts'
import { isAfter, type Stamp, type StampParts, stampParts } from './seq.ts'

/** How long the process clock may continue the server's. Milliseconds. */
const HELLO_MS = 10_000

interface CausalSession extends MongoSession {
  readonly operationTime?: Stamp | undefined
  advanceOperationTime(time: Stamp): void
}

interface Hello {
  /** The driver's class, which this package cannot import. */
  readonly Timestamp: new (
    parts: StampParts,
  ) => Stamp
  readonly serverMs: number
  readonly processMs: number
  readonly monotonicMs: number
}

export class OutboxCalls {
  readonly database: MongoDatabase
  #hello: Hello | undefined
  #greeting: Promise<Hello> | undefined
  /** The last write. A primary that was just elected or replaced may have an older snapshot. */
  #writtenAt: Stamp | undefined

  constructor(database: MongoDatabase) {
    this.database = database
  }

  get messages(): Collection<MessageDocument> {
    return this.database.collection(MESSAGES)
  }

  get lanes(): Collection<LaneDocument> {
    return this.database.collection(LANES)
  }

  /** Only inside `read`, `write` and `transaction`. */
  stamp(seq: number): Stamp {
    return new (this.#hello as Hello).Timestamp(stampParts(seq))
  }

  /** A filter for the field `seq`. */
  among(seqs: readonly number[]): { readonly $in: Stamp[] } {
    return { $in: seqs.map((seq) => this.stamp(seq)) }
  }

  /** An insert cannot use `$$NOW`, so this continues the time that the server named a few seconds ago. */
  async forInsert(): Promise<{ readonly createdAt: Date; readonly seq: Stamp }> {
    const { Timestamp, serverMs, monotonicMs } = this.#recentHello() ?? (await this.#greet())
    return { createdAt: new Date(serverMs + performance.now() - monotonicMs), seq: new Timestamp({ t: 0, i: 0 }) }
  }

  /** Each call of `act` with these options sees all that an earlier one has seen, and all writes of this object. */
  read<T>(doing: string, act: (options: CallOptions) => Promise<T>): Promise<T> {
    return this.#inSession(doing, (session) => {
      if (this.#writtenAt !== undefined) session.advanceOperationTime(this.#writtenAt)
      return act({ session, readConcern: { level: 'snapshot' }, maxTimeMS: this.database.answerTimeoutMs })
    })
  }

  /**
   * The first 16 MB that `find` returns, inside `read`. The driver decodes the answer of a command in one pass, and that of a
   * cursor for twice the CPU. It does not repeat a command after a lost connection.
   */
  async firstBatch<T>(find: Document, { session, ...options }: CallOptions): Promise<readonly T[]> {
    const command = { find: MESSAGES.name, ...find, ...options, singleBatch: true }
    const { cursor } = await this.database.db.command(command, { ...OWN_OPTIONS, readConcern: undefined, session })
    return (cursor as { readonly firstBatch: readonly T[] }).firstBatch
  }

  /** Writes without a transaction, so a process that dies leaves nothing locked. */
  write<T>(doing: string, act: (options: CallOptions) => Promise<T>): Promise<T> {
    return this.#inSession(doing, async (session) => {
      const result = await act({ session, maxTimeMS: this.database.answerTimeoutMs })
      this.#wrote(session)
      return result
    })
  }

  async transaction<T>(doing: string, act: (options: CallOptions) => Promise<T>, onConflict?: () => T): Promise<T> {
    if (this.#hello === undefined) await this.database.run(doing, () => this.#greet())
    let last: MongoSession | undefined
    const attempt = (session: MongoSession) => {
      last = session
      return act({ session })
    }
    const result = await this.database.transaction(doing, attempt, onConflict === undefined ? {} : { onConflict })
    this.#wrote(last as CausalSession)
    return result
  }

  #inSession<T>(doing: string, act: (session: CausalSession) => Promise<T>): Promise<T> {
    return this.database.run(doing, async () => {
      if (this.#hello === undefined) await this.#greet()
      const session = this.database.db.client.startSession({ causalConsistency: true })
      try {
        return await act(session as CausalSession)
      } finally {
        await session.endSession()
      }
    })
  }

  #wrote({ operationTime: time }: CausalSession): void {
    const before = this.#writtenAt
    if (time !== undefined && (before === undefined || isAfter(time, before))) this.#writtenAt = time
  }

  /** The monotonic clock may stand still while a process is frozen, so both clocks are asked. */
  #recentHello(): Hello | undefined {
    const hello = this.#hello
    if (hello === undefined) return undefined
    const ageMs = Math.max(performance.now() - hello.monotonicMs, Math.abs(Date.now() - hello.processMs))
    return ageMs < HELLO_MS ? hello : undefined
  }

  #greet(): Promise<Hello> {
    this.#greeting ??= this.database.db
      .command({ hello: 1 }, { ...OWN_OPTIONS, readConcern: undefined })
      .then(({ operationTime, localTime }) => {
        const Timestamp = (operationTime as object).constructor as Hello['Timestamp']
        const serverMs = (localTime as Date).getTime()
        this.#hello = { Timestamp, serverMs, processMs: Date.now(), monotonicMs: performance.now() }
        return this.#hello
      })
      .finally(() => {
        this.#greeting = undefined
      })
    return this.#greeting
  }
}
