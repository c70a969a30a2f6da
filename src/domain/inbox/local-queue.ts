/**
 * LocalQueue: the messages that a consumer holds, and which of them may start.
 *
 * Each is in one place: it waits for its turn, it waits to be handled alone, it has started, or it pauses before the next
 * try. Of several deliveries of one message one is started; the others follow when it has been let go.
 *
 * @module
 */

import type { Delivery } from '../../contracts/broker/contract.ts'
import type { Envelope } from './envelope.ts'
import { KeyQueue } from './key-queue.ts'

export interface HandHost {
  /** Something may be able to start. */
  readonly changed: () => void
  /** The claim of an item is no longer ours to renew. */
  readonly unheld: (item: Envelope) => void
}

const NOBODY: readonly Envelope[] = []

export class LocalQueue {
  readonly #host: HandHost
  /** A claimed message runs in a transaction of its own, also beside batches. */
  readonly #queue = new KeyQueue<Envelope>((item) => item.claim !== undefined)
  /** To be handled alone: redelivered by the broker, or claimed by a consumer that vanished. */
  readonly #suspects: Envelope[] = []
  /** Tried before and still holding their keys; next in line. */
  readonly #resumed: Envelope[] = []
  readonly #pauses = new Map<Envelope, NodeJS.Timeout>()
  /** What has started, by mark, and later deliveries of the same message. */
  readonly #started = new Map<string, readonly Envelope[]>()
  #followers = 0
  /** Deliveries that can still be acknowledged. */
  readonly #deliveries = new Map<Delivery, Envelope>()

  constructor(host: HandHost) {
    this.#host = host
  }

  /** Messages that wait for their turn. */
  get queued(): number {
    return this.#queue.size
  }

  get hasSuspects(): boolean {
    return this.#suspects.length > 0
  }

  /** Messages that are here and not being worked on. */
  get waiting(): number {
    return this.#queue.size + this.#suspects.length + this.#resumed.length + this.#pauses.size + this.#followers
  }

