/**
 * Migrate: makes the collections, indexes and shard keys that are missing, and then stores the version.
 *
 * Each command may be repeated, so processes that migrate at once need no lock, and an interrupted run continues with the next.
 *
 * @module
 */

import type { MigrateOptions, MigrationReport } from '../../../../contracts/store/migration.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import { booleanOption, refuseUnknownOptions, signalOption } from '../../../../shared/options.ts'
import { backoffMs, pause } from '../../../../shared/waiting.ts'
import { askedIndexes } from '../../kit/migration-plan.ts'
import { adminCommand } from '../connection/admin-command.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { codeOf } from '../connection/classify.ts'
import type { Document } from '../driver-types.ts'
import { COMPATIBLE_FROM, MIGRATION, missingIndexes, NAMED_FROM, readDeployment, SCHEMA_VERSION } from './check.ts'
import { type CollectionDeclaration, PREFIX } from './collection-declaration.ts'

/** A new index reads its whole collection. */
const COMMAND_MS_MAX = 3_600_000
const NAMESPACE_EXISTS = 48
/** LockBusy, ConflictingOperationInProgress, IndexBuildAlreadyInProgress, StaleConfig: another process changes the collection. */
const ANOTHER_MIGRATES: readonly (number | undefined)[] = [46, 117, 276, 13388]
const TRIES_MAX = 60
const AGAIN = { minMs: 50, maxMs: 2_000 }

export async function migrate(
  database: MongoDatabase,
  collections: readonly CollectionDeclaration[],
  options: MigrateOptions,
): Promise<MigrationReport> {
  refuseUnknownOptions('migrate', options, ['dryRun', 'index', 'signal'])
  const asked = askedIndexes(options)
  const dryRun = booleanOption('dryRun', options.dryRun, false)
  const signal = signalOption('signal', options.signal)
  const { databaseName } = await database.connected()
  const { version: before, isSharded, shardKeys } = await readDeployment(database, collections)
  const isCurrent = before !== null && before >= SCHEMA_VERSION
  const commands: Document[] = []
  for (const collection of collections) {
    const { name, shardKey, validator } = collection
    const missing = await missingIndexes(database, collection)
    if (missing === undefined) commands.push({ create: name, ...(validator && { validator }) })
    // A user who may not read the shard keys may not set them either, but can still start with `migrate`.
    const isUnsharded = shardKeys === undefined ? !isCurrent : !shardKeys.has(name)
    if (isSharded && shardKey !== undefined && isUnsharded) {
      // MongoDB makes this index by itself only for an empty collection.
      if (missing !== undefined) commands.push({ createIndexes: name, indexes: [indexOf(shardKey)] })
      commands.push({ shardCollection: `${databaseName}.${name}`, key: shardKey })
    }
    const indexes = (missing ?? collection.indexes).flatMap(({ optional, ...index }) =>
      optional === undefined || missing === undefined || asked.includes(optional) ? [index] : [],
    )
    if (indexes.length > 0) commands.push({ createIndexes: name, indexes })
  }
  if (!isCurrent) {
    // Records without a version are those of a restore that has left it out.
    const isNew = before === null && !(await hasRecords(database))
    const u = isNew
      ? { $max: { version: SCHEMA_VERSION }, $setOnInsert: { compatibleFrom: NAMED_FROM, name: randomUUID() } }
      : { $max: { version: SCHEMA_VERSION, compatibleFrom: COMPATIBLE_FROM } }
    commands.push({ findAndModify: MIGRATION.name, query: { _id: 'schema' }, update: u, upsert: true })
  }
  for (const command of dryRun ? [] : commands) await send(database, command, signal)
  // Another process may have been the one to store the name.
  if (!dryRun && !isCurrent) await readDeployment(database, collections)
  const sql = commands.map((one) => `db.${isAdmin(one) ? 'admin' : 'run'}Command(${JSON.stringify(one)});\n`).join('')
  const step = { version: SCHEMA_VERSION, name: 'collections', breaking: false, sql }
  const after = Math.max(before ?? 0, SCHEMA_VERSION)
  return { schema: databaseName, dryRun, before, after, steps: commands.length === 0 ? [] : [step] }
}

async function hasRecords(database: MongoDatabase): Promise<boolean> {
  const first = () => database.collection({ name: `${PREFIX}operation` }).findOne({}, { projection: { _id: 1 } })
  return (await database.answer('migrating', first)) !== null
}

async function send(database: MongoDatabase, command: Document, signal: AbortSignal | undefined): Promise<void> {
  const { db } = database
  const durable = { ...command, writeConcern: { w: 'majority' } }
  const run = () => (isAdmin(command) ? adminCommand(db, durable) : db.command(durable, { readPreference: 'primary' }))
  for (let tries = 1; ; tries += 1) {
    signal?.throwIfAborted()
    try {
      return void (await database.answer('migrating', run, COMMAND_MS_MAX))
    } catch (error) {
      if (codeOf(error) === NAMESPACE_EXISTS) return
      if (!ANOTHER_MIGRATES.includes(codeOf(error)) || tries === TRIES_MAX) throw error
      await pause(backoffMs(tries, AGAIN), signal)
    }
  }
}

/** With the name that MongoDB gives it. */
function indexOf(key: Document): Document {
  return { key, name: Object.entries(key).flat().join('_') }
}

function isAdmin(command: Document): boolean {
  return 'shardCollection' in command
}
