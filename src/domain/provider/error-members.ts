/**
 * Error members: reads a value of a client, which can have any shape.
 *
 * @module
 */

import { isError, memberOf } from '../../shared/unknown-values.ts'

const CAUSES_MAX = 8

/** The member may be a getter. One that throws has no value, and the rejection of a promise that it makes must not end the process. */
export function readMember(value: unknown, name: string): unknown {
  try {
    const found = memberOf(value, name)
    if (found instanceof Promise) found.catch(() => {})
    return found
  } catch {
    return undefined
  }
}

export function objectAt(value: unknown, name: string): object | undefined {
  const found = readMember(value, name)
  return typeof found === 'object' && found !== null ? found : undefined
}

/** Empty for any other type. */
export function textAt(value: unknown, name: string): string {
  const text = readMember(value, name)
  return typeof text === 'string' ? text : ''
}

/** The first of these members that is a number, if it is an HTTP status. */
export function statusAt(value: unknown, ...names: readonly string[]): number | undefined {
  const found = names.map((name) => readMember(value, name)).find((status) => typeof status === 'number')
  return typeof found === 'number' && Number.isInteger(found) && found >= 100 && found <= 599 ? found : undefined
}

/** The error and those that it wraps, from the outside. Each client has its own name for the wrapped one. */
export function chainOf(thrown: unknown): readonly object[] {
  const chain: object[] = []
  for (let error = thrown; typeof error === 'object' && error !== null && chain.length < CAUSES_MAX;) {
    chain.push(error)
    error = objectAt(error, 'cause') ?? objectAt(error, 'detail') ?? Object.values(error).find(isError)
  }
  return chain
}
