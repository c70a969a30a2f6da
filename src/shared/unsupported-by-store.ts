/**
 * Unsupported by the store: tags the `TypeError` of a call that is right, but needs something that the store does not have.
 *
 * @module
 */

const UNSUPPORTED = Symbol.for('effectively-once.store-lack')

export function unsupportedByStore(error: TypeError): TypeError {
  return Object.defineProperty(error, UNSUPPORTED, { value: true })
}

export function isUnsupportedByStore(error: unknown): error is TypeError {
  return error instanceof TypeError && UNSUPPORTED in error
}
