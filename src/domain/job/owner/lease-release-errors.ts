/**
 * Lease release errors: the ends of an attempt that give the lease back and count no failure.
 *
 * @module
 */

/** Thrown through handlers when the process gives its leases back. */
export class Stopping extends Error {
  /** Stored with the operation. */
  readonly reason: string

  constructor(reason = 'stopping') {
    super('the process is stopping and releases its operations')
    this.name = 'Stopping'
    this.reason = reason
  }
}

/** Thrown in place of the error with which a handler returns its job to its runner. */
export class PutBack extends Error {
  constructor(cause: unknown) {
    super('the handler put its job back', { cause })
    this.name = 'PutBack'
  }
}
