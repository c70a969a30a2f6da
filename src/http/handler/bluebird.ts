/**
 * Bluebird before version 3.7 cannot be told to keep the async context of its callbacks (../../patches/bluebird.ts).
 * It may belong to a library that never sends a query, so it only gets a warning.
 *
 * @module
 */

import { currentWork, withoutWork } from '../../domain/transaction/current-work.ts'
import { configureBluebird } from '../../patches/bluebird.ts'
import type { Reporter } from '../../shared/reporter.ts'

const checked = new WeakSet<Reporter>()

/** Reports each loaded copy of Bluebird that mixes contexts. Call it inside a work; only the first call checks. */
export function reportBluebird(reporter: Reporter): void {
  if (checked.has(reporter)) return
  checked.add(reporter)
  for (const [file, copy] of configureBluebird()) {
    const contextOfCallback = () => copy?.resolve?.().then(currentWork)
    void Promise.all([withoutWork(contextOfCallback), contextOfCallback()]).then(([outside, inside]) => {
      if (outside === inside) reporter.report('context-mixed', messageAbout(file))
    })
  }
}

const messageAbout = (file: string): string =>
  `Bluebird is loaded (${file}), and queries in its callbacks can commit or roll back with another request: ` +
  'use version 3.7'
