/**
 * Background checks allowed: whether this process may check the database in the background, to find something to warn about.
 *
 * @module
 */

import { isBuild } from './next-build.ts'
import { processWide } from './process-wide.ts'

const program = /* @__PURE__ */ processWide('program', () => ({ isCommand: false }))

/** Set by `explore` during a run. A write in the background would come at another moment each time. */
export const exploration: Exploration = /* @__PURE__ */ processWide('exploration', () => ({ isRunning: false }))

interface Exploration {
  isRunning: boolean
  /** Takes the place of `once.listen` while the application starts. */
  listen?: ((listeners: object, options: object | undefined) => Promise<unknown>) | undefined
}

/** A command imports the application for its `once`, and starts none of its parts. `relay` clears the flag. */
export function declareAsCommand(isCommand = true): void {
  program.isCommand = isCommand
}

/** A unit test, a build or a command only imports the application and must not open a connection, and a drill counts every statement. */
export function mayCheckInBackground(): boolean {
  return !program.isCommand && !isUnderTest() && !isBuild()
}

export function isUnderTest(): boolean {
  const { NODE_ENV, NODE_TEST_CONTEXT, DRILL } = process.env
  return NODE_ENV === 'test' || NODE_TEST_CONTEXT !== undefined || DRILL === '1' || exploration.isRunning
}
