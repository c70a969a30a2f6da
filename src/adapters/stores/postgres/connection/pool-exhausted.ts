/**
 * The errors for a caller that got no connection. An exhausted pool and a server that never answers both end in a
 * time-out but need opposite remedies, so the state of the pool's clients decides.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { isError } from '../../../../shared/unknown-values.ts'
import { poolMax } from '../options.ts'
import { serverAt } from './database-address.ts'
import { SILENT_SERVER } from './diagnosis.ts'
import { notConnected } from './errors.ts'
import { holdersOf } from './pool-holders.ts'
import { clientsOf } from './wire/pool-clients.ts'

/** The message of pg-pool if a caller has waited in its queue for `connectionTimeoutMillis`. */
const QUEUE_TIMEOUT = 'timeout exceeded when trying to connect'
/** Consumers and workers get it too, and they retry by themselves. */
const RAISE_LIMIT = 'A retry is safe. If this happens often, shorten the transactions or raise that limit.'

/** False for a pool without the counts of pg-pool. */
export function isExhausted(pool: object): boolean {
  return Reflect.get(pool, 'idleCount') === 0 && Reflect.get(pool, 'totalCount') === poolMax(pool)
}

/** The pool's `connect` failed. */
export function poolFailed(pool: object, cause: unknown): OnceError {
  const hasWaited = isError(cause) && cause.message === QUEUE_TIMEOUT
  return hasWaited ? poolTimedOut(pool, 'connectionTimeoutMillis', cause) : notConnected(cause, { pool })
}

/** @param limit - The time limit in words. */
export function poolTimedOut(pool: object, limit: string, cause?: unknown): OnceError {
  const unavailable = (message: string, hint: string) => new OnceError('STORE_UNAVAILABLE', message, { cause, hint })
  const server = serverAt({ pool })
  const { connecting, connected } = clientsOf(pool)
  if (connecting > 0) return unavailable(`Cannot connect to ${server}: no answer within ${limit}`, SILENT_SERVER)
  const message = `The pool gave no connection to ${server} within ${limit}`
  if (connected < poolMax(pool)) {
    return unavailable(message, 'Check that the server answers, and that the application releases its clients.')
  }
  return unavailable(
    `${message}: all its connections are in use (max: ${connected})`,
    holdersOf(pool, connected) ??
      'Call `release()` on every client from `pool.connect()`, shorten slow queries, or raise `max` of the pool.',
  )
}

/** One of the store's own limits was reached. Raising it does not help if the server accepts no connection. */
export function tooBusy(pool: object, limitReached: string, hint: string = RAISE_LIMIT): OnceError {
  const message = `${limitReached} on ${serverAt({ pool })}`
  const { connecting, connected } = clientsOf(pool)
  if (connecting <= connected) return new OnceError('TOO_BUSY', message, { hint })
  return new OnceError('TOO_BUSY', `${message}, which has not answered the attempts to connect`, {
    hint: SILENT_SERVER,
  })
}
