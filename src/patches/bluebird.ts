/**
 * Bluebird runs the callbacks of all requests in the async context of the request that woke its queue, so their writes would go
 * to that request's transaction. From version 3.7 on, one setting prevents that.
 *
 * @module
 */

export type Bluebird = Partial<PromiseConstructor> & { config?(options: { asyncHooks: true }): void }

const MAIN_FILE = /[\\/]bluebird[\\/]js[\\/]\w+[\\/]bluebird\.js$/

/** An application may load it late, but the search takes too long for every work. So the first works search, and then one a second. */
let searchesLeft = 100
let searchedAt = 0

/** Called before each work: the first query comes too late, because it may be in such a callback. */
export function configureBluebirdIfDue(nowMs: number): void {
  if (searchesLeft > 0) searchesLeft -= 1
  // Fake timers set the clock back.
  else if (Math.abs(nowMs - searchedAt) < 1_000) return
  searchedAt = nowMs
  configureBluebird()
}

/** Returns the loaded copies with their files. */
export function configureBluebird(): (readonly [string, Bluebird | undefined])[] {
  // Cloudflare Workers have no executable, and no files.
  if (!globalThis.process?.execPath) return []
  const { cache } = process.getBuiltinModule('node:module').createRequire(process.execPath)
  return Object.keys(cache)
    .filter((file) => file.endsWith('bluebird.js') && MAIN_FILE.test(file))
    .map((file) => {
      const copy = cache[file]?.exports as Bluebird | undefined
      copy?.config?.({ asyncHooks: true })
      return [file, copy]
    })
}
