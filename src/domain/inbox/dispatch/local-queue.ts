/**
 * Local queue: the messages that a consumer holds in memory. It has no I/O, timers or callbacks, and only the dispatcher
 * and its parts call it.
 *
 * ```text
 * add -> in line, or suspect -> take -> started -> settle
 *                                          |-> pause -> resume -> started again
 *                                          '-> putBack -> first in line
 * ```
 *
 * A started message holds its ordering key and its id. Other messages with either of them wait until it is released.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import type { WaitingClaim } from '../../../contracts/store/inbox/inbox-store.ts'
import type { Envelope } from '../message/envelope.ts'

const NO_COPIES: readonly Envelope[] = []

export class LocalQueue {
  /** The line is two stacks, because `shift` is slow on long arrays. The last element of `#front` is next. */
  #front: Envelope[] = []
  #back: Envelope[] = []
  #suspects: Envelope[] = []
  readonly #paused = new Set<Envelope>()
  readonly #resumed: Envelope[] = []
  /** Ordering keys of started messages, and the messages that wait for each. */
  readonly #keys = new Map<string, Envelope[]>()
  #waitingForKey = 0
  /** Messages that have held their key over a pause. Only their own release frees it. */
  readonly #holders = new Map<string, Envelope>()
  /** Mark ids of started messages, and later deliveries of the same message. */
  readonly #started = new Map<string, readonly Envelope[]>()
  /** Deliveries that can still be acknowledged. */
  readonly #deliveries = new Map<Delivery, Envelope>()
  /** Claims to renew, by mark id. */
  readonly #claims = new Map<string, { readonly claim: WaitingClaim; readonly bytes: number }>()
  readonly #lostClaims = new WeakSet<WaitingClaim>()

  /** Messages in line, including those that wait for their key. */
  get queued(): number {
    return this.#front.length + this.#back.length + this.#waitingForKey
  }

  get waitingForKey(): number {
    return this.#waitingForKey
  }

  get hasSuspects(): boolean {
    return this.#suspects.length > 0
  }

  get hasResumed(): boolean {
    return this.#resumed.length > 0
  }

  /** All messages that are not running. */
  get size(): number {
    const copies = [...this.#started.values()].flat().length
    return this.queued + this.#suspects.length + this.#paused.size + this.#resumed.length + copies
  }

  startedIds(): readonly string[] {
    return [...this.#started.keys()]
  }

  claims(): readonly WaitingClaim[] {
    return Array.from(this.#claims.values(), ({ claim }) => claim)
  }

  get deliveryCount(): number {
    return this.#deliveries.size
  }

  get claimCount(): number {
    return this.#claims.size
  }

  /** Size of the bodies of the claimed messages. */
  get claimedBytes(): number {
    let sum = 0
    for (const { bytes } of this.#claims.values()) sum += bytes
    return sum
  }

  add(envelope: Envelope): void {
    if (envelope.delivery !== undefined) this.#deliveries.set(envelope.delivery, envelope)
    if (envelope.claim !== undefined) this.setClaim(envelope, envelope.claim)
    this.#enqueue(envelope)
  }

  /** Starts up to `count` messages for one transaction. Several of one key may start together, in their order. (I8) */
  take(count: number): readonly Envelope[] {
    const taken: Envelope[] = []
    while (taken.length < count) {
      if (this.#front.length === 0) [this.#front, this.#back] = [this.#back.reverse(), []]
      const envelope = this.#front.pop()
      if (envelope === undefined) break
      if (this.#waitsForKey(envelope)) continue
      const alone = envelope.refusal !== undefined || (envelope.claim !== undefined && envelope.joins !== true)
      if (alone && taken.length > 0) {
        this.#front.push(envelope)
        break
      }
      if (!this.#start(envelope)) continue
      taken.push(envelope)
      if (alone) break
    }
    for (const { key } of taken) if (key !== undefined) this.#keys.set(key, [])
    return taken
  }

  /** Removes messages whose outcome is committed. @returns the deliveries to acknowledge. */
  settle(envelopes: readonly Envelope[]): readonly Delivery[] {
    const deliveries: Delivery[] = []
    for (const envelope of envelopes) {
      const { delivery } = envelope
      if (delivery !== undefined && this.#deliveries.delete(delivery)) deliveries.push(delivery)
      this.#stopRenewing(envelope)
      this.#release(envelope)
    }
    return deliveries
  }

  /** Puts started messages first in line again, in their order. */
  putBack(envelopes: readonly Envelope[]): void {
    for (const envelope of envelopes) this.#release(envelope)
    this.#putFirst(envelopes)
  }

  /** The message keeps its key and its id during the pause. */
  pause(envelope: Envelope): void {
    this.#paused.add(envelope)
    const { key } = envelope
    if (key === undefined || this.#holders.has(key)) return
    this.#holders.set(key, envelope)
    // A suspect starts without the key, and another message of a batch may have released it.
    if (!this.#keys.has(key)) this.#keys.set(key, [])
  }

  resume(envelope: Envelope): void {
    this.#paused.delete(envelope)
    if (!this.#isOurs(envelope)) this.#release(envelope)
    else if (envelope.suspect) this.#suspects.push(envelope)
    else this.#resumed.push(envelope)
  }

  takeResumed(): readonly Envelope[] {
    return this.#resumed.splice(0, 1)
  }

  // ---- suspects

  /** A suspect waits for a paused message of its key. That one is only in memory, so the gate cannot see it. (I8) */
  takeSuspect(): Envelope | undefined {
    for (let envelope = this.#suspects.shift(); envelope !== undefined; envelope = this.#suspects.shift()) {
      if (this.#isHeldByOther(envelope) && this.#waitsForKey(envelope)) continue
      if (this.#isOurs(envelope)) return this.startSuspect(envelope)
      // It may have started before a pause, and then others are waiting for it.
      this.#release(envelope)
    }
    return undefined
  }

  /** Also takes a suspect straight from the store: its attempt is counted already, so no other may run before it. */
  startSuspect(envelope: Envelope): Envelope {
    if (envelope.claim !== undefined) this.setClaim(envelope, envelope.claim)
    if (!this.#started.has(envelope.mark.id)) this.#started.set(envelope.mark.id, NO_COPIES)
    return envelope
  }

  /** The unclaimed ones among the next `count` suspects. They stay in the queue. */
  peekSuspects(count: number): readonly Envelope[] {
    return this.#suspects.slice(0, count).filter((envelope) => envelope.claim === undefined && this.#isOurs(envelope))
  }

  removeSuspects(envelopes: readonly Envelope[]): void {
    const removed = new Set(envelopes)
    this.#suspects = this.#suspects.filter((envelope) => !removed.has(envelope))
  }

  // ---- claims and lost deliveries

  setClaim(envelope: Envelope, claim: WaitingClaim): void {
    envelope.claim = claim
    envelope.message.attempt = claim.attempts
    this.#claims.set(claim.id, { claim, bytes: envelope.message.bytes.length })
  }

  /** If the message still has its delivery, it runs as a suspect, which claims it again. */
  dropClaim(envelope: Envelope): void {
    this.#stopRenewing(envelope)
    envelope.claim = undefined
    envelope.suspect = true
  }

  /** No message starts under these claims. One that is running already fails at its COMMIT. */
  loseClaims(claims: readonly WaitingClaim[]): void {
    for (const claim of claims) this.#lostClaims.add(claim)
  }

  /** Removes the messages in line whose claims have this owner, or only those of one key. @returns those claims. */
  dropInLine(owner: string, ofKey?: string): readonly WaitingClaim[] {
    const claims: WaitingClaim[] = []
    const stays = (envelope: Envelope) => {
      if (envelope.claim?.owner !== owner || (ofKey !== undefined && envelope.key !== ofKey)) return true
      claims.push(envelope.claim)
      this.#stopRenewing(envelope)
      return false
    }
    for (const [key, waiting] of this.#keys) if (waiting.length > 0) this.#keys.set(key, waiting.filter(stays))
    this.#waitingForKey -= claims.length
    this.#front = this.#front.filter(stays)
    this.#back = this.#back.filter(stays)
    return claims
  }

  holds(delivery: Delivery): boolean {
    return this.#deliveries.has(delivery)
  }

  /** Their channel is gone, so the broker delivers them again. @returns how many of them had started. */
  loseDeliveries(deliveries: readonly Delivery[]): number {
    let started = 0
    for (const delivery of deliveries) {
      const envelope = this.#deliveries.get(delivery)
      this.#deliveries.delete(delivery)
      if (envelope !== undefined && this.#started.has(envelope.mark.id)) started += 1
    }
    return started
  }

  /** Removes and returns all messages that are not running. */
  clear(): readonly Envelope[] {
    const lists = [this.#front, this.#back, this.#suspects, this.#resumed, ...this.#keys.values()]
    const removed = [...lists.map((list) => list.splice(0)), ...this.#paused, ...this.#started.values()].flat()
    this.#paused.clear()
    this.#waitingForKey = 0
    for (const id of this.#started.keys()) this.#started.set(id, NO_COPIES)
    for (const { delivery } of removed) if (delivery !== undefined) this.#deliveries.delete(delivery)
    return removed
  }

  #enqueue(envelope: Envelope): void {
    if (envelope.suspect) this.#suspects.push(envelope)
    else this.#back.push(envelope)
  }

  #waitsForKey(envelope: Envelope): boolean {
    const waiting = envelope.key === undefined ? undefined : this.#keys.get(envelope.key)
    if (waiting === undefined) return false
    waiting.push(envelope)
    this.#waitingForKey += 1
    return true
  }

  #isHeldByOther(envelope: Envelope): boolean {
    const holder = envelope.key === undefined ? undefined : this.#holders.get(envelope.key)
    return holder !== undefined && holder !== envelope
  }

  /** False if the message is no longer ours, has become a suspect, or must wait for an earlier delivery of itself. */
  #start(envelope: Envelope): boolean {
    if (!this.#isOurs(envelope)) return false
    if (envelope.suspect) {
      this.#suspects.push(envelope)
      return false
    }
    const copies = this.#started.get(envelope.mark.id)
    this.#started.set(envelope.mark.id, copies === undefined ? NO_COPIES : [...copies, envelope])
    return copies === undefined
  }

  /** A message may only run here while it has a claim or a delivery. Drops a claim that was lost. */
  #isOurs(envelope: Envelope): boolean {
    if (envelope.claim !== undefined && this.#lostClaims.has(envelope.claim)) this.dropClaim(envelope)
    return envelope.claim !== undefined || (envelope.delivery !== undefined && this.#deliveries.has(envelope.delivery))
  }

  #stopRenewing({ claim }: Envelope): void {
    if (claim !== undefined && this.#claims.get(claim.id)?.claim === claim) this.#claims.delete(claim.id)
  }

  /** Frees the id and the key. Messages that waited for the key go first, so later ones cannot overtake them. */
  #release(released: Envelope): void {
    const { mark, key } = released
    for (const copy of this.#started.get(mark.id) ?? NO_COPIES) this.#enqueue(copy)
    this.#started.delete(mark.id)
    if (key === undefined || this.#isHeldByOther(released)) return
    const waiting = this.#keys.get(key) ?? []
    this.#holders.delete(key)
    this.#keys.delete(key)
    this.#waitingForKey -= waiting.length
    this.#putFirst(waiting)
  }

  #putFirst(envelopes: readonly Envelope[]): void {
    for (const envelope of envelopes.toReversed()) {
      if (envelope.suspect) this.#suspects.unshift(envelope)
      else this.#front.push(envelope)
    }
  }
}
