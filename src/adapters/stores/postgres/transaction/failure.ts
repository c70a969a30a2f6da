/**
 * Failure: whether an error of a work means a conflict or a lost connection, also if a library has wrapped it.
 *
 * @module
 */

import type { WorkFailure } from '../../../../contracts/store/operation/operation-store.ts'
import { isError } from '../../../../shared/unknown-values.ts'
import { classify, sqlState } from '../connection/classify.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { causesOf } from './library-causes.ts'

/** The transaction took longer than a limit that the application has set on its server: it would again. */
const TIME_LIMIT = '25P04'

export function failureOf(error: unknown, settings: PostgresSettings): WorkFailure {
  for (const current of causesOf(error)) {
    const state = sqlState(current)
    if (state === TIME_LIMIT) return 'other'
    if (state !== undefined) {
      const kind = classify(current)
      if (kind === 'retry') return 'retry'
      if (kind === 'statement') {
        settings.prepare = false
        return 'retry'
      }
      return kind === 'connection' ? 'connectionLost' : 'other'
    }
    if (isDriverConnectionError(current)) return 'connectionLost'
  }
  return 'other'
}

/** Takes the driver's own error, before a library has wrapped it or changed its message. */
export function isConnectionLoss(error: unknown): boolean {
  const state = sqlState(error)
  return state === undefined ? isDriverConnectionError(error) : state !== TIME_LIMIT && classify(error) === 'connection'
}

/** Codes of a socket, and those of postgres.js. */
const LOSS_CODES = /^(ECONN|EPIPE|ETIMEDOUT|EHOST|ENET|CONNECTION_(CLOSED|DESTROYED))/

/** node-postgres reports a lost connection as a plain Error or a socket error. */
function isDriverConnectionError(error: unknown): boolean {
  if (!isError(error)) return false
  if ('code' in error && typeof error.code === 'string') return LOSS_CODES.test(error.code)
  return /^(Connection terminated|Client has encountered a connection error|Client was closed)/.test(error.message)
}
