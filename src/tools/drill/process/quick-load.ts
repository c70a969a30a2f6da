/**
 * Quick load: what the first process of a drill finds out while it loads the drill file is not looked for again by those
 * behind it. Loading packages is most of what a run costs a processor.
 *
 * It changes nothing about what is loaded: the places of packages, and their compiled code where Node.js can keep that.
 *
 * @module
 */

import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import module from 'node:module'
import { join } from 'node:path'

/** Members of `node:module` that only newer versions have, or that are not in its types. */
interface Loader {
  /** Where `require` has found what, from which folders. It looks here first. */
  readonly _pathCache?: Record<string, string> | undefined
  readonly enableCompileCache?: ((folder: string) => unknown) | undefined
  readonly flushCompileCache?: (() => void) | undefined
}

/**
 * Called before anything is loaded.
 *
 * @param folder - That the processes of one drill share. Its files stay where they are meanwhile.
 * @returns To be called when everything is loaded.
 */
export function loadQuickly(folder: string): () => void {
  const loader = module as unknown as Loader
  const places = join(folder, 'places.json')
  loader.enableCompileCache?.(join(folder, 'code'))
  const known = readPlaces(places)
  if (known !== undefined) Object.assign(loader._pathCache ?? {}, known)
  const forget = answerForCloudflare()
  return () => {
    forget()
    if (known !== undefined) return
    try {
      // A process is killed at any time, so it cannot do this as it ends, and nobody may find half a file.
      loader.flushCompileCache?.()
      const own = `${places}.${process.pid}`
      writeFileSync(own, JSON.stringify(loader._pathCache ?? {}))
      renameSync(own, places)
    } catch {
      // Then the others find it out themselves.
    }
  }
}

function readPlaces(path: string): Record<string, string> | undefined {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as Record<string, string>
  } catch {
    // This process is among the first.
    return undefined
  }
}

/**
 * To find out whether it runs at Cloudflare, pg makes a `Response` where there is no `navigator`, and Node.js 20 loads all
 * of fetch for that: a tenth of what starting a handler costs. It is told so instead, and nobody else is told anything.
 */
function answerForCloudflare(): () => void {
  if ('navigator' in globalThis) return () => {}
  Object.defineProperty(globalThis, 'navigator', {
    configurable: true,
    get: () => (/[\\/]pg[\\/]lib[\\/]stream\.js/.test(new Error().stack ?? '') ? { userAgent: 'Node.js' } : undefined),
  })
  return () => Reflect.deleteProperty(globalThis, 'navigator')
}
