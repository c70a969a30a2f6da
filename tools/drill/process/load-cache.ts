/**
 * Load cache: later processes of a drill reuse the package paths that the first one resolved, and its compiled code.
 * Loading packages is most of the CPU time of a run.
 *
 * The same modules are loaded with and without it.
 *
 * @module
 */

import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import module from 'node:module'
import { join } from 'node:path'

/** A member of `node:module` that is not in its types. */
interface Loader {
  /** The paths that `require` has resolved. It looks here first. */
  readonly _pathCache?: Record<string, string> | undefined
}

/**
 * Called before anything is loaded.
 *
 * @param folder - Shared by the processes of one drill. Packages must not move while it is in use.
 * @returns To be called when everything is loaded.
 */
export function useLoadCache(folder: string): () => void {
  const loader = module as unknown as Loader
  const places = join(folder, 'places.json')
  module.enableCompileCache(join(folder, 'code'))
  const known = readPaths(places)
  if (known !== undefined) Object.assign(loader._pathCache ?? {}, known)
  return () => {
    if (known !== undefined) return
    try {
      // The process may be killed at any time, so it writes now and not at exit, and renames to avoid a partial file.
      module.flushCompileCache()
      const own = `${places}.${process.pid}`
      writeFileSync(own, JSON.stringify(loader._pathCache ?? {}))
      renameSync(own, places)
    } catch {
      // Later processes then resolve the paths themselves.
    }
  }
}

function readPaths(path: string): Record<string, string> | undefined {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as Record<string, string>
  } catch {
    // This process is among the first.
    return undefined
  }
}
