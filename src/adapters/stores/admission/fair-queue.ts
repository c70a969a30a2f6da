/**
 * Fair queue: waiting callers are served in turns, one of each scope after the other. A flood from one
 * tenant therefore delays only its own requests.
 *
 * @module
 */

export interface Waiter {
  readonly scope: string
  /** Called if the queue is full and no scope has more waiters than this one's. */
  refuse(): void
}

/** Up to this many scopes, and waiters of one scope, always keep their order. */
const FEW = 16
const NEW_SCOPES_MAX = 128

export class FairQueue<W extends Waiter> {
  /** By scope, each oldest first. The scope whose turn is next comes first. */
  readonly #scopes: Map<string, W[]> = new Map()
  /** The lists of the scopes that joined many others, newest last. Some are empty by now. */
  readonly #newScopes: W[][] = []
  readonly #lengthMax: number
  #length = 0

  constructor(lengthMax: number) {
    this.#lengthMax = lengthMax
  }

  add(waiter: W): void {
    const own = this.#scopes.get(waiter.scope)
    if (this.#length >= this.#lengthMax && !this.#makeRoom(own?.length ?? 0)) {
      waiter.refuse()
      return
    }
    this.#length += 1
    // Making room may have removed the scope's list.
    const list = this.#scopes.get(waiter.scope)
    if (list === undefined) this.#addScope(waiter)
    else list.push(waiter)
  }

  /** The waiter whose turn is next. */
  get first(): W | undefined {
    return this.#length === 0 ? undefined : this.#scopes.values().next().value?.[0]
  }

  /** In a crowd, a recent waiter. A scope with many waiters still gets only its own turn. */
  get newest(): W | undefined {
    while (this.#newScopes.at(-1)?.length === 0) this.#newScopes.pop()
    const newScope = this.#scopes.size > FEW ? this.#newScopes.at(-1) : undefined
    const list = newScope ?? this.#scopes.values().next().value ?? []
    return list.length > FEW ? list.at(-1) : list[0]
  }

  /** Removes `first` or `newest`, and moves its scope to the end. */
  take(waiter: W | undefined = this.first): W | undefined {
    const list = waiter && this.#scopes.get(waiter.scope)
    if (list === undefined || waiter === undefined) return undefined
    if (list[0] === waiter) list.shift()
    else list.pop()
    if (this.#newScopes.at(-1) === list) this.#newScopes.pop()
    this.#length -= 1
    if (list.length === 0 || this.#scopes.size > 1) this.#scopes.delete(waiter.scope)
    if (list.length > 0) this.#scopes.set(waiter.scope, list)
    return waiter
  }

  remove(waiter: W): void {
    const list = this.#scopes.get(waiter.scope)
    const place = list?.indexOf(waiter) ?? -1
    if (list === undefined || place === -1) return
    list.splice(place, 1)
    this.#length -= 1
    if (list.length === 0) this.#scopes.delete(waiter.scope)
  }

  #addScope(waiter: W): void {
    const list = [waiter]
    this.#scopes.set(waiter.scope, list)
    if (this.#scopes.size > FEW && this.#newScopes.push(list) > NEW_SCOPES_MAX) this.#newScopes.shift()
  }

  /** Refuses the newest of the longest list, if that is longer than the newcomer's. */
  #makeRoom(ownLength: number): boolean {
    let longest: W[] = []
    for (const list of this.#scopes.values()) if (list.length > longest.length) longest = list
    const newest = longest.at(-1)
    if (newest === undefined || longest.length <= ownLength) return false
    this.remove(newest)
    newest.refuse()
    return true
  }
}
