/**
 * In tests: `drill` and `replayDrill` as the testing entry point exports them, and the assertion for their result.
 *
 * @module
 */

import vm from 'node:vm'
import { type DrillChange, type DrillOptions, replayDrill as replayHere, watchedDrill } from '../drill.ts'
import { builtFile } from '../process/built-file.ts'
import type { DrillResult } from '../result.ts'
import { deathText, failureText, interruptedText } from './lines.ts'
import { inOwnProcess } from './own-process.ts'
import type { Task } from './protocol.ts'

/** Results whose lines are in an error already. */
const asserted = new WeakSet<DrillResult>()

/**
 * Runs the handler of a file once without faults, and then again with a fault in each window that it found. It also
 * resolves if windows fail; {@link assertPassed} then fails a test.
 *
 * The member `result` of an error is the {@link DrillResult} with everything that was found before.
 *
 * @throws {TypeError} The file is not a drill, something is missing, or `only` matches no window.
 * @throws {DrillRefused} Data could be lost.
 * @throws {Error} The handler cannot be started, or a function of the drill file fails.
 * @example
 * assertPassed(await drill('./orders.drill.ts'))
 */
export function drill(file: string, options: DrillOptions = {}): Promise<DrillResult> {
  return run({ file }, options)
}

/**
 * Runs one window again.
 *
 * @param token - The token that the report shows for a window. Its path is relative to `folder`.
 */
export function replayDrill(token: string, folder: string, options: DrillOptions = {}): Promise<DrillResult> {
  return run({ token, folder }, options)
}

/**
 * Fails a test unless the drill has passed.
 *
 * @throws {Error} The message has one line for each failing window: its verdict, what to fix, and how to run it again.
 */
export function assertPassed(result: DrillResult): void {
  if (!Array.isArray((result as Partial<DrillResult> | undefined)?.windows)) {
    throw new TypeError('assertPassed needs the result of a drill: assertPassed(await drill(file))')
  }
  if (result.passed) return
  asserted.add(result)
  const error = new Error(failureText(result))
  // Runners show the code of the first frame, which should be the test.
  Error.captureStackTrace(error, assertPassed)
  throw error
}

/** Under a test runner it also prints the failures that the runner would not show. */
function run(task: Task, options: DrillOptions): Promise<DrillResult> {
  // Jest's variable in the environment would also be seen by programs that a test starts.
  const isJest = Symbol.for('jest-native-promise') in globalThis
  const isRunner =
    isJest || hasLoadedNodeTest() || ['VITEST', 'NODE_TEST_CONTEXT'].some((name) => process.env[name] !== undefined)
  // Without the modules of `vm`, Jest forbids the `import()` of the drill file.
  const { ownProcess = isJest && !('SourceTextModule' in vm) } = options
  const entry = ownProcess ? builtFile('drill/runner/child.js') : undefined
  const onAbort = isRunner ? print : () => {}
  const running =
    entry === undefined
      ? inThisProcess(task, options, onAbort)
      : inOwnProcess(task, options, { entry, keepsAlive: !isJest, onAbort })
  if (!isRunner) return running
  return running.then(
    (result) => {
      void printUnlessAsserted(result)
      return result
    },
    (error: Error & { readonly result?: DrillResult }) => {
      // The runner shows the error, but not the windows that failed before it.
      if (error.result?.windows.some(({ status }) => status === 'failed')) print(failureText(error.result))
      throw error
    },
  )
}

function inThisProcess(task: Task, options: DrillOptions, onAbort: (found: string) => void): Promise<DrillResult> {
  if ('token' in task) return replayHere(task.token, task.folder, options)
  const onChange = ({ result, latest }: DrillChange): void => {
    if (result.endedEarly === 'interrupted' && latest === undefined) onAbort(interruptedText(result))
  }
  return watchedDrill(task.file, options, { onChange })
}

/** `node orders.test.js` sets no variable. */
function hasLoadedNodeTest(): boolean {
  const { moduleLoadList } = process as { readonly moduleLoadList?: readonly string[] }
  return moduleLoadList?.includes('NativeModule test') === true
}

/** Turns of the microtask queue in which a test that awaits the drill gets to `assertPassed`. Timers may be fakes. */
const TURNS = 20

/** A test that only checks `result.passed` would show nothing but `false`. */
async function printUnlessAsserted(result: DrillResult): Promise<void> {
  print(deathText(result) ?? '')
  for (let turn = 0; turn < TURNS; turn += 1) await Promise.resolve()
  if (!result.passed && result.endedEarly !== 'interrupted' && !asserted.has(result)) print(failureText(result))
}

/** Not through `console`: runners wrap each call in lines of their own, and Jest fails if it comes after the test. */
function print(text: string): void {
  if (text !== '') process.stderr.write(`${text}\n`)
}
