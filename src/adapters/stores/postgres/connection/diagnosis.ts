/**
 * Diagnosis: the harmless words of a driver's error, and the next step for that cause.
 *
 * Relays, workers and the command line print these hints too, so a hint mentions no idempotency key, and the pool only if
 * the pool is the cause.
 *
 * @module
 */

import { describeError } from '../../../../shared/error-name.ts'
import { wordsOf } from '../../../../shared/error-text.ts'
import { isError } from '../../../../shared/unknown-values.ts'
import { nameOf, sqlState } from './classify.ts'
import { type DatabaseAddress, isEmbedded, isUnreadable, URL_FORM } from './database-address.ts'

export interface Diagnosis {
  /** For example `database "shpo" does not exist (3D000)`. */
  readonly words: string
  readonly hint: string
}

export const SILENT_SERVER =
  'Check that host and port are those of PostgreSQL, that no firewall drops the packets, and that the server is not frozen.'
export const SLOW_SERVER = 'Look for locks and slow statements in pg_stat_activity, and check the network.'
const UNKNOWN_CAUSE = 'Check that the server is running, and read its log.'

/** Matched against the words with their code; the first match applies. PgBouncer sends 08P01 for every cause. */
const HINTS: readonly (readonly [RegExp, string])[] = [
  [/\(3D000\)|^no such database/, 'Correct the name of the database, or create it.'],
  [/client password must be|^empty password/, 'The server requires a password: add it to the connection settings.'],
  [/\(28P01\)|^(SASL|password) authentication failed/, 'Correct the password or the name of the user.'],
  [/\(53300\)|^no more connections/, 'Close other connections, or raise `max_connections` or the limit of the role.'],
  [/\(53100\)/, 'The disk of the database server is full: free some space or enlarge it.'],
  [/\(53...\)/, 'The database server lacks memory or another resource: read its log.'],
  [/\(58...\)/, 'Check the disk of the database server, and read its log.'],
  [/\(57P0[1-3]\)/, 'The server is stopping or starting, or an administrator ended the session. Try again shortly.'],
  [/\(57014\)/, 'Look for locks in pg_stat_activity, or raise `statement_timeout` for this role.'],
  [/\((55P03|40001|40P01)\)/, 'Try again; if it lasts, look for long transactions in pg_stat_activity.'],
  [/\(25P0[34]\)/, 'Shorten the transaction, or raise that time limit.'],
  [
    /(no encryption|SSL off) \(28000\)|^SSL required/,
    'If the server requires TLS, add `sslmode=verify-full` to the connection string; otherwise allow this client in pg_hba.conf.',
  ],
  [/\(28000\)/, 'Check that this user exists, has LOGIN, and is allowed in pg_hba.conf.'],
  [/\((ECONNREFUSED|ENOENT)\)/, 'Start PostgreSQL, or correct the host and the port.'],
  [/\((ENOTFOUND|EAI_AGAIN)\)/, 'Correct the host name, or check the DNS of this machine.'],
  [/\((EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|CONNECT_TIMEOUT)\)|connection timeout$|^timeout expired/, SILENT_SERVER],
  [/^The server does not support SSL/, 'Turn on TLS at the server, or set `sslmode=disable` if it is on this machine.'],
  [/\(ERR_TLS_CERT_ALTNAME_INVALID\)/, "Connect with a host name that the server's certificate contains."],
  [/\(CERT_(HAS_EXPIRED|NOT_YET_VALID)\)/, "Renew the server's certificate, or correct the clock of this machine."],
  [
    /\(\w*(SELF_SIGNED|UNABLE_TO_)\w*\)/,
    "Name the certificate of the server's authority: `sslrootcert=FILE` in the connection string.",
  ],
  [/SSL|TLS|CERT/, 'Check that the port is that of PostgreSQL, and the TLS settings of both sides.'],
  [/^Cannot use a pool after/, 'Call `pool.end()` last, after all calls and each `stop()` have finished.'],
  [/\(CONNECTION_ENDED\)/, 'Call `sql.end()` last, after all calls and each `stop()` have finished.'],
  [/^no answer within|^Query read timeout/, SLOW_SERVER],
  [
    /^Connection terminated|\((ECONNRESET|EPIPE|CONNECTION_CLOSED)\)/,
    'Check that PostgreSQL is running at this port, and whether it or a proxy was restarted.',
  ],
]

/** Node's own messages quote the address, which is part of the password if the connection string is malformed. */
const SYSTEM_ERRORS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'the connection was closed',
  EPIPE: 'the connection was closed',
  ENOTFOUND: 'the host name is unknown',
  EAI_AGAIN: 'the host name cannot be looked up',
  EHOSTUNREACH: 'the host cannot be reached',
  ENETUNREACH: 'the network cannot be reached',
  ETIMEDOUT: 'no answer',
  // Of postgres.js.
  CONNECTION_CLOSED: 'the connection was closed',
  CONNECTION_ENDED: 'sql.end() was called',
  CONNECT_TIMEOUT: 'no answer',
}

/** Fixed sentences of node-postgres and of this store, which have no code. */
const FIXED_SENTENCES =
  /^(Connection terminated|Client (has encountered|was closed)|The server does not support SSL|There was an error establishing an SSL|SASL: |Cannot use a pool after|timeout expired|Query read timeout|no answer within)/
const TLS_CODES = /CERT|^UNABLE_TO_|^ERR_(SSL|TLS)_/

export function diagnose(error: unknown, address: DatabaseAddress): Diagnosis {
  if (isUnreadable(address) && !isAnswerToStatement(error)) {
    return { words: nameOf(error), hint: `Write it as ${URL_FORM}.` }
  }
  if (isUnreadFile(error)) {
    const hint = 'Correct the path in `sslrootcert`, `sslcert` or `sslkey`.'
    return { words: `a file of the connection settings cannot be read (${nameOf(error)})`, hint }
  }
  const words = wordsFor(error)
  // The embedded database has no server to check, and its refusals bring their own advice.
  if (isEmbedded(address) && endsSession(error))
    return { words, hint: (error as { hint?: string }).hint ?? 'Then try again.' }
  return { words, hint: HINTS.find(([cause]) => cause.test(words))?.[1] ?? UNKNOWN_CAUSE }
}

function wordsFor(error: unknown): string {
  const code = nameOf(error)
  if (!isError(error)) return code
  if (FIXED_SENTENCES.test(error.message) && !('code' in error)) return error.message
  const isHarmless = endsSession(error) || TLS_CODES.test(code)
  const words = isHarmless ? error.message.trim() : (SYSTEM_ERRORS[code] ?? wordsOf(error))
  if (words !== undefined) return `${words} (${code})`
  return sqlState(error) === undefined ? describeError(error) : `an error of the server (${code})`
}

/** PL/pgSQL cannot raise such an error, so its words name only users, databases and settings. */
function endsSession(error: unknown): boolean {
  return sqlState(error) !== undefined && (error as { severity: unknown }).severity === 'FATAL'
}

function isAnswerToStatement(error: unknown): boolean {
  return sqlState(error) !== undefined && (error as { severity: unknown }).severity === 'ERROR'
}

function isUnreadFile(error: unknown): boolean {
  return isError(error) && 'syscall' in error && error.syscall === 'open'
}
