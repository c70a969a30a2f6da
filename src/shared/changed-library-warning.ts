/**
 * Changed library warning: warns that a library does not behave as its adapter expects (../adapters/README.md).
 *
 * An adapter has no reporter, and usually checks its library before `createOnce` is called. So the warning goes to the latest
 * instance, or waits for the first.
 *
 * @module
 */

import { processWide } from './process-wide.ts'
import type { Reporter } from './reporter.ts'

interface State {
  readonly waiting: Set<string>
  reporter?: Reporter
}

const state = /* @__PURE__ */ processWide<State>('changed libraries', () => ({ waiting: new Set() }))

/** @param finding - The change and its consequence, as one sentence. */
export function reportChangedLibrary(finding: string): void {
  if (state.reporter === undefined) state.waiting.add(finding)
  else state.reporter.report('library-changed', `${finding}. Use a release that docs/reference/support.md supports`)
}

export function reportChangedLibrariesTo(reporter: Reporter): void {
  if (!reporter.isHeard) return
  state.reporter = reporter
  for (const finding of state.waiting) reportChangedLibrary(finding)
  state.waiting.clear()
}
