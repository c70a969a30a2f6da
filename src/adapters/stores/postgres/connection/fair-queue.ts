/**
 * Fair queue: who waits for a connection is served in turns, one of each scope after the other, so that a flood of one
 * tenant delays its own requests and not those of the others.
 *
 * @module
 */

/** Somebody who waits. The queue calls one of the two, once, unless it is removed before. */
export interface Waiter {
  readonly scope: string
  admit(): void
  /** The queue is full, and nobody has more waiting than this one's scope. */
  refuse(): void
}

export class FairQueue {
  /** By scope, each oldest first. The scope whose turn is next comes first. */
  readonly #scopes: Map<string, Waiter[]> = new Map()
  readonly #lengthMax: number
  #length = 0

  constructor(lengthMax: number) {
    this.#lengthMax = lengthMax
  }

  add(waiter: Waiter): void {
    const own = this.#scopes.get(waiter.scope)
    if (this.#length >= this.#lengthMax && !this.#makeRoom(own?.length ?? 0)) {
      waiter.refuse()
      return
    }
    this.#length += 1
    // Making room may have removed the scope's list.
    const list = this.#scopes.get(waiter.scope)
    if (list === undefined) this.#scopes.set(waiter.scope, [waiter])
    else list.push(waiter)
  }

  /** Admits the next one. false: nobody waits. */
  next(): boolean {
    const [turn] = this.#scopes
    if (turn === undefined) return false
    const [scope, list] = turn
    const waiter = list.shift()
    this.#length -= 1
    this.#scopes.delete(scope)
    if (list.length > 0) this.#scopes.set(scope, list)
    waiter?.admit()
    return true
  }

  remove(waiter: Waiter): void {
    const list = this.#scopes.get(waiter.scope)
    const place = list?.indexOf(waiter) ?? -1
    if (list === undefined || place === -1) return
    list.splice(place, 1)
    this.#length -= 1
    if (list.length === 0) this.#scopes.delete(waiter.scope)
  }

  /** Refuses the newest of the longest list, if that is longer than the newcomer's. */
  #makeRoom(ownLength: number): boolean {
    let longest: Waiter[] = []
    for (const list of this.#scopes.values()) if (list.length > longest.length) longest = list
    const newest = longest.at(-1)
    if (newest === undefined || longest.length <= ownLength) return false
    this.remove(newest)
    newest.refuse()
    return true
  }
}
