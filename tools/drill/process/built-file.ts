/**
 * Built file: finds a file of the installed package that is started as a process of its own.
 *
 * @module
 */

import { fileURLToPath } from 'node:url'

const DIST = '/dist/'

/**
 * Undefined if the package runs from its sources. The depth of this code below dist/ differs between the builds.
 *
 * @param path - Relative to dist/.
 */
export function builtFile(path: string): string | undefined {
  const url = import.meta.url
  return url.endsWith('.ts') ? undefined : fileURLToPath(url.slice(0, url.lastIndexOf(DIST) + DIST.length) + path)
}
