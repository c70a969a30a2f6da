/**
 * Classify: the meaning of a driver's error. One table, one test.
 *
 * @module
 */

import { isError, memberOf } from '../../../../shared/unknown-values.ts'

/**
 * - `connection`: no answer, or the server ended the session. Statements in flight are undecided.
 * - `retry`: the transaction was rolled back and a fresh one may succeed (40001, 40P01).
 * - `conflict`: a unique violation of the named constraint.
 * - `gate`: raised by our own gate (EO001 to EO005).
 * - `replica`: standby or read-only server.
 * - `schema`: our tables or functions are not there.
 * - `privilege`: the role lacks a right (42501), or row security hides rows (EO014). If a function raises that code itself, it counts as `other`.
 * - `statement`: a named statement is not known on this connection (a pooler in transaction mode).
 * - `aborted`: the transaction is already failed (25P02).
 * - `tooLarge`: raised by our own limit on outcomes (EO006).
 * - `other`: any other answer of severity ERROR: certainly not applied.
 */
export type ErrorKind =
  | 'connection'
  | 'retry'
  | 'conflict'
  | 'gate'
  | 'replica'
  | 'schema'
  | 'privilege'
  | 'statement'
  | 'aborted'
  | 'tooLarge'
  | 'other'

const BY_STATE: Readonly<Record<string, ErrorKind>> = {
  '40001': 'retry',
  '40P01': 'retry',
  '23505': 'conflict',
  EO001: 'gate',
  EO002: 'gate',
  EO003: 'gate',
  EO004: 'gate',
  // BEGIN did not run and the session is ended.
  EO007: 'connection',
  EO005: 'replica',
  '25006': 'replica',
  '42P01': 'schema',
  '3F000': 'schema',
  '42883': 'schema',
  '42703': 'schema',
  '42501': 'privilege',
  EO014: 'privilege',
  '26000': 'statement',
  '42P05': 'statement',
  '25P02': 'aborted',
  EO006: 'tooLarge',
}

/** A failure of the server that ends or refuses the session although it comes as an answer. */
const CONNECTION_STATES = /^(08...|57P0[1-5]|53300|25P03|25P04)$/

/** SQLSTATE of a driver error, when the server sent one. */
export function sqlState(error: unknown): string | undefined {
  if (typeof error !== 'object' || error === null || !('code' in error)) return undefined
  const { code } = error
  return typeof code === 'string' && /^[0-9A-Z]{5}$/.test(code) && 'severity' in error ? code : undefined
}

/** Which constraint in our schema a violation names: the application may have one of the same name. */
export function violatedConstraint(error: unknown, schema: string): string | undefined {
  return namedIn(error, 'schema') === schema ? namedIn(error, 'constraint') : undefined
}

/** A name in the server's error. postgres.js calls these members `constraint_name` and `schema_name`. */
export function namedIn(error: unknown, kind: 'constraint' | 'schema'): string | undefined {
  const name = memberOf(error, kind) ?? memberOf(error, `${kind}_name`)
  return typeof name === 'string' ? name : undefined
}

/** An error without an SQLSTATE (socket, driver time-out) or with severity FATAL or PANIC is `connection`. */
export function classify(error: unknown): ErrorKind {
  const state = sqlState(error)
  if (state === undefined) return 'connection'
  const severity = (error as { severity?: unknown }).severity
  if (severity === 'FATAL' || severity === 'PANIC' || CONNECTION_STATES.test(state)) return 'connection'
  if (state === '42501' && (error as { routine?: unknown }).routine === 'exec_stmt_raise') return 'other'
  return BY_STATE[state] ?? 'other'
}

/** SQLSTATE or system code: names the failure without values, which driver messages may hold. */
export function nameOf(error: unknown): string {
  if (typeof error !== 'object' || error === null) return 'unknown'
  if ('code' in error && typeof error.code === 'string') return error.code
  return isError(error) ? error.name : 'unknown'
}
