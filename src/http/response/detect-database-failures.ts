/**
 * Detect database failures: finds the failures of the database among the errors and responses of a handler.
 *
 * @module
 */

import { Suspended } from '../../domain/effect/suspended.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { ERRORS, type ErrorCode, isOnceError, OnceError } from '../../shared/errors.ts'
import { isError } from '../../shared/unknown-values.ts'
import type { Exchange, GuardAnswer } from '../exchange.ts'
import { OUTAGE_CODES } from '../reports/outage.ts'
import { isProblem } from './problem.ts'

const STORE_CODES: readonly ErrorCode[] = [...OUTAGE_CODES, 'COMMIT_UNRESOLVED', 'TOO_BUSY']
const CAUSES_DEPTH_MAX = 4
const DISK_FULL = '53100'
/** SQLSTATEs of a statement in a transaction that has failed already, and of a cancelled one. */
const CUT_OFF: readonly unknown[] = ['25P02', '57014']

/** A full disk refuses the commit with the driver's own error. */
export function fullDiskError(cause: unknown): OnceError | undefined {
  if (!isError(cause) || Reflect.get(cause, 'code') !== DISK_FULL) return undefined
  const hint = 'Free space on the database server, then retry with the same key.'
  return new OnceError('STORE_UNAVAILABLE', `The disk of the database is full (${DISK_FULL})`, { cause, hint })
}

/** Whether a handler has failed only because the guard or the database had ended its work. */
export function isConsequence(engine: Engine<unknown>, error: unknown, depth = 0): boolean {
  if (typeof error !== 'object' || error === null || depth > CAUSES_DEPTH_MAX) return false
  if (isOnceError(error) || error instanceof Suspended) return true
  const { code, cause, syscall } = error as Record<string, unknown>
  // The transaction had its connection, so this one was to another service.
  if (syscall === 'connect') return false
  if (cause !== undefined) return isConsequence(engine, cause, depth + 1)
  return code === DISK_FULL || CUT_OFF.includes(code) || engine.store.operations.failureOf(error) !== 'other'
}

/**
 * Throws the error of the store that the handler's 5xx response quotes, so that the caller gets the refusal for it. Error handlers,
 * such as the default one of Fastify, copy the message into the body, and middleware never sees the error itself.
 */
export function throwIfResponseShowsStoreError(
  exchange: Pick<Exchange<unknown, unknown>, 'produced'>,
  answer: GuardAnswer,
): void {
  if (answer.kind === 'instead' && (answer.response.status < 500 || isProblem(answer.response))) return
  const produced = exchange.produced?.()
  if (produced?.kind !== 'whole' || produced.response.status < 500) return
  const text = Buffer.from(produced.response.body).toString('utf8')
  const code = STORE_CODES.find((one) => text.includes(` [${one}]`))
  if (code) throw new OnceError(code, `A handler failed. ${ERRORS[code].when}`, { cause: new Error(text) })
}
