/**
 * Names of routes in memory.
 *
 * @module
 */

import type { RouteStore } from '../../../src/contracts/store/operation/route-name-store.ts'

export class MemoryRoutes implements RouteStore {
  readonly #names: Map<string, string> = new Map()

  async names(identity: string): Promise<readonly string[]> {
    const name = this.#names.get(identity)
    return name === undefined ? [] : [name]
  }

  async add(identity: string, name: string): Promise<void> {
    if (!this.#names.has(identity)) this.#names.set(identity, name)
  }
}
