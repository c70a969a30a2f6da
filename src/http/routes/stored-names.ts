/**
 * Route names: under which name the operations of a route are stored. The database keeps the first name of each identity
 * (./identity.ts), and every later spelling of the route uses that one.
 *
 * The identity itself is not put into the scope. The stored records have a spelling there, so their retries would run again.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { routeIdentity } from './identity.ts'

/** New operations use `name`. `former` is empty unless the route was renamed before table file 0015. */
export interface RouteName {
  readonly name: string
  readonly former: readonly string[]
}

/** Routes that one process remembers and stores. Only names with values in them come near it. */
export const ROUTES_MAX = 10_000

export class RouteNames {
  readonly #engine: Pick<Engine<unknown>, 'store'>
  readonly #known: Map<string, Promise<RouteName>> = new Map()

  constructor(engine: Pick<Engine<unknown>, 'store'>) {
    this.#engine = engine
  }

  of(operation: string): Promise<RouteName> {
    const known = this.#known.get(operation)
    if (known !== undefined) return known
    const hasRoom = this.#known.size < ROUTES_MAX
    const reading = this.#read(operation, hasRoom)
    if (!hasRoom) return reading
    this.#known.set(operation, reading)
    reading.catch(() => this.#known.delete(operation))
    return reading
  }

  async #read(operation: string, mayAdd: boolean): Promise<RouteName> {
    const { routes } = this.#engine.store
    const identity = routeIdentity(operation)
    if (routes === undefined || identity === undefined) return { name: operation, former: [] }
    const names = (await routes.names(identity)).filter((name) => routeIdentity(name) === identity)
    if (names.length === 0 && mayAdd) {
      await routes.add(identity, operation)
      return await this.#read(operation, false)
    }
    // Several names are left from before table file 0015. A route that has one of them keeps it.
    const name = names.includes(operation) ? operation : (names[0] ?? operation)
    return { name, former: names.filter((other) => other !== name) }
  }
}
