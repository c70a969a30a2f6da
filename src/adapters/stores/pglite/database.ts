/**
 * Database: opens the PGlite of a folder at the first use, once for all pools of this process on it.
 *
 * @module
 */

import { existsSync, mkdirSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LOCK, lockFolder, UnusableFolder } from './folder-lock.ts'
import type { PgliteInstance, PgliteModule } from './handle.ts'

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
 * @throws {Error} Another process has the folder, or it holds something else.
 */
export function openFolder({ PGlite }: PgliteModule, path: string): OpenDatabase {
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
  const unfinished = join(folder, UNFINISHED)
  const isNew = !existsSync(join(folder, 'PG_VERSION')) || existsSync(unfinished)
  if (isNew && !existsSync(unfinished) && filesIn(folder).length > 0) {
    throw new UnusableFolder('55000', `${folder} contains files, but no database. Use a new or empty folder`)
  }
  const unlock = lockFolder(folder)
  process.once('exit', unlock)
  if (isNew) {
    writeFileSync(unfinished, '')
    for (const name of filesIn(folder)) rmSync(join(folder, name), { recursive: true })
  }
  const db = new PGlite(folder)
  if (isNew) db.waitReady.then(() => rmSync(unfinished)).catch(() => {})
  return {
    db,
    unlock: () => {
      process.off('exit', unlock)
      unlock()
    },
  }
}

/** Without hidden files, such as a .gitkeep, and without ours. */
function filesIn(folder: string): readonly string[] {
  return readdirSync(folder).filter((name) => !name.startsWith('.') && !name.startsWith(LOCK) && name !== UNFINISHED)
}
