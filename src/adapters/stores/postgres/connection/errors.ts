/**
 * Errors of the store: turns a driver's error into the caller's. The text names the server, the database and the role,
 * never a password or a value of a statement.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { SCHEMA_DEFAULT } from '../../../../shared/identifier.ts'
import { classify, sqlState, violatedConstraint } from './classify.ts'
import { type DatabaseAddress, databaseOf, roleOf, serverAt } from './database-address.ts'
import { diagnose } from './diagnosis.ts'

/**
 * The error for an act of a person: when its answer is missing, it may have been done.
 *
 * @returns COMMIT_UNRESOLVED where the answer is missing, else as {@link toStoreError}.
 */
export function actError(error: unknown, doing: string, address: DatabaseAddress): unknown {
  // Nothing was sent after a OnceError (no connection) or a TypeError (a value that cannot be sent).
  const sent = !(error instanceof OnceError || error instanceof TypeError)
  if (!sent || classify(error) !== 'connection') return toStoreError(error, doing, address)
  const message = `No answer from ${serverAt(address)} while ${doing}: ${diagnose(error, address).words}. It may have been done or not`
  return new OnceError('COMMIT_UNRESOLVED', message, { cause: error, hint: 'Do it again; that is safe.' })
}

/** The error a caller gets for one of OUR statements: mapped to a code where the table has one, else as it is. */
export function toOnceError(error: unknown, doing: string, address: DatabaseAddress): unknown {
  if (error instanceof OnceError) return error
  if (isNumberTaken(error, address)) return sequenceBehind(error, address)
  if (sqlState(error) === 'EO020') return notAdopted(error, address)
  switch (classify(error)) {
    case 'connection':
      return unavailable(`No answer from ${serverAt(address)} while ${doing}`, error, address)
    case 'replica':
      return readOnly(address, error)
    case 'schema':
      return notMigrated(
        sqlState(error) === '3F000' ? 'missing' : 'missing or outdated',
        diagnose(error, address).words,
        address,
        error,
      )
    case 'privilege':
      return missingRights(error, address)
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

function unavailable(what: string, cause: unknown, address: DatabaseAddress): OnceError {
  const { words, hint } = diagnose(cause, address)
  return new OnceError('STORE_UNAVAILABLE', `${what}: ${words}`, { cause, hint })
}

/** @param lack - Names the missing table, function or migration. */
export function notMigrated(
  state: 'missing' | 'outdated' | 'missing or outdated',
  lack: string,
  address: DatabaseAddress,
  cause?: unknown,
): OnceError {
  const schema = schemaOf(address)
  const flag = schema === SCHEMA_DEFAULT ? '' : ` --schema ${schema}`
  const hint = `Run \`npx --no effectively-once migrate${flag}\` on this database, or call \`once.migrate()\` at the start.`
  return new OnceError('SCHEMA_MISSING', `The effectively-once tables are ${state} in ${serverAt(address)}: ${lack}`, {
    cause,
    hint,
  })
}

/** A standby, or a server or role that may only read. */
export function readOnly(address: DatabaseAddress, cause?: unknown): OnceError {
  const words = sqlState(cause) === '25006' ? `: ${diagnose(cause, address).words}` : ''
  const hint =
    'After a fail-over, a retry succeeds. Otherwise connect to the primary server. If this is the primary, check `default_transaction_read_only`; some providers turn it on when the disk is full.'
  return new OnceError('REPLICA_REFUSED', `${serverAt(address)} is a standby or read-only${words}`, { cause, hint })
}

/** The connection is destroyed, which rolls everything back. */
export function insideAnother(address: DatabaseAddress, cause?: unknown): OnceError {
  const message = `The pool gave a client on which another transaction was still open, for ${serverAt(address)}`
  const hint = 'Find the code that releases a client before its COMMIT or ROLLBACK.'
  return new OnceError('STORE_UNAVAILABLE', message, { cause, hint })
}

/** @param tables - Their names, if they are known. */
export function hiddenRows(tables: string | undefined, address: DatabaseAddress, cause?: unknown): OnceError {
  const which = tables === undefined ? '' : ` (${tables})`
  const message = `Row-level security restricts ${grantee(address)} on the effectively-once tables${which} in ${serverAt(address)}`
  const table = `${schemaOf(address)}.${tables?.split(',')[0] ?? 'the_table'}`
  const hint = `For each table, run as its owner: ALTER TABLE ${table} DISABLE ROW LEVEL SECURITY; or make this its only policy for the role: CREATE POLICY all_rows ON ${table} TO ${grantee(address)} USING (true);`
  return new OnceError('SCHEMA_MISSING', message, { cause, hint })
}

export function otherEnvironment(stored: string, own: string, address: DatabaseAddress): OnceError {
  const message = `${serverAt(address)} belongs to the environment ${stored}, but this process runs in ${own}`
  const hint = `Check the connection settings. If the database is a copy for ${own}, run ${actCommand(`reset-copy --environment ${own}`, address)}. If it replaces the original, run ${actCommand(`adopt --environment ${own}`, address)}.`
  return new OnceError('WRONG_ENVIRONMENT', message, { hint })
}

function notAdopted(cause: unknown, address: DatabaseAddress): OnceError {
  const hint = `If it is an older backup, follow docs/operate/restore.md. If it replaces the original with every commit, run ${actCommand('adopt', address)}. If the original still runs, run ${actCommand('reset-copy --environment NAME', address)}.`
  return new OnceError('WRONG_ENVIRONMENT', `${serverAt(address)} is a copy of another database`, { cause, hint })
}

/** Primary keys whose numbers only a sequence gives. */
const NUMBERED = /^(audit|outbox|inbox_quarantine|job_event|undo)_pkey$/

function isNumberTaken(error: unknown, address: DatabaseAddress): boolean {
  return sqlState(error) === 'EO015' || NUMBERED.test(violatedConstraint(error, schemaOf(address)) ?? '')
}

function sequenceBehind(cause: unknown, address: DatabaseAddress): OnceError {
  const message = `A sequence of effectively-once is behind its table in ${serverAt(address)}, as after a move by logical replication`
  return new OnceError('SCHEMA_MISSING', message, { cause, hint: `Run ${actCommand('adopt', address)}.` })
}

function actCommand(command: string, address: DatabaseAddress): string {
  const flag = schemaOf(address) === SCHEMA_DEFAULT ? '' : ` --schema ${schemaOf(address)}`
  return `\`npx --no effectively-once ${command}${flag} --actor NAME --reason TEXT\``
}

function missingRights(error: unknown, address: DatabaseAddress): OnceError {
  if (sqlState(error) === 'EO014') return hiddenRows((error as { detail?: string }).detail, address, error)
  const { words } = diagnose(error, address)
  if (words.includes('row-level security')) return hiddenRows(/table "(\w+)"/.exec(words)?.[1], address, error)
  const schema = `SCHEMA ${schemaOf(address)}`
  const to = `TO ${grantee(address)};`
  const grants = [
    `GRANT USAGE ON ${schema} ${to}`,
    `GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN ${schema} ${to}`,
    `GRANT USAGE ON ALL SEQUENCES IN ${schema} ${to}`,
  ]
  // Every role may call functions, unless an administrator has changed that default.
  if (/\bfunction\b/.test(words)) grants.push(`GRANT EXECUTE ON ALL FUNCTIONS IN ${schema} ${to}`)
  const afterRole = 'After SET ROLE on tx, send RESET ROLE before the work ends.'
  return refusedRole(
    error,
    'use',
    address,
    `${afterRole} Otherwise run as the owner of the tables: ${grants.join(' ')}`,
  )
}

/** The error for a role that may not create or change our tables. */
export function mayNotMigrate(error: unknown, address: DatabaseAddress): OnceError {
  const hint = `Migrate as the owner of schema ${schemaOf(address)}, or let this role create it: ${grantOnDatabase('CREATE', address)}`
  return refusedRole(error, 'create or change', address, hint)
}

function refusedRole(cause: unknown, act: string, address: DatabaseAddress, hint: string): OnceError {
  const role = roleOf(address)
  const who = role === undefined ? 'The database role' : `Role ${role}`
  const message = `${who} may not ${act} the effectively-once tables in ${serverAt(address)}`
  return new OnceError('SCHEMA_MISSING', `${message}: ${diagnose(cause, address).words}`, { cause, hint })
}

/** The error for a pool that could not connect. */
export function notConnected(cause: unknown, address: DatabaseAddress): OnceError {
  const what = `Cannot connect to ${serverAt(address)}`
  if (sqlState(cause) !== '42501') return unavailable(what, cause, address)
  const hint = `Run as the owner of the database: ${grantOnDatabase('CONNECT', address)}`
  return new OnceError('STORE_UNAVAILABLE', `${what}: ${diagnose(cause, address).words}`, { cause, hint })
}

function grantOnDatabase(right: 'CREATE' | 'CONNECT', address: DatabaseAddress): string {
  const database = databaseOf(address)
  return `GRANT ${right} ON DATABASE ${database === undefined ? 'the_database' : quotedName(database)} TO ${grantee(address)};`
}

/** As SQL takes it; names of roles and databases may hold anything. */
function quotedName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

function grantee(address: DatabaseAddress): string {
  const role = roleOf(address)
  return role === undefined ? 'the_role' : quotedName(role)
}

function schemaOf({ schema = SCHEMA_DEFAULT }: DatabaseAddress): string {
  return schema.replaceAll('"', '')
}

/**
 * A passing failure of the server: no room, no memory, a failing disk, a limit of time on the session, a lock not had, a
 * statement rolled back for the sake of others.
 */
const PASSING_STATES = /^(53...|58...|55P03|57014|40001|40P01)$/

/**
 * As {@link toOnceError}, for a statement that holds nothing of the application and may be sent again: an error that
 * passes by itself means that the store is away for the moment.
 */
export function toStoreError(error: unknown, doing: string, address: DatabaseAddress): unknown {
  if (!PASSING_STATES.test(sqlState(error) ?? '')) return toOnceError(error, doing, address)
  return unavailable(`${serverAt(address)} could not continue ${doing} for the moment`, error, address)
}
