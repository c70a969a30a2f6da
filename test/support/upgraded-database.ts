/**
 * Databases for a test that runs an earlier release: the last release has created them, and today's code has migrated them
 * afterwards, as in a real upgrade. An earlier release need not work on a database that today's code has created.
 */
import pg from 'pg'
import { onTestFinished } from 'vitest'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { copyOf, createDatabase, type Database } from './database.ts'
import { restoreDroppedFunctions } from './dropped-functions.ts'
import { openDatabase, type TestDatabase } from './mongodb.ts'
import { codeOf, PREVIOUS } from './released-code.ts'

/** The name of a database that the tests of this file copy. It goes with the server. */
let upgraded: Promise<string> | undefined
let withFunctions: Promise<string> | undefined

/** Makes a database on which the last release may run beside today's code. The caller drops it. */
export async function upgradedDatabase(): Promise<Database> {
  upgraded ??= templateOf(createDatabase, upgrade)
  return await copyOf(await upgraded)
}

/** The same with the SQL functions that today's migrations drop, so that an older release can write its data. */
export async function databaseForOlderReleases(): Promise<Database> {
  withFunctions ??= templateOf(upgradedDatabase, restoreDroppedFunctions)
  return await copyOf(await withFunctions)
}

/** The same on MongoDB, for any release. It goes when the test ends. */
export async function upgradedMongo(url: string | undefined): Promise<TestDatabase> {
  const release = await codeOf<{ mongodb: typeof mongodb }>(PREVIOUS, ['mongodb'])
  const opened = await openDatabase(url)
  onTestFinished(() => opened.close())
  await release.mongodb(opened.db).migrate()
  await mongodb(opened.db).migrate()
  return opened
}

async function upgrade(pool: pg.Pool): Promise<void> {
  await (await codeOf(PREVIOUS)).postgres(pool).migrate()
  await postgres(pool).migrate()
}

async function templateOf(open: () => Promise<Database>, prepare: (pool: pg.Pool) => Promise<void>): Promise<string> {
  const { url } = await open()
  const pool = new pg.Pool({ connectionString: url })
  await prepare(pool).finally(() => pool.end())
  return new URL(url).pathname.slice(1)
}
