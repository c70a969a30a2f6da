/**
 * Error classes: gives the stored error of a step (./stored-error.ts) its class back, so that `instanceof` decides as it did at first.
 *
 * A class is stored under its name in the option `errors`, because a bundler may change the class's own name with each build.
 *
 * @module
 */

import { asOnceError, OnceError } from '../../../shared/errors.ts'

export type ErrorClasses = Readonly<Record<string, abstract new (...args: never[]) => object>>

export interface StoredClass {
  /** Of the class and its base classes. A later deploy may name any of them. */
  readonly names: readonly string[]
  /** The first of them that the kind knew when it stored the error. */
  readonly restored?: string | undefined
}

const BUILT_IN = {
  Error,
  AggregateError,
  EvalError,
  OnceError,
  RangeError,
  ReferenceError,
  SyntaxError,
  TypeError,
  URIError,
}
const CLASSES_MAX = 6
const CAUSES_MAX = 4
const NAME_CHARS_MAX = 100

/** @throws {TypeError} */
export function checkErrorClasses(where: string, given: ErrorClasses): ErrorClasses {
  const isClass = (one: unknown) => typeof one === 'function' && typeof one.prototype === 'object'
  const isRecord = typeof given === 'object' && given !== null && !Array.isArray(given)
  if (isRecord && Object.values(given).every(isClass)) return given
  throw new TypeError(`${where} takes classes by their names, as in { OutOfStock }`)
}

/** One entry for the error, and one for each `cause` below it. Empty if none has a class to restore. Never throws. */
export function storedClassesOf(thrown: unknown, named: ErrorClasses | undefined): StoredClass[] {
  const all: ErrorClasses = { ...BUILT_IN, ...named }
  const stored: StoredClass[] = []
  try {
    for (const error of chainOf(thrown)) {
      const names = namesOf(error, all)
      stored.push({ names, restored: names.find((name) => Object.hasOwn(all, name)) })
    }
  } catch {
    // A getter or a proxy has thrown, and only the further classes are lost.
  }
  // A stored error is an `Error` anyway.
  return stored.length === 1 && (stored[0]?.names[0] ?? 'Error') === 'Error' ? [] : stored
}

/**
 * No constructor runs, so the errors have no private fields.
 *
 * @throws {OnceError} STEP_CHANGED if a deploy has removed a name, because the handler would decide in another way.
 */
export function restoreClasses(copy: unknown, stored: readonly StoredClass[], named: ErrorClasses | undefined): void {
  const all: ErrorClasses = { ...BUILT_IN, ...named }
  for (const [depth, error] of chainOf(copy).entries()) {
    const { names = [], restored } = stored[depth] ?? {}
    if (restored !== undefined && !Object.hasOwn(all, restored)) {
      const hint = `Keep that name in errors of once.define, also for a renamed class: { ${restored}: NewClass }.`
      throw new OnceError('STEP_CHANGED', `the stored error of a step has the class ${restored}`, { hint })
    }
    const known = names.find((name) => Object.hasOwn(all, name))
    if (known !== undefined) Object.setPrototypeOf(error, all[known]?.prototype as object)
    if (names.includes('OnceError')) asOnceError(error)
  }
}

/** The first class of the error or its causes that `restoreClasses` cannot give back. */
export function lostClassOf(thrown: unknown, named: ErrorClasses | undefined): string | undefined {
  return storedClassesOf(thrown, named).find(({ names, restored }) => names[0] !== restored)?.names[0]
}

function chainOf(thrown: unknown): object[] {
  const chain: object[] = []
  for (let one = thrown; typeof one === 'object' && one !== null && chain.length < CAUSES_MAX;) {
    chain.push(one)
    one = Reflect.get(one, 'cause')
  }
  return chain
}

/** The end of the chain is known by its name, because a test runner may give modules their own copies of the built-in classes. */
function namesOf(error: object, all: ErrorClasses): string[] {
  const names: string[] = []
  let prototype: object | null = Object.getPrototypeOf(error)
  for (; prototype !== null && names.length < CLASSES_MAX; prototype = Object.getPrototypeOf(prototype)) {
    const name = Object.keys(all).findLast((one) => all[one]?.prototype === prototype) ?? prototype.constructor.name
    if (name === 'Object' || name === 'Array') break
    names.push(String(name).slice(0, NAME_CHARS_MAX))
  }
  return names
}
