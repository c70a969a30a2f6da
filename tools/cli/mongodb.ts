/**
 * MongoDB: the database that a `mongodb://` address names, through the driver that the user's project has.
 *
 * @module
 */

import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { MongoDb } from '../../src/adapters/stores/mongodb/driver-types.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import { bounded } from '../../src/shared/waiting.ts'
import { messageOf } from '../text/error-message.ts'
import { type CliIo, UsageError } from './io.ts'

interface Client {
  db(): MongoDb
  close(): Promise<void>
}

interface Driver {
  readonly MongoClient: new (address: string, options: Readonly<Record<string, unknown>>) => Client
}

export const MONGODB_FORM = 'mongodb://USER:PASSWORD@HOST:PORT/DATABASE'

/**
 * `URL` refuses several hosts. The driver takes the rest of a password after an `@` for the host, and prints that host in its
 * errors, so such an address must not reach it.
 */
const ADDRESS = /^mongodb(?:\+srv)?:\/\/(?:[^@/?#]+@)?[^@/?#\s]+(?:\/(?<database>[^@/?#]*))?(?:\?.*)?$/
const DEFAULTS = { serverSelectionTimeoutMS: 10_000, connectTimeoutMS: 10_000, appName: 'effectively-once' }
/** The driver ends its sessions at the server before it closes, and that server may be silent. */
const CLOSE_MS = 2_000

export function isMongoAddress(address: string | undefined): boolean {
  return address !== undefined && /^mongodb(\+srv)?:/i.test(address)
}

/** @param what - A command or an option that works only on PostgreSQL. */
export function lackedByMongo(what: string, cure = ''): UsageError {
  return new UsageError(`The MongoDB store lacks ${what}, which needs PostgreSQL${cure === '' ? '' : `. ${cure}`}`)
}

export function refuseMongo(command: string, address: string | undefined, cure?: string): void {
  if (isMongoAddress(address)) throw lackedByMongo(`the command ${command}`, cure)
}

/**
 * Runs `use` with a store on a client of its own, and closes the client.
 *
 * @param source - The flag or variable that holds the address.
 */
export async function withMongo<T>(
  address: string,
  source: string,
  io: CliIo,
  use: (store: Store<unknown>) => Promise<T>,
): Promise<T> {
  checkAddress(address, source)
  const { mongodb } = await import('../../src/adapters/stores/mongodb/index.ts')
  const { client, db } = opened(driverOf(io.cwd), address, source)
  try {
    return await use(mongodb(db) as Store<unknown>)
  } finally {
    await bounded(
      client.close().catch(() => {}),
      CLOSE_MS,
    )
  }
}

function checkAddress(address: string, source: string): void {
  const groups = ADDRESS.exec(address)?.groups
  if (groups === undefined) {
    throw new UsageError(
      `${source} is not an address of MongoDB. Write it as ${MONGODB_FORM}, with special characters of the password encoded, such as %40 for @`,
    )
  }
  // The driver would use the database `test`.
  if ((groups['database'] ?? '') === '') {
    throw new UsageError(
      `${source} names no database. Add it after the hosts, as in ${MONGODB_FORM}. If the user belongs to the database admin, also add the option authSource=admin`,
    )
  }
}

/** The client connects with its first command. */
function opened({ MongoClient }: Driver, address: string, source: string) {
  // An option of the constructor would overrule that of the address.
  const options = Object.entries(DEFAULTS).filter(([name]) => !new RegExp(`[?&]${name}=`, 'i').test(address))
  try {
    const client = new MongoClient(address, Object.fromEntries(options))
    return { client, db: client.db() }
  } catch (error) {
    throw new UsageError(`MongoDB's driver refuses ${source}: ${messageOf(error)}`)
  }
}

/** With pnpm, or two versions in one project, Mongoose's driver can be found only from Mongoose's own folder. */
function driverOf(cwd: string): Driver {
  const project = join(cwd, 'package.json')
  const mongoose = resolved('mongoose', project)
  const path = resolved('mongodb', project) ?? (mongoose && resolved('mongodb', mongoose))
  if (path === undefined) {
    throw new UsageError(`Neither mongodb nor mongoose is installed in ${cwd}. Run: npm install mongodb`)
  }
  return createRequire(project)(path) as Driver
}

function resolved(name: string, from: string): string | undefined {
  try {
    return createRequire(from).resolve(name)
  } catch {
    return undefined
  }
}
