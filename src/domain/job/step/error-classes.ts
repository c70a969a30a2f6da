/**
 * Error classes: gives the stored error of a step (./stored-error.ts) its class back, so that `instanceof` decides as it did at first.
 *
 * A class is stored under its name in the option `errors`, because a bundler may change the class's own name with each build.
 *
 * @module
 */

import { asOnceError, OnceError } from '../../../shared/errors.ts'

export type ErrorClasses = Readonly<Record<string, abstract new (...args: never[]) => object>>

const BUILT_IN = { AggregateError, EvalError, OnceError, RangeError, ReferenceError, SyntaxError, TypeError, URIError }
const CLASSES_MAX = 5
const NAME_CHARS_MAX = 100

/** @throws {TypeError} */
export function checkErrorClasses(where: string, given: ErrorClasses): ErrorClasses {
  const isClass = (one: unknown) => typeof one === 'function' && typeof one.prototype === 'object'
  const isRecord = typeof given === 'object' && given !== null && !Array.isArray(given)
  if (isRecord && Object.values(given).every(isClass)) return given
  throw new TypeError(`${where} takes classes by their names, as in { OutOfStock }`)
}

/** The names of its class and of the base classes. A later deploy may name any of them. Never throws. */
export function classNamesOf(thrown: unknown, classes: ErrorClasses | undefined): string[] {
  const names: string[] = []
  try {
    let prototype: object | null = typeof thrown === 'object' && thrown !== null ? Object.getPrototypeOf(thrown) : null
    for (; !isPlain(prototype) && names.length < CLASSES_MAX; prototype = Object.getPrototypeOf(prototype)) {
      const named = Object.entries({ ...BUILT_IN, ...classes }).find(([, one]) => one.prototype === prototype)
      names.push(String(named?.[0] ?? prototype?.constructor.name).slice(0, NAME_CHARS_MAX))
    }
  } catch {
    // A proxy has thrown, and only the class is lost.
  }
  return names
}

/** The constructor does not run, so the error has no private fields. */
export function withClass(copy: object, names: readonly string[], classes: ErrorClasses | undefined): object {
  const known = names.map((name) => classOf(name, classes)).find((one) => one !== undefined)
  if (known === undefined) return copy
  Object.setPrototypeOf(copy, known.prototype as object)
  return names.includes('OnceError') ? asOnceError(copy) : copy
}

/** The name of its own class, unless `withClass` can restore that. */
export function lostClassOf(thrown: unknown, classes: ErrorClasses | undefined): string | undefined {
  const [own] = classNamesOf(thrown, classes)
  return own === undefined || classOf(own, classes)?.prototype === Object.getPrototypeOf(thrown) ? undefined : own
}

function classOf(name: string, classes: ErrorClasses | undefined): ErrorClasses[string] | undefined {
  const all: ErrorClasses = { ...BUILT_IN, ...classes }
  return Object.hasOwn(all, name) ? all[name] : undefined
}

/** By name, because a test runner may give modules their own copies of these. */
function isPlain(prototype: object | null): boolean {
  return prototype === null || ['Error', 'Object', 'Array'].includes(prototype.constructor.name)
}
