/**
 * Unprocessable: the error that a handler throws for a message that can never be applied.
 *
 * @module
 */

const BRAND = Symbol.for('effectively-once.Unprocessable')

/** An error that sends a message to quarantine at once. Made by `unprocessable`. */
export class Unprocessable extends Error {
  override readonly name = 'Unprocessable'

  constructor(reason: string, options?: { readonly cause?: unknown }) {
    super(reason, options)
    Object.defineProperty(this, BRAND, { value: true })
  }

  /** True for errors of another installed copy of the package as well. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === 'object' && value !== null && BRAND in value
  }
}

/**
 * Returns an error for a message that can never be processed, for example because it is invalid. Throw it from a
 * handler: the writes are rolled back, and the message goes to quarantine with `reason` instead of being tried again.
 *
 * @example
 * if (!isOrder(message.body)) throw unprocessable('not an order')
 */
export function unprocessable(reason: string, options?: { readonly cause?: unknown }): Unprocessable {
  return new Unprocessable(reason, options)
}
