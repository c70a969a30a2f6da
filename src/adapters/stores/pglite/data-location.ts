/**
 * Data location: where the data is, from a path or from one of PGlite's URLs.
 *
 * @module
 */

import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

/** Two letters or more, because `C://data` is a path. */
const SCHEME = /^([a-z][a-z\d+-]+):\/\//iu

/**
 * @returns The absolute path; undefined for a database in memory.
 * @throws {TypeError} A URL of another kind, which would otherwise become the name of a folder.
 */
export function folderOf(where: unknown): string | undefined {
  // The commands write a folder as `pglite:./data`, and a program may read the same variable.
  const text = typeof where === 'string' ? where.replace(/^pglite:(?!\/\/)/u, '') : ''
  const scheme = SCHEME.exec(text)?.[1]?.toLowerCase()
  if (scheme === 'memory' || text === ':memory:') return undefined
  if (scheme !== undefined && scheme !== 'file') {
    throw new TypeError(
      `pglite() cannot open ${scheme}://. Pass a folder such as './data', or 'memory://'. For a server, use new pg.Pool({ connectionString })`,
    )
  }
  // PGlite reads `file://./data` as a relative path.
  const path = /^file:\/\/\//iu.test(text) ? fileURLToPath(text) : text.replace(/^file:(\/\/)?/iu, '')
  if (path === '')
    throw new TypeError('pglite() takes a folder, a PGlite instance, or nothing for a database in memory')
  return resolve(path)
}
