/**
 * `node scripts/docs/freeze-data.ts`: runs the programs in `test/released/COMMIT/data` with the build of the last release,
 * on an empty database of each store, and writes the stored data into that folder. A file that exists is kept.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, existsSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MongoClient } from 'mongodb'
import pg from 'pg'
import { openDatabase } from '../../test/support/azure/cosmos/account.ts'
import { dumpCosmos } from '../../test/support/frozen/cosmos.ts'
import { dumpMongo } from '../../test/support/frozen/mongodb.ts'
import { dumpPostgres } from '../../test/support/frozen/postgres.ts'
import { PREVIOUS, projectWith } from '../../test/support/released-code.ts'
import { startMongo } from '../../test/support/services/mongodb.ts'
import { startPostgres } from '../../tools/services/postgres.ts'

const folder = join('test/released', PREVIOUS, 'data')
const project = await projectWith(PREVIOUS)

const FILES = {
  'rows.sql': () => onPostgres('write.mjs'),
  'mongodb.jsonl': () => onMongo('write.mjs'),
  'cosmos.jsonl': onCosmos,
  'halfway.sql': () => onPostgres('write-halfway.mjs'),
  'halfway.jsonl': () => onMongo('write-halfway.mjs'),
  'left.sql': () => onPostgres('write-left.mjs'),
  'left.jsonl': () => onMongo('write-left.mjs'),
}
for (const name of readdirSync(folder)) if (name.endsWith('.mjs')) copyFileSync(join(folder, name), join(project, name))
for (const [name, dump] of Object.entries(FILES)) {
  if (!existsSync(join(folder, name))) writeFileSync(join(folder, name), await dump())
}

async function onPostgres(program: string): Promise<string> {
  const server = await startPostgres({ forgetful: true, settings: { wal_level: 'logical' } })
  const client = new pg.Client({ connectionString: server.url })
  try {
    await run(program, server.url)
    await client.connect()
    return await dumpPostgres(client)
  } finally {
    await client.end()
    await server.stop()
  }
}

async function onMongo(program: string): Promise<string> {
  const server = await startMongo()
  const client = new MongoClient(server.url)
  try {
    await run(program, server.url)
    return await dumpMongo(client.db())
  } finally {
    await client.close()
    await server.stop()
  }
}

async function onCosmos(): Promise<string> {
  const database = await openDatabase({}, 'shop')
  try {
    await run('write-cosmos.mjs', database.connectionString)
    return dumpCosmos(database)
  } finally {
    await database.close()
  }
}

async function run(program: string, DATABASE_URL: string): Promise<void> {
  const env = { ...process.env, DATABASE_URL }
  const child = spawn(process.execPath, [program], { cwd: project, env, stdio: 'inherit', timeout: 600_000 })
  const [code, signal] = await once(child, 'exit')
  if (code !== 0) throw new Error(`${program} has ended with ${code ?? signal}`)
}
