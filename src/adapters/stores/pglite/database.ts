/**
 * Database: opens the PGlite of a folder at the first use, once for all pools of this process on it.
 *
 * @module
 */

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { PgliteInstance, PgliteModule } from './driver-types.ts'
import { LOCK, lockFolder, UnusableFolder } from './folder-lock.ts'
import { whyNotStarted } from './versions.ts'

/** A PGlite that this package has opened. */
export interface OpenDatabase {
  readonly db: PgliteInstance
  /** Closes the database unless another pool still uses it. */
  close(): Promise<void>
}

interface Shared {
  readonly db: PgliteInstance
  readonly unlock: () => void
  pools: number
}

/** Exists while the database is being created, so that files left by a crash are not taken for a database. */
const UNFINISHED = 'effectively-once.unfinished'
/** The names that PostgreSQL creates. No other file is ever removed. */
const OF_POSTGRES = /^(PG_VERSION|base|global|pg_\w+(\.conf)?|postgresql(\.auto)?\.conf|postmaster\.(pid|opts))$/u
/** Hidden files such as a .gitkeep, and the files that a fresh volume or Windows brings. */
const HARMLESS = /^(\.|lost\+found$|desktop\.ini$|Thumbs\.db$)/u
const RETRY_MS = 100

/**
 * By folder. Global, because a bundler or a reload may load this module twice. All versions share it, because two PGlite
 * instances on one folder would corrupt it. So the members of `Shared` must never change.
 */
const OPEN = Symbol.for('effectively-once.pglite.open')
const shared: Map<string, Shared> = ((globalThis as { [OPEN]?: Map<string, Shared> })[OPEN] ??= new Map())

export function openInMemory({ PGlite }: PgliteModule): OpenDatabase {
  const db = new PGlite()
  return { db, close: () => db.close() }
}

/**
 * @param waitMs - Longest wait for another process, which a file watcher may still be stopping.
 * @param version - Reads the version of PGlite, for messages.
 * @throws {UnusableFolder} Another process has the folder, it holds something else, or its database does not start.
 */
export async function openFolder(
  { PGlite }: PgliteModule,
  path: string,
  waitMs: number,
  version: () => string,
): Promise<OpenDatabase> {
  const database = await whenFree(path, waitMs, () => joined(PGlite, path))
  const unfinished = join(path, UNFINISHED)
  try {
    await database.db.waitReady
    rmSync(unfinished, { force: true })
    return database
  } catch (cause) {
    await database.close().catch(() => {})
    const message = existsSync(unfinished)
      ? `PGlite ${version()} cannot create a database in ${path}. Check free disk space and memory`
      : whyNotStarted(path, readFileSync(join(path, 'PG_VERSION'), 'utf8').trim(), version())
    throw new UnusableFolder('55000', message, { cause })
  }
}

async function whenFree(path: string, waitMs: number, open: () => OpenDatabase): Promise<OpenDatabase> {
  for (let leftMs = waitMs; ; leftMs -= RETRY_MS) {
    try {
      return open()
    } catch (cause) {
      const { code, syscall } = cause as NodeJS.ErrnoException
      if (syscall !== undefined) {
        const message = `${path} cannot be written (${code}). Use a folder that this user owns, on a disk with free space`
        throw new UnusableFolder('55000', message, { cause })
      }
      if (code !== '55006' || leftMs <= 0) throw cause
    }
    await sleep(RETRY_MS)
  }
}

function joined(PGlite: PgliteModule['PGlite'], path: string): OpenDatabase {
  mkdirSync(path, { recursive: true })
  const folder = realpathSync(path)
  const found = shared.get(folder) ?? { ...opened(PGlite, folder), pools: 0 }
  shared.set(folder, found)
  found.pools += 1
  return {
    db: found.db,
    close: async () => {
      found.pools -= 1
      if (found.pools > 0) return
      shared.delete(folder)
      await found.db.close().finally(found.unlock)
    },
  }
}

function opened(PGlite: PgliteModule['PGlite'], folder: string): Pick<Shared, 'db' | 'unlock'> {
  const giveBack = lockFolder(folder)
  const unlock = () => {
    process.off('exit', unlock)
    giveBack()
  }
  process.once('exit', unlock)
  try {
    prepare(folder)
    return { db: new PGlite(folder), unlock }
  } catch (error) {
    unlock()
    throw error
  }
}

/** Needs the lock: without it, the database that looks unfinished may get its first commits before it is removed. */
function prepare(folder: string): void {
  // A kill can leave this file empty, and PostgreSQL then refuses to start. A full one may belong to a real server.
  const pidFile = join(folder, 'postmaster.pid')
  if (statSync(pidFile, { throwIfNoEntry: false })?.size === 0) rmSync(pidFile)
  const names = readdirSync(folder).filter((name) => !HARMLESS.test(name) && !name.startsWith(LOCK))
  if (!names.includes(UNFINISHED)) {
    if (names.includes('PG_VERSION')) return
    if (names.length > 0) {
      throw new UnusableFolder('55000', `${folder} contains files, but no database. Use a new or empty folder`)
    }
  }
  writeFileSync(join(folder, UNFINISHED), '')
  for (const name of names) if (OF_POSTGRES.test(name)) rmSync(join(folder, name), { recursive: true })
}
