/**
 * Starts a PGlite that has the package's tables. Creating it takes many seconds, so its files are kept in `node_modules/.cache`.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { type PgliteInstance, pglite } from '../../src/adapters/stores/pglite/index.ts'
import { installedPglite } from '../../src/adapters/stores/pglite/installed-packages.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { PACKAGE_VERSION } from '../../src/shared/process-wide.ts'

export interface Pglite extends PgliteInstance {
  exec(text: string): Promise<readonly { readonly rows: unknown[] }[]>
  execProtocolRawStream(messages: Uint8Array, options: { onRawData(part: Uint8Array): void }): Promise<void>
  dumpDataDir(compression: 'none'): Promise<Blob>
}

/** A slow machine must not fail the migration. */
export const WAIT_MS_MAX = 600_000

export async function startPglite(extensions: object = {}): Promise<Pglite> {
  const { module, folder, version } = installedPglite()
  const maker = module.PGlite as unknown as { create(options: object): Promise<Pglite> }
  const start = async (options: object) => await migrated(await maker.create(options))
  const cache = join(folder, '../../.cache/effectively-once', `${PACKAGE_VERSION}-pglite-${version()}.tar`)
  try {
    return await start({ extensions, loadDataDir: new Blob([await readFile(cache)]) })
  } catch {
    const db = await start({ extensions })
    // The files of an extension would be in the copy.
    if (Object.keys(extensions).length === 0) await keep(db, cache)
    return db
  }
}

/** For a kept database this only checks that its migrations are those of this code. */
async function migrated(db: Pglite): Promise<Pglite> {
  const pool = pglite(db, { quiet: true, waitMs: WAIT_MS_MAX })
  await postgres(pool).migrate()
  await pool.end()
  // A kept database is on a new server, whose check would be part of every run.
  await db.exec('select effectively_once.server_check(null, false)')
  return db
}

/** Test files may run at the same time, and `node_modules` may be read-only. */
async function keep(db: Pglite, cache: string): Promise<void> {
  const unfinished = `${cache}.${randomUUID()}`
  try {
    await mkdir(dirname(cache), { recursive: true })
    await db.exec('checkpoint')
    await writeFile(unfinished, new Uint8Array(await (await db.dumpDataDir('none')).arrayBuffer()))
    await rename(unfinished, cache)
  } catch {
    await rm(unfinished, { force: true }).catch(() => {})
  }
}
