/**
 * Store lack: marks the `TypeError` of a call that is right, but needs something that the store does not have.
 *
 * @module
 */

const LACK = Symbol.for('effectively-once.store-lack')

export function unsupportedByStore(error: TypeError): TypeError {
  return Object.defineProperty(error, LACK, { value: true })
}

export function isUnsupportedByStore(error: unknown): error is TypeError {
  return error instanceof TypeError && LACK in error
}
