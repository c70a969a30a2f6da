/**
 * Preloaded into examples: a new PGlite starts from a copy of an empty database (EMPTY_PGLITE), because `initdb`
 * takes three quarters of its start. The tests in test/adapters/stores/pglite run `initdb`, in memory and in a folder.
 */
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

const require = createRequire(import.meta.url)
const vendor = require('@electric-sql/pglite')

class PGlite extends vendor.PGlite {
  constructor(dataDir) {
    const isNew = dataDir === undefined || !existsSync(`${dataDir}/PG_VERSION`)
    super({ dataDir, loadDataDir: isNew ? new Blob([readFileSync(process.env.EMPTY_PGLITE)]) : undefined })
  }
}
require.cache[require.resolve('@electric-sql/pglite')].exports = { ...vendor, PGlite }
