/**
 * Cross process wait list: tells the processes about each other's polls. Without it, a process with a queue of its own could keep a lock
 * from the others forever, and nothing would end a deadlock between processes.
 *
 * While works wait, a process stores its long polls in one document, and reads the documents of the others. No work awaits these
 * commands, so a slow server only makes the order worse.
 *
 * @module
 */

import { randomUUID } from '../../../../shared/crypto.ts'
import { detached } from '../../../../shared/detach-async-context.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { fromNow, literals, NOW } from '../connection/expressions.ts'
import { isOpen } from '../connection/heartbeat/clients.ts'
import { OPERATION_FORMAT, OPERATIONS } from '../operation/documents.ts'
import { type Blocked, lockInCircle, withInheritedAge } from './precedence.ts'

const LOOK_MS = 100
/** After this time the polls of a dead process are ignored, and due for the purge. */
const VALID_MS = 2_000
/** The process keeps reading for so long after its last wait, so that its new works still give way. */
const LINGER_MS = 1_000
/** The ids with the prefix `waits:`. */
const LISTS = { $gt: 'waits:', $lt: 'waits;' }
/** A fail-over ends all locks, so a list needs no majority. */
const WRITE = { writeConcern: { w: 1 } }
const READ = { readConcern: { level: 'local' } }

interface ListDocument {
  /** Durations, because the clocks of two processes cannot be compared. */
  readonly polls: readonly (Omit<Blocked, 'sinceMs'> & { readonly waitedMs: number })[]
}

export interface Poll {
  describe(): Blocked
  /** The holder of this lock must give it up. */
  onDeadlock(name: string): void
}

export class WaitList {
  readonly #database: MongoDatabase
  readonly #id: string = LISTS.$gt + randomUUID()
  /** With the instant at which each began. */
  readonly #polls: Map<Poll, number> = new Map()
  #others: readonly Blocked[] = []
  #waits = 0
  #readAtMs = 0
  #lastEndMs = 0
  #isStored = false
  #isLooking = false

  constructor(database: MongoDatabase) {
    this.#database = database
  }

  /** The polls of the other processes. */
  get others(): readonly Blocked[] {
    if (this.#others.length > 0 && performance.now() - this.#readAtMs > VALID_MS) this.#others = []
    return this.#others
  }

  /** @param poll - Left out for a wait in a queue of this process. */
  async during<T>(waiting: Promise<T>, poll?: Poll): Promise<T> {
    this.#waits += 1
    if (poll !== undefined) this.#polls.set(poll, performance.now())
    if (!this.#isLooking) this.#lookSoon()
    try {
      return await waiting
    } finally {
      this.#waits -= 1
      if (poll !== undefined) this.#polls.delete(poll)
      this.#lastEndMs = performance.now()
    }
  }

  #lookSoon(): void {
    this.#isLooking = true
    const again = () => {
      this.#isLooking = false
      if (this.#waits > 0 || performance.now() - this.#lastEndMs < LINGER_MS) this.#lookSoon()
    }
    const look = () => void this.#look().then(again, again)
    detached(() => setTimeout(look, LOOK_MS).unref())
  }

  async #look(): Promise<void> {
    const database = this.#database
    if (!isOpen(database.db)) return
    const beforeMs = performance.now() - LOOK_MS
    const long = [...this.#polls].filter(([, beganMs]) => beganMs <= beforeMs).map(([poll]) => poll)
    await database.answer('comparing waits', () => Promise.all([this.#store(long), this.#read()]))
    const own = long.filter((poll) => this.#polls.has(poll)).map((poll) => ({ poll, blocked: poll.describe() }))
    const all = [...this.others, ...own.map(({ blocked }) => blocked)]
    for (const { poll, blocked } of own) {
      const name = lockInCircle(blocked, all)
      if (name !== undefined) poll.onDeadlock(name)
    }
  }

  async #store(long: readonly Poll[]): Promise<void> {
    const lists = this.#database.collection(OPERATIONS)
    const polls = long.map((poll) => {
      const { sinceMs, ...rest } = withInheritedAge(poll.describe(), this.others)
      return { ...rest, waitedMs: Math.round(performance.now() - sinceMs) }
    })
    if (polls.length > 0) {
      this.#isStored = true
      const fields = { ...literals({ format: OPERATION_FORMAT, token: '', polls }), purgeAt: fromNow(VALID_MS) }
      await lists.updateOne({ _id: this.#id }, [{ $set: fields }], { ...WRITE, upsert: true })
    } else if (this.#isStored) {
      await lists.deleteOne({ _id: this.#id }, WRITE)
      this.#isStored = false
    }
  }

  async #read(): Promise<void> {
    const filter = { _id: { ...LISTS, $ne: this.#id }, $expr: { $gt: ['$purgeAt', NOW] } }
    const lists = await this.#database.collection(OPERATIONS).find<ListDocument>(filter, READ).toArray()
    this.#readAtMs = performance.now()
    this.#others = lists.flatMap(({ polls }) =>
      polls.map(({ waitedMs, ...rest }) => ({ ...rest, sinceMs: this.#readAtMs - waitedMs })),
    )
  }
}
