/**
 * The checks of `doctor` on MongoDB.
 *
 * @module
 */

import type { Check, Finding } from '../../../../contracts/store/admin/doctor-checks.ts'
import { isOnceError } from '../../../../shared/errors.ts'
import { refusalOf } from '../../kit/doctor-findings.ts'
import { adminCommand } from '../connection/admin-command.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { describeSilent, readSilent, SILENCE_MS_MAX } from '../connection/heartbeat/documents.ts'
import { DEAD_CONSEQUENCE, DEAD_CURE } from '../connection/heartbeat/warnings.ts'
import type { Document } from '../driver-types.ts'
import { checkSchema } from '../schema/check.ts'
import type { CollectionDeclaration } from '../schema/collection-declaration.ts'
import { idleTransactions } from './idle-transactions.ts'

interface Privilege {
  readonly resource: { readonly db?: string; readonly collection?: string; readonly anyResource?: boolean }
  readonly actions: readonly string[]
}

interface AuthInfo {
  readonly authenticatedUsers: readonly unknown[]
  readonly authenticatedUserPrivileges?: readonly Privilege[]
}

const STOPS = 'Processes of this release cannot start or store anything.'
const NO_REPORT =
  'It is off on MongoDB. Commits wait for a majority, so a fail-over loses none, but a restore or a forced rs.reconfig can.'
const ACTIONS = ['find', 'insert', 'update', 'remove']

export function mongoChecks(database: MongoDatabase, collections: readonly CollectionDeclaration[]): readonly Check[] {
  const ask = async (command: Document) => {
    const db = await database.connected()
    return await database.answer('checking the deployment', () => adminCommand(db, command))
  }

  const askIfAllowed = (command: Document) =>
    ask(command).catch((error: unknown) => {
      if (isOnceError(error, 'STORE_UNAVAILABLE')) throw error
      return undefined
    })

  /** The store writes with `w: 'majority'`, which waits for the journal unless the replica set says otherwise. */
  const durability: Check['run'] = async () => {
    const answer = await askIfAllowed({ replSetGetConfig: 1 })
    if (answer === undefined)
      return { unchecked: 'It needs the role clusterMonitor, and a replica set without mongos.' }
    if ((answer['config'] as Document)['writeConcernMajorityJournalDefault'] !== false) return []
    return [
      {
        code: 'journal',
        level: 'error',
        fact: 'writeConcernMajorityJournalDefault is false, so a commit does not wait for the disk.',
        consequence: 'If a majority of the members crashes, confirmed commits can be lost, and retries run again.',
        cure: 'Run in mongosh: rs.reconfig({ ...rs.conf(), writeConcernMajorityJournalDefault: true })',
      },
    ]
  }

  const rights: Check['run'] = async () => {
    const info = (await ask({ connectionStatus: 1, showPrivileges: true }))['authInfo'] as AuthInfo
    // The schema could be read without a user, so the server asks for none.
    if (info.authenticatedUsers.length === 0) return []
    const privileges = info.authenticatedUserPrivileges
    if (privileges === undefined) return { unchecked: 'The server does not show the rights of the user.' }
    const { databaseName } = database.db
    const has = (name: string, action: string) =>
      privileges.some(({ resource: { db, collection, anyResource }, actions }) => {
        const covers = (db === '' || db === databaseName) && (collection === '' || collection === name)
        return (covers || anyResource === true) && (actions.includes(action) || actions.includes('anyAction'))
      })
    const lacking = ACTIONS.filter((action) => collections.some(({ name }) => !has(name, action)))
    if (lacking.length === 0) return []
    return [
      {
        code: 'rights',
        level: 'error',
        fact: `The user may not ${lacking.join(', ')} in all collections of effectively-once.`,
        consequence: 'The parts that need these rights fail with SCHEMA_MISSING.',
        cure: `Grant it the role readWrite on the database ${databaseName}.`,
      },
    ]
  }

  return [
    { name: 'connection', run: () => refusalOf('connection', STOPS, ask({ hello: 1 })) },
    { name: 'schema', needs: 'connection', run: () => refusalOf('schema', STOPS, checkSchema(database, collections)) },
    { name: 'durability', needs: 'connection', run: durability },
    { name: 'report of lost commits', run: async () => ({ unchecked: NO_REPORT }) },
    { name: 'rights', needs: 'schema', run: rights },
    { name: 'heartbeats', needs: 'rights', run: () => deadTransactions(database) },
    { name: 'transactions', needs: 'connection', run: () => idleTransactions(askIfAllowed) },
  ]
}

/** Transactions that no process has ended. */
async function deadTransactions(database: MongoDatabase): Promise<Finding[]> {
  const { silent } = await database.run('reading the heartbeats', () => readSilent(database.db))
  return silent
    .filter(({ silentMs, limitMs }) => silentMs > limitMs && silentMs <= SILENCE_MS_MAX)
    .map((one) => ({
      code: 'dead-transaction',
      level: 'warning',
      fact: describeSilent(one),
      consequence: DEAD_CONSEQUENCE,
      cure: DEAD_CURE,
    }))
}
