/**
 * Locks: they outlast the rollback of a transaction, so its documents are unchanged when it starts again.
 *
 * In the process a lock is a queue. A *published* lock also keeps other processes out: it is an insert in a further transaction,
 * which is never committed. A conflict would end that transaction with all its locks, so each call has one of its own.
 *
 * @module
 */

import { randomUUID } from '../../../../shared/crypto.ts'
import { backoffMs, pause } from '../../../../shared/waiting.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { failureOf } from '../connection/classify.ts'
import { Session } from '../connection/start-commit-abort.ts'
import { insertClaims } from '../operation/take-key.ts'
import type { Poll, WaitList } from './cross-process-wait-list.ts'
import { type Blocked, isPromised, withInheritedAge } from './precedence.ts'
import { type Entry, Queue, type Wait } from './queue.ts'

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

/** What the locks of one store share. */
export interface LockRoom {
  readonly database: MongoDatabase
  /** The locks that are held now, by name. */
  readonly table: Map<string, Lock>
  readonly waitList: WaitList
}

export type WaitEnd = Entry | 'deadlock'

/** The locks of one work. */
export class Locks {
  readonly #database: MongoDatabase
  readonly #table: Map<string, Lock>
  readonly #waitList: WaitList
  readonly #sinceMs: number
  readonly #held: Map<string, Lock> = new Map()
  readonly #published: Map<string, Session> = new Map()
  #unpublishing: Promise<unknown> | undefined
  #queuedAt: Lock | undefined
  #hasWaited = false
  /** Chosen to end a deadlock between processes. */
  #mustGiveWay = false

  /** @param sinceMs - The start of the work. */
  constructor({ database, table, waitList }: LockRoom, sinceMs: number) {
    this.#database = database
    this.#table = table
    this.#waitList = waitList
    this.#sinceMs = sinceMs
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

  /** Whether an older work of another process polls for one of these locks. */
  arePromised(names: readonly string[]): boolean {
    return isPromised(this.#unpublished(names), this.#sinceMs, this.#waitList.others)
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
    const names = this.#unpublished(all)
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
      const isOver = () => this.#mustGiveWay || wait.isOver()
      const entry = await this.#waitList.during(lock.queue.enter({ ...wait, isOver }, this.#hasWaited))
      this.#hasWaited = true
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
  pollFor(names: readonly string[], wait: Wait): Promise<WaitEnd> {
    const [id, wants] = [randomUUID(), this.#unpublished(names)]
    const poll: Poll = {
      describe: () => ({ id, wants, ...this.#blocked() }),
      onDeadlock: (name) => this.#makeWay(name),
    }
    this.#hasWaited = true
    this.#mustGiveWay = false
    return this.#waitList.during(this.#poll(wants, poll, wait), poll)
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

  /** Frees the locks for other processes. */
  unpublish(): void {
    if (this.#published.size === 0) return
    this.#unpublishing = Promise.all([...new Set(this.#published.values())].map((own) => own.end()))
    this.#published.clear()
  }

  /** Never rejects. The next in a queue starts after the server has freed the lock. */
  async release(): Promise<void> {
    const held = [...this.#held]
    this.#held.clear()
    this.unpublish()
    if (this.#unpublishing !== undefined) await this.#unpublishing
    for (const [name, lock] of held) this.#leave(name, lock)
  }

  async #poll(wants: readonly string[], poll: Poll, wait: Wait): Promise<WaitEnd> {
    for (let tries = 1; !wait.isOver(); tries += 1) {
      const { others } = this.#waitList
      const letsPass =
        this.arePromised(wants) && isPromised(wants, withInheritedAge(poll.describe(), others).sinceMs, others)
      if (!letsPass && (await this.publish(wants))) return 'entered'
      if (this.#mustGiveWay) return 'deadlock'
      await pause(backoffMs(tries, POLL))
    }
    return 'over'
  }

  #unpublished(names: readonly string[]): string[] {
    return names.filter((name) => !this.#published.has(name))
  }

  #makeWay(name: string): void {
    const holder = this.#table.get(name)?.holder
    if (holder !== undefined) holder.#mustGiveWay = true
  }

  #leave(name: string, lock: Lock): void {
    lock.holder = undefined
    lock.queue.leave()
    if (lock.queue.isEmpty) this.#table.delete(name)
  }

  /** The part of this process that waits until this work goes on. */
  #blocked(): Pick<Blocked, 'holds' | 'sinceMs'> {
    const holds: string[] = []
    let sinceMs = this.#sinceMs
    for (const [name, lock] of this.#table) {
      if (lock.holder === undefined || Locks.#firstBefore(lock) !== this) continue
      if (lock.holder.#published.has(name)) holds.push(name)
      sinceMs = Math.min(sinceMs, lock.holder.#sinceMs)
    }
    return { holds, sinceMs }
  }

  /** Follows the waiting holders to the one that is in no queue. */
  static #firstBefore({ holder }: Lock): Locks | undefined {
    return holder === undefined || holder.#queuedAt === undefined ? holder : Locks.#firstBefore(holder.#queuedAt)
  }
}
