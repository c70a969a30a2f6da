/**
 * Errors of the store: turns a driver's error into the caller's. The text names the server, the database and the role,
 * never a password or a value of a statement.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { SCHEMA_DEFAULT } from '../../../../shared/identifier.ts'
import { classify, nameOf, sqlState } from './classify.ts'
import { databaseAt, databaseOf, type Place, roleOf, serverAt } from './place.ts'

/**
 * The error for an act of a person: when its answer is missing, it may have been done.
 *
 * @returns COMMIT_UNRESOLVED where the answer is missing, else as {@link toStoreError}.
 */
export function actError(error: unknown, doing: string, place: Place): unknown {
  // One of ours: no connection was had, so nothing was sent. A TypeError: a value that cannot be sent.
  const sent = !(error instanceof OnceError || error instanceof TypeError)
  if (!sent || classify(error) !== 'connection') return toStoreError(error, doing, place)
  const message = `No answer from ${serverAt(place)} while ${doing} (${nameOf(error)}), so it may have been done or not`
  return new OnceError('COMMIT_UNRESOLVED', message, { cause: error, hint: 'Do it again; that is safe.' })
}

/** The error a caller gets for one of OUR statements: mapped to a code where the table has one, else as it is. */
export function toOnceError(error: unknown, doing: string, place: Place): unknown {
  if (error instanceof OnceError) return error
  const code = nameOf(error)
  switch (classify(error)) {
    case 'connection':
      return new OnceError('STORE_UNAVAILABLE', `No answer from ${serverAt(place)} while ${doing} (${code})`, {
        cause: error,
      })
    case 'replica':
      return readOnly(place, error)
    case 'schema': {
      const state = code === '42P01' || code === '3F000' ? 'missing from' : 'outdated in'
      const where = `${databaseAt(place)} (schema ${schemaOf(place)}, ${code})`
      return new OnceError('SCHEMA_MISSING', `The effectively-once tables are ${state} ${where}`, { cause: error })
    }
    case 'privilege':
      return missingRights(error, place)
    case 'tooLarge':
      return new OnceError('OUTCOME_TOO_LARGE', 'The result is larger than `outcomeBytesMax`', { cause: error })
    case 'retry':
    case 'conflict':
    case 'gate':
    case 'statement':
    case 'aborted':
    case 'other':
      return error
  }
}

/** A standby, or a server or role that may only read. */
export function readOnly(place: Place, cause?: unknown): OnceError {
  return new OnceError('REPLICA_REFUSED', `${serverAt(place)} is a standby or read-only`, { cause })
}

function missingRights(error: unknown, place: Place): OnceError {
  const schema = `SCHEMA ${schemaOf(place)}`
  const to = `TO ${grantee(place)};`
  const grants = [
    `GRANT USAGE ON ${schema} ${to}`,
    `GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN ${schema} ${to}`,
    `GRANT USAGE ON ALL SEQUENCES IN ${schema} ${to}`,
  ]
  return refusedRole(error, 'use', place, `Run as the owner of the tables: ${grants.join(' ')}`)
}

/** The error for a role that may not create or change our tables. */
export function mayNotMigrate(error: unknown, place: Place): OnceError {
  const database = databaseOf(place)
  const on = database === undefined ? 'the_database' : quotedName(database)
  const grant = `GRANT CREATE ON DATABASE ${on} TO ${grantee(place)};`
  const hint = `Migrate as the owner of schema ${schemaOf(place)}, or let this role create it: ${grant}`
  return refusedRole(error, 'create or change', place, hint)
}

/** The server's own words name the table or the schema, and hold no value. */
function refusedRole(error: unknown, act: string, place: Place, hint: string): OnceError {
  const role = roleOf(place)
  const who = role === undefined ? 'The database role' : `Role ${role}`
  const message = `${who} may not ${act} the effectively-once tables in ${databaseAt(place)}`
  const words = error instanceof Error ? `: ${error.message}` : ''
  return new OnceError('SCHEMA_MISSING', `${message}${words} (42501)`, { cause: error, hint })
}

/** The error for a pool that could not connect. At this point the server's words name users and databases only. */
export function notConnected(error: unknown, place: Place): OnceError {
  const name = nameOf(error)
  const reason = sqlState(error) === undefined ? SYSTEM_ERRORS[name] : (error as Error).message
  const why = reason === undefined ? name : `${reason} (${name})`
  return new OnceError('STORE_UNAVAILABLE', `Cannot connect to ${serverAt(place)}: ${why}`, { cause: error })
}

const SYSTEM_ERRORS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'the connection was closed',
  ENOTFOUND: 'the host name is unknown',
  EAI_AGAIN: 'the host name cannot be looked up',
  EHOSTUNREACH: 'the host cannot be reached',
  ETIMEDOUT: 'no answer',
}

/** As SQL takes it; names of roles and databases may hold anything. */
function quotedName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

function grantee(place: Place): string {
  const role = roleOf(place)
  return role === undefined ? 'the_role' : quotedName(role)
}

function schemaOf({ schema = SCHEMA_DEFAULT }: Place): string {
  return schema.replaceAll('"', '')
}

/**
 * Trouble of the server that passes: no room, no memory, a failing disk, a limit of time on the session, a lock not had, a
 * statement rolled back for the sake of others.
 */
const PASSING_STATES = /^(53...|58...|55P03|57014|40001|40P01)$/

/**
 * As {@link toOnceError}, for a statement that holds nothing of the application and may be sent again: an error that
 * passes by itself means that the store is away for the moment.
 */
export function toStoreError(error: unknown, doing: string, place: Place): unknown {
  if (!PASSING_STATES.test(sqlState(error) ?? '')) return toOnceError(error, doing, place)
  const message = `${serverAt(place)} could not continue ${doing} for the moment (${nameOf(error)})`
  return new OnceError('STORE_UNAVAILABLE', message, { cause: error })
}
