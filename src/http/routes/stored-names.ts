/**
 * Route names: under which name the operations of a route are stored. The database keeps the first name of each identity
 * (./identity.ts), and every later spelling of the route uses that one.
 *
 * The identity itself is not put into the scope. Releases before table file 0015 use the spelling, so during a rolling deploy
 * they would neither meet the locks nor find the records of newer processes, and would run a retry again.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { isOnceError } from '../../shared/errors.ts'
import { outageOf } from '../reports/outage.ts'
import { routeIdentity } from './identity.ts'

/** New operations use `name`. `former` is empty unless the route was renamed before table file 0015. */
export interface RouteName {
  readonly name: string
  readonly former: readonly string[]
}

/** Routes that one process remembers and stores. Only names with values in them come near it. */
export const ROUTES_MAX = 10_000
/** How soon the table is read again after it was missing, milliseconds. */
const READ_AGAIN_MS = 10_000

export class RouteNames {
  readonly #engine: Pick<Engine<unknown>, 'store' | 'reporter'>
  readonly #known: Map<string, RouteName | Promise<RouteName>> = new Map()

  constructor(engine: Pick<Engine<unknown>, 'store' | 'reporter'>) {
    this.#engine = engine
  }

  /** A promise only until the name is known. */
  of(operation: string): RouteName | Promise<RouteName> {
    const known = this.#known.get(operation)
    if (known !== undefined) return known
    const hasRoom = this.#known.size < ROUTES_MAX
    const reading = this.#read(operation, hasRoom).catch((error: unknown) => this.#withoutTable(operation, error))
    if (!hasRoom) return reading
    this.#known.set(operation, reading)
    reading.then(
      (name) => this.#known.set(operation, name),
      () => this.#known.delete(operation),
    )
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
    // Processes of an older release with the same code use this spelling.
    const name = names.includes(operation) ? operation : (names[0] ?? operation)
    return { name, former: names.filter((other) => other !== name) }
  }

  /** Code may be deployed before `migrate` has run. Until then a route has the name that it had in earlier releases. */
  #withoutTable(operation: string, error: unknown): RouteName {
    if (!isOnceError(error, 'SCHEMA_MISSING')) throw error
    const message = `A route that is renamed now forgets its keys. ${error.message}`
    outageOf(this.#engine.reporter).reportIfServed('route-names-missing', message)
    setTimeout(() => this.#known.delete(operation), READ_AGAIN_MS).unref()
    return { name: operation, former: [] }
  }
}