  /** Marks of what has started. */
  marks(): readonly string[] {
    return [...this.#started.keys()]
  }

  deliver(delivery: Delivery, item: Envelope): void {
    this.#deliveries.set(delivery, item)
    this.arrive([item])
  }

  arrive(items: readonly Envelope[]): void {
    for (const item of items) {
      if (item.suspect) this.#suspects.push(item)
      else this.#queue.push(item)
    }
    this.#host.changed()
  }

  /** Deliveries whose channel is gone. @returns how many of them had started. */
  lose(deliveries: readonly Delivery[]): number {
    let started = 0
    for (const delivery of deliveries) {
      const item = this.#deliveries.get(delivery)
      if (item === undefined) continue
      this.#deliveries.delete(delivery)
      item.lost = true
      if (this.#started.has(item.mark.id)) started += 1
    }
    return started
  }

  /** One that was tried before, and whose pause is over. */
  takeResumed(): Envelope | undefined {
    return this.#resumed.shift()
  }

  /** Up to `count` messages that may start now; none when nobody may. */
  take(count: number): readonly Envelope[] {
    for (;;) {
      const taken = this.#queue.take(count)
      if (taken.length === 0) return NOBODY
      const items: Envelope[] = []
      let aside: Envelope[] | undefined
      for (const item of taken) {
        if (this.#mayStart(item)) items.push(item)
        else (aside ??= []).push(item)
      }
      if (aside !== undefined) {
        const keys = new Set(items.map((item) => item.key))
        this.#queue.done(aside.filter((item) => !keys.has(item.key)))
      }
      if (items.length > 0) return items
    }
  }

  /** Up to `count` suspects that nobody has claimed, to be looked up together; they stay where they are. */
  unclaimedSuspects(count: number): readonly Envelope[] {
    return this.#suspects.slice(0, count).filter((item) => item.claim === undefined && !item.lost)
  }

  /** Takes out suspects that need not be handled. */
  dropSuspects(items: readonly Envelope[]): void {
    const gone = new Set(items)
    this.#suspects.splice(0, this.#suspects.length, ...this.#suspects.filter((item) => !gone.has(item)))
  }

  /** The next message to be handled alone. */
  takeSuspect(): Envelope | undefined {
    for (let item = this.#suspects.shift(); item !== undefined; item = this.#suspects.shift()) {
      if (this.#isOurs(item)) return item
      // It may have started before; whoever stands behind it must not wait for it.
      this.letGo([item])
    }
    return undefined
  }

  startAlone(item: Envelope): void {
    const { id } = item.mark
    if (!this.#started.has(id)) this.#started.set(id, NOBODY)
  }

  /** It is settled: its delivery is on the way to be acknowledged. */
  settled(items: readonly Envelope[]): void {
    for (const { delivery } of items) if (delivery !== undefined) this.#deliveries.delete(delivery)
    this.letGo(items)
  }

  letGo(items: readonly Envelope[]): void {
    this.#followUp(items)
    this.#queue.done(items)
  }

  /** Puts started items back, in front. */
  putBack(items: readonly Envelope[]): void {
    const alone = items.filter((item) => item.suspect)
    this.#followUp(items)
    this.#suspects.unshift(...alone)
    this.#queue.done(alone)
    this.#queue.giveBack(items.filter((item) => !item.suspect))
  }

  /** It is tried again after a pause, and keeps its key meanwhile. */
  pause(item: Envelope, ms: number): void {
    const timer = setTimeout(() => {
      this.#pauses.delete(item)
      if (item.lost && item.claim === undefined) this.letGo([item])
      else if (item.suspect) this.#suspects.push(item)
      else this.#resumed.push(item)
      this.#host.changed()
    }, ms)
    this.#pauses.set(item, timer)
  }

  /** Its claim is gone; its delivery may be there. */
  unclaim(item: Envelope): void {
    this.#host.unheld(item)
    item.claim = undefined
    item.claimLost = false
    item.suspect = true
    item.lost = item.delivery === undefined || !this.#deliveries.has(item.delivery)
  }

  /** Takes out everything that is not being worked on. */
  clear(): readonly Envelope[] {
    for (const timer of this.#pauses.values()) clearTimeout(timer)
    const items = [
      ...this.#queue.clear(),
      ...this.#suspects.splice(0),
      ...this.#resumed.splice(0),
      ...this.#pauses.keys(),
      ...[...this.#started.values()].flat(),
    ]
    this.#pauses.clear()
    for (const id of this.#started.keys()) this.#started.set(id, NOBODY)
    this.#followers = 0
    return items
  }

  /** Nothing of it can be acknowledged any more. */
  forget(): void {
    this.#deliveries.clear()
    this.#started.clear()
  }

  /** Marks the item as started, or puts it behind the one that is. */
  #mayStart(item: Envelope): boolean {
    if (!this.#isOurs(item)) return false
    if (item.suspect) {
      // Its claim was lost and its delivery was not: alone, and claimed anew.
      this.#suspects.push(item)
      this.#host.changed()
      return false
    }
    const { id } = item.mark
    const followers = this.#started.get(id)
    if (followers === undefined) {
      this.#started.set(id, NOBODY)
      return true
    }
    this.#started.set(id, [...followers, item])
    this.#followers += 1
    return false
  }

  /** Whether it is to be worked on here: by its claim, or else by its delivery. */
  #isOurs(item: Envelope): boolean {
    if (item.claim !== undefined && item.claimLost) this.unclaim(item)
    return item.claim !== undefined || !item.lost
  }

  /** Later deliveries of the same messages may go on. */
  #followUp(items: readonly Envelope[]): void {
    for (const { mark } of items) {
      const followers = this.#started.get(mark.id)
      this.#started.delete(mark.id)
      if (followers === undefined || followers.length === 0) continue
      this.#followers -= followers.length
      this.arrive(followers)
    }
  }
}
