/**
 * The errors of the client, apart from `TypeError` for wrong arguments. Answers of the server are results, never
 * errors.
 *
 * @module
 */

/**
 * - `BODY_TOO_LARGE`: the body is larger than `bodyBytesMax`. Nothing was stored or sent.
 * - `STORAGE_FAILED`: the operation could not be stored, so it was not sent. `cause` is the error of the storage.
 * - `KEY_IN_USE`: a pending operation uses this key for another request. Nothing was sent.
 */
export type ClientErrorCode = 'BODY_TOO_LARGE' | 'STORAGE_FAILED' | 'KEY_IN_USE'

const BRAND = Symbol.for('effectively-once.ClientError')

/** An error of a call that sent nothing. Check `code` for the reason. */
export class ClientError extends Error {
  readonly code: ClientErrorCode

  constructor(code: ClientErrorCode, message: string, options: { readonly cause?: unknown } = {}) {
    super(`${message} [${code}]`, options)
    this.name = 'ClientError'
    this.code = code
    Object.defineProperty(this, BRAND, { value: true })
  }

  /** True for errors of another installed copy of the package as well. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === 'object' && value !== null && BRAND in value
  }
}
