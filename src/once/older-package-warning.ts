/**
 * Older package warning: warns if the process has loaded an older version of this package too.
 *
 * Each version leaves its name on `globalThis` (../shared/process-wide.ts). Release 0.1.0 leaves nothing, and is not found.
 *
 * @module
 */

import { withoutWork } from '../domain/transaction/current-work.ts'
import { loadedVersions, PACKAGE_VERSION, processWide } from '../shared/process-wide.ts'
import type { Reporter } from '../shared/reporter.ts'

const LOOK_AGAIN_MS = 3_000

const state = /* @__PURE__ */ processWide('older versions', () => ({ isReported: false }))

/** Looks now, and once more after the program has had time for its other imports. */
export function reportOlderVersions(reporter: Reporter): void {
  if (!reporter.isHeard) return
  const look = () => {
    const older = loadedVersions().filter((version) => isOlder(version, PACKAGE_VERSION))
    if (state.isReported || older.length === 0) return
    state.isReported = true
    reporter.report(
      'two-versions',
      `This process has loaded version ${PACKAGE_VERSION} and the older ${older.join(', ')}. They share no state, so one does not see the transactions and guards of the other. Run npm ls effectively-once, and keep one version`,
    )
  }
  look()
  // A `Watch` would wake an idle process twelve times for this one look.
  withoutWork(() => setTimeout(look, LOOK_AGAIN_MS).unref())
}

/** Compares major, minor and patch. A part that is not a number is neither older nor newer. */
function isOlder(version: string, than: string): boolean {
  const [one = [], other = []] = [version, than].map((text) => text.split('.', 3).map((part) => parseInt(part, 10)))
  const at = one.findIndex((part, index) => part !== other[index])
  return Number(one[at]) < Number(other[at])
}
