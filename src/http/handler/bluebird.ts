/**
 * Bluebird runs the callbacks of all requests from one queue, in the async context of the request that woke the queue. A guarded
 * pool then sends their queries to that request's transaction, and cannot notice it.
 *
 * @module
 */

import { currentWork, withoutWork } from '../../domain/transaction/current-work.ts'
import type { Reporter } from '../../shared/reporter.ts'

const MAIN_FILE = /[\\/]bluebird[\\/]js[\\/]\w+[\\/]bluebird\.js$/

const checked = new WeakSet<Reporter>()

/** Reports each loaded copy of Bluebird that mixes contexts. Call it inside a work; only the first call checks. */
export function reportBluebird(reporter: Reporter): void {
  if (checked.has(reporter)) return
  checked.add(reporter)
  // Cloudflare Workers have no executable, and no files.
  if (!process.execPath) return
  const { cache } = process.getBuiltinModule('node:module').createRequire(process.execPath)
  for (const file of Object.keys(cache).filter((name) => MAIN_FILE.test(name))) {
    const copy = cache[file]?.exports as Partial<PromiseConstructor> | undefined
    const contextOfCallback = () => copy?.resolve?.().then(currentWork)
    void Promise.all([withoutWork(contextOfCallback), contextOfCallback()]).then(([outside, inside]) => {
      if (outside === inside) reporter.report('context-mixed', messageAbout(file))
    })
  }
}

const messageAbout = (file: string): string =>
  `Bluebird is loaded (${file}), and queries in its callbacks can commit or roll back with another request: ` +
  'use version 3.7 and call Bluebird.config({ asyncHooks: true }) at the start'
