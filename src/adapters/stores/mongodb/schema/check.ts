/**
 * Check: whether this release can work with the deployment and its collections.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { type MongoDatabase, OWN_OPTIONS } from '../connection/call-runner.ts'
import { classify, codeOf } from '../connection/classify.ts'
import { withSessionCheck } from '../connection/driver-internals-check.ts'
import { placeOf } from '../connection/errors.ts'
import { type Document, VERSIONS } from '../driver-types.ts'
import { type CollectionDeclaration, type IndexDeclaration, PREFIX } from './collection-declaration.ts'

/** Raise it with each new collection or index. */
export const SCHEMA_VERSION = 6
/** The oldest `SCHEMA_VERSION` whose release can work with this one's documents. */
export const COMPATIBLE_FROM = 1
/** The same for a database with a name. Earlier releases would leave the name out of their provider keys. */
export const NAMED_FROM = 6

export interface MigrationDocument {
  readonly _id: 'schema'
  readonly version: number
  readonly compatibleFrom: number
  /** As `JobStore.databaseName`. */
  readonly name?: string
}

export const MIGRATION: CollectionDeclaration<MigrationDocument> = { name: `${PREFIX}migration`, indexes: [] }

const NAMESPACE_NOT_FOUND = 26
/** That of MongoDB 6.0, which brought `$or` in partial indexes, `$topN` and `$tsSecond`. */
const WIRE_VERSION_MIN = 17

export interface Deployment {
  /** Null before the first migration. */
  readonly version: number | null
  /** By the name of each sharded collection. Undefined on a replica set, and if the user may not read them. */
  readonly shardKeys: ReadonlyMap<string, Document> | undefined
  readonly isSharded: boolean
}

/** The check before the first call: three round trips at most. */
export async function checkDeployment(
  database: MongoDatabase,
  collections: readonly CollectionDeclaration[],
): Promise<void> {
  const { version, isSharded } = await readDeployment(database, collections)
  database.clusterTime.isSharded = isSharded
  if (version === null) throw notMigrated(database, 'are missing')
  if (version < SCHEMA_VERSION) throw notMigrated(database, `have version ${version}, not ${SCHEMA_VERSION}`)
}

/** Also finds indexes that were dropped, or that a restore has left out. */
export async function checkSchema(
  database: MongoDatabase,
  collections: readonly CollectionDeclaration[],
): Promise<void> {
  await checkDeployment(database, collections)
  for (const collection of collections) {
    const missing = await missingIndexes(database, collection)
    if (missing === undefined) throw notMigrated(database, `lack ${collection.name}`)
    const needed = missing.find(({ optional }) => optional === undefined)
    if (needed !== undefined) throw notMigrated(database, `lack the index ${needed.name} of ${collection.name}`)
  }
}

/** @throws {OnceError} For what no migration cures: an old or standalone server, a newer schema, a wrong shard key. */
export async function readDeployment(
  database: MongoDatabase,
  collections: readonly CollectionDeclaration[],
): Promise<Deployment> {
  const db = await database.connected()
  if (db.client === undefined) throw new TypeError(`This Mongoose is too old: ${VERSIONS}`)
  const place = placeOf(db.databaseName)
  const hello = await database.answer('connecting', () =>
    withSessionCheck(db, (session) => db.command({ hello: 1 }, { readPreference: 'primary', session })),
  )
  if (Number(hello['maxWireVersion']) < WIRE_VERSION_MIN) {
    throw new OnceError('SCHEMA_MISSING', `${place} is too old: the store needs MongoDB 6.0 or newer`, {
      hint: 'Upgrade the server, and raise its featureCompatibilityVersion.',
    })
  }
  const isSharded = hello['msg'] === 'isdbgrid'
  if (!isSharded && hello['setName'] === undefined) {
    throw new OnceError('SCHEMA_MISSING', `${place} is a standalone server, which has no transactions`, {
      hint: 'Start mongod with `--replSet rs0`, and run `rs.initiate()` once in mongosh. One member is enough, and the data stays.',
    })
  }
  if (hello['isWritablePrimary'] !== true) {
    throw new OnceError('REPLICA_REFUSED', `${place} is not the primary of its replica set`, {
      hint: 'After a fail-over, a retry succeeds. Otherwise remove `directConnection` from the address.',
    })
  }
  const schema = await database.answer('reading the version of the collections', () =>
    database.collection(MIGRATION).findOne({ _id: 'schema' }),
  )
  if (schema !== null && schema.compatibleFrom > SCHEMA_VERSION) {
    const message = `The effectively-once collections in ${place} have version ${schema.version}; this release knows ${SCHEMA_VERSION}`
    throw new OnceError('SCHEMA_NEWER', message)
  }
  const shardKeys = isSharded ? await readShardKeys(database, collections) : undefined
  for (const { name, shardKey = { _id: 1 } } of collections) {
    const found = shardKeys?.get(name)
    if (found === undefined || String(Object.keys(found)) === String(Object.keys(shardKey))) continue
    const message = `${name} in ${place} is sharded by ${JSON.stringify(found)}, so two shards could accept the same key`
    const hint = `Run in mongosh: sh.reshardCollection("${db.databaseName}.${name}", ${JSON.stringify(shardKey)})`
    throw new OnceError('SCHEMA_MISSING', message, { hint })
  }
  database.ownName = schema?.name ?? ''
  return { version: schema?.version ?? null, shardKeys, isSharded }
}

/** Undefined if the collection itself is missing. */
export function missingIndexes(
  database: MongoDatabase,
  collection: CollectionDeclaration,
): Promise<IndexDeclaration[] | undefined> {
  return database.answer('reading the indexes', async () => {
    try {
      const found = await database.collection(collection).listIndexes().toArray()
      const named = (name: string) => found.find((index) => index.name === name)
      return collection.indexes.flatMap((index) => {
        // A database that release 0.3.0 has created has a sparse index under this name, and an index cannot be changed in place.
        const successor = { ...index, name: `${index.name}_partial` }
        if (named(successor.name) !== undefined) return []
        const present = named(index.name)
        if (present === undefined) return [index]
        return present.sparse === true ? [successor] : []
      })
    } catch (error) {
      if (codeOf(error) === NAMESPACE_NOT_FOUND) return undefined
      throw error
    }
  })
}

function readShardKeys(
  database: MongoDatabase,
  collections: readonly CollectionDeclaration[],
): Promise<Map<string, Document> | undefined> {
  const { client, databaseName } = database.db
  const names = collections.map(({ name }) => `${databaseName}.${name}`)
  return database.answer('reading the shard keys', async () => {
    try {
      const found = await client
        .db('config')
        .collection<{ _id: string; key: Document }>('collections', OWN_OPTIONS)
        // A collection that was only moved to another shard is listed too.
        .find({ _id: { $in: names }, unsplittable: { $ne: true } })
        .toArray()
      return new Map(found.map(({ _id, key }) => [_id.slice(databaseName.length + 1), key]))
    } catch (error) {
      if (classify(error) === 'privilege') return undefined
      throw error
    }
  })
}

function notMigrated(database: MongoDatabase, lack: string): OnceError {
  const message = `The effectively-once collections in ${placeOf(database.db.databaseName)} ${lack}`
  const hint = 'Run `npx --no effectively-once migrate` on this database, or call `once.migrate()` at the start.'
  return new OnceError('SCHEMA_MISSING', message, { hint })
}
