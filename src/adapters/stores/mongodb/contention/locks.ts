/**
 * Locks: they outlast the rollback of a transaction, so its documents are unchanged when it starts again.
 *
 * In the process a lock is a queue. A *published* lock also keeps other processes out: it is an insert in a further transaction,
 * which is never committed. A conflict would end that transaction with all its locks, so each call has one of its own.
 *
 * @module
 */

import { backoffMs, pause } from '../../../../shared/waiting.ts'
import { failureOf } from '../connection/classify.ts'
import type { MongoDatabase } from '../connection/database.ts'
import { Session } from '../connection/session.ts'
import { DeadlockWatch } from './deadlocks.ts'
import { type Entry, Queue, type Wait } from './queue.ts'
import { insertClaims } from './turns.ts'

/** Only the first of a queue polls. */
const POLL = { minMs: 2, maxMs: 50 }
/** A queue that never empties pauses once in so long, so that the poll of another process finds the document free. */
const STREAK_MS = 300
const YIELD_MS = 30

interface Lock {
  readonly queue: Queue
  holder: Locks | undefined
  yieldAtMs: number
}

/** The locks of a store that are held now, by name. */
export type LockTable = Map<string, Lock>
export type WaitEnd = Entry | 'deadlock'

/** The locks of one work. */
export class Locks {
  readonly #database: MongoDatabase
  readonly #table: LockTable
  readonly #held: Map<string, Lock> = new Map()
  readonly #published: Map<string, Session> = new Map()
  #queuedAt: Lock | undefined
  /** Chosen to end a deadlock between processes. */
  #mustGiveWay = false

  constructor(database: MongoDatabase, table: LockTable) {
    this.#database = database
    this.#table = table
  }

  get hasPublished(): boolean {
    return this.#published.size > 0
  }

  holds(name: string): boolean {
    return this.#held.has(name)
  }

  isBusy(name: string): boolean {
    return this.#table.has(name) && !this.#held.has(name)
  }

  /** Takes the lock in this process, if it is free. */
  hold(name: string): void {
    if (this.#table.has(name)) return
    const lock = { queue: new Queue(1), holder: this, yieldAtMs: performance.now() + STREAK_MS }
    lock.queue.tryEnter()
    this.#table.set(name, lock)
    this.#held.set(name, lock)
  }

  /** Publishes held locks. False if another process has one. After any other failure the work goes on without them. */
  async publish(all: readonly string[]): Promise<boolean> {
    const names = all.filter((name) => !this.#published.has(name))
    if (names.length === 0) return true
    const database = this.#database
    const ids = names.map((name) => `lock:${name}`)
    let own: Session | undefined
    let writing: Promise<unknown> | undefined
    try {
      own = new Session(database.db, database.answerTimeoutMs)
      writing = own.whenListed((session) => insertClaims(database, ids, session))
      await database.answer('taking a lock', async () => await writing)
      // The work may have ended meanwhile.
      if (names.every((name) => this.#held.has(name))) for (const name of names) this.#published.set(name, own)
      else await own.end()
      return true
    } catch (error) {
      await own?.end(writing)
      return failureOf(error) !== 'retry'
    }
  }

  /** Waits for the locks in this process. The work's transaction must not be open, or its documents would wait with it. */
  async queueFor(names: readonly string[], wait: Wait): Promise<WaitEnd> {
    for (const name of names.toSorted()) {
      this.hold(name)
      const lock = this.#table.get(name)
      if (lock === undefined || this.#held.has(name)) continue
      if (Locks.#firstBefore(lock) === this) return 'deadlock'
      this.#queuedAt = lock
      this.#mustGiveWay = false
      const entry = await lock.queue.enter({ ...wait, isOver: () => this.#mustGiveWay || wait.isOver() })
      this.#queuedAt = undefined
      if (entry !== 'entered') return entry === 'over' && this.#mustGiveWay ? 'deadlock' : entry
      lock.holder = this
      this.#held.set(name, lock)
      if (performance.now() < lock.yieldAtMs) continue
      await pause(YIELD_MS)
      lock.yieldAtMs = performance.now() + STREAK_MS
    }
    return 'entered'
  }

  /** Waits until it has published these held locks. */
  async pollFor(names: readonly string[], wait: Wait): Promise<WaitEnd> {
    const watch = new DeadlockWatch(this.#database)
    const wants = names.filter((name) => !this.#published.has(name))
    try {
      for (let tries = 1; !wait.isOver(); tries += 1) {
        if (await this.publish(wants)) return 'entered'
        const inCircle = watch.poll(() => ({ holds: this.#blocked(), wants }))
        const holder = inCircle === undefined ? undefined : this.#table.get(inCircle)?.holder
        if (holder === this) return 'deadlock'
        if (holder !== undefined) holder.#mustGiveWay = true
        await pause(backoffMs(tries, POLL))
      }
      return 'over'
    } finally {
      watch.end()
    }
  }

  /** Gives up these locks, unless they are published. */
  drop(names: readonly string[]): void {
    for (const name of names) {
      const lock = this.#held.get(name)
      if (lock === undefined || this.#published.has(name)) continue
      this.#held.delete(name)
      this.#leave(name, lock)
    }
  }

  /** Never rejects. The next in a queue starts after the server has freed the lock. */
  async release(): Promise<void> {
    const [held, sessions] = [[...this.#held], [...new Set(this.#published.values())]]
    this.#held.clear()
    this.#published.clear()
    if (sessions.length > 0) await Promise.all(sessions.map((own) => own.end()))
    for (const [name, lock] of held) this.#leave(name, lock)
  }

  #leave(name: string, lock: Lock): void {
    lock.holder = undefined
    lock.queue.leave()
    if (lock.queue.isEmpty) this.#table.delete(name)
  }

  /** The published locks that stay held until this work goes on. */
  #blocked(): string[] {
    const isBlocked = ([name, lock]: [string, Lock]) =>
      lock.holder !== undefined && lock.holder.#published.has(name) && Locks.#firstBefore(lock) === this
    return [...this.#table].filter(isBlocked).map(([name]) => name)
  }

  /** Follows the waiting holders to the one that is in no queue. */
  static #firstBefore({ holder }: Lock): Locks | undefined {
    return holder === undefined || holder.#queuedAt === undefined ? holder : Locks.#firstBefore(holder.#queuedAt)
  }
}
