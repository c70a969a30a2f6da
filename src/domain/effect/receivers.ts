/**
 * Receivers: servers that tenants run, as for outgoing webhooks. Their failures say nothing about our code, our keys or other
 * tenants, unless many fail together.
 *
 * @module
 */

import type { Reporter } from '../../shared/reporter.ts'

/** The member of an effect's options that holds its `Receiver`. */
export const RECEIVER: unique symbol = /* @__PURE__ */ Symbol.for('effectively-once.receiver')

export interface Receiver {
  readonly origin: string
  /** False for a fault of the calling code. */
  hasCaused(error: unknown): boolean
}

/** `one`: the trouble is the tenant's. `many`: it is probably our network or our signatures. */
export type FailingReceivers = 'one' | 'many'

const MANY = 5

/** The origins that have failed since any receiver last accepted a call. */
const failing = /* @__PURE__ */ new WeakMap<Reporter, Set<string>>()

export function noteReceiverFailure(reporter: Reporter, { origin }: Receiver): FailingReceivers {
  const origins = failing.get(reporter) ?? new Set<string>()
  if (origins.size < MANY) failing.set(reporter, origins.add(origin))
  return origins.size < MANY ? 'one' : 'many'
}

export function noteReceiverSuccess(reporter: Reporter): void {
  failing.delete(reporter)
}
