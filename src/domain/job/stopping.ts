/**
 * Stopping: why a handler is aborted when its process ends.
 *
 * @module
 */

/** Thrown through handlers when the process gives its leases back. */
export class Stopping extends Error {
  constructor() {
    super('the process gives its leases back')
    this.name = 'Stopping'
  }
}
