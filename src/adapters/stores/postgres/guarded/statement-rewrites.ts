/**
 * Rewrites statements that mean something else in a savepoint than in a transaction of their own.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { textOf, withText } from '../connection/callback-or-promise.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { inCode } from '../transaction/strip-literals.ts'
import { type Statements, statements } from './settings.sql.ts'

/** These statements use none of our tables, so they need no schema. */
export const settingsSql: Statements = /* @__PURE__ */ statements('')

type Queries = Pick<PgClient, 'query'>

const SESSION_LOCK = /\bpg_(try_)?advisory_lock(_shared)?\b/gi

/**
 * Turns advisory locks of the session into locks of our transaction. The application unlocks before our COMMIT, which
 * would let the next holder in while the writes are still invisible.
 */
export function withLocksKept(args: readonly unknown[]): readonly unknown[] {
  const text = textOf(args)
  if (!/advisory_lock/i.test(text)) return args
  const kept = inCode(text, (code) =>
    code.replace(SESSION_LOCK, (_, attempt = '', shared = '') => `pg_${attempt}advisory_xact_lock${shared}`),
  )
  return kept === text ? args : withText(args, kept)
}

const LISTENS = /^\s*(?:un)?listen\b/i

/** Refuses a statement that would do nothing, or something else, in the transaction of a work. */
export function refuseListening(text: string): void {
  if (!LISTENS.test(text)) return
  throw new OnceError('NOT_A_TRANSACTION', 'LISTEN was not sent: the connection belongs to a work and is given back', {
    hint: 'Run it with outside().',
  })
}

const LEVELS = ['read uncommitted', 'read committed', 'repeatable read', 'serializable']
const LEVEL = /\bisolation\s+level\s+(serializable|repeatable\s+read)\b/i
const SETS_LEVEL = /^\s*set\s+(?:local\s+)?transaction\s+(?:isolation|[a-z\s,]*\b(?:isolation|deferrable))\b/i

/** Whether a statement sets the isolation of a transaction, or DEFERRABLE. PostgreSQL refuses both in a savepoint. */
export function setsIsolation(text: string): boolean {
  return SETS_LEVEL.test(text)
}

/** Refuses an isolation that is stricter than that of our transaction, which has begun. */
export async function checkIsolation(tx: Queries, text: string): Promise<void> {
  const level = LEVEL.exec(text)?.[1]?.toLowerCase().replace(/\s+/g, ' ')
  if (level === undefined) return
  // Not a select, which would take the snapshot of the transaction earlier than the application expects.
  const { rows } = await tx.query({ text: 'show transaction_isolation' })
  const ours = String(rows[0]?.['transaction_isolation'])
  if (LEVELS.indexOf(ours) >= LEVELS.indexOf(level)) return
  throw new OnceError('NOT_A_TRANSACTION', `A transaction asks for ${level}, and the work around it is ${ours}`, {
    hint: `Give the route or the call of once.transaction the option isolation: '${level}'.`,
  })
}

const DISCARDS_ALL = /^\s*discard\s+all\s*;?\s*$/i

/**
 * PostgreSQL refuses DISCARD ALL in a transaction, but allows these parts of it.
 *
 * @returns Undefined for any other statement.
 */
export function discardInParts(text: string, hasPrepared: boolean): string | undefined {
  if (!DISCARDS_ALL.test(text)) return undefined
  const parts = 'close all; set session authorization default; reset all; discard sequences; discard temp'
  return hasPrepared ? `${parts}; ${settingsSql.deallocate().text}` : parts
}
