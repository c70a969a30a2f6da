/**
 * Round names: a name is used once in each round, and a wait begins the next round. Later uses are stored as `NAME::2`, `NAME::3`.
 *
 * No step runs beside a wait, so parallel branches cannot swap their numbers. The separator consists of characters that any
 * name may have.
 *
 * @module
 */

export class RoundNames {
  /** How many earlier rounds have used each name. */
  #uses: Map<string, number> | undefined
  #ofRound: string[] = []

  /** The name to store. A second use in one round gets the same one again. */
  storedName(name: string): string {
    return numbered(name, (this.#uses?.get(name) ?? 0) + 1)
  }

  /** The stored name of the last use in an earlier round. */
  formerName(name: string): string | undefined {
    const use = this.#uses?.get(name)
    return use === undefined ? undefined : numbered(name, use)
  }

  take(name: string): string {
    this.#ofRound.push(name)
    return this.storedName(name)
  }

  nextRound(): void {
    this.#uses ??= new Map()
    for (const name of new Set(this.#ofRound)) this.#uses.set(name, (this.#uses.get(name) ?? 0) + 1)
    this.#ofRound = []
  }
}

export function numbered(name: string, use: number): string {
  return use === 1 ? name : `${name}::${use}`
}

export function withoutNumber(name: string): string {
  return name.replace(/::\d+$/, '')
}
