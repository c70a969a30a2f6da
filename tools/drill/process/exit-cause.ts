/**
 * Exit cause: the handler's process reports why it ends, because an exit code does not say it.
 *
 * Only monitors are used. A listener for `uncaughtException` would keep the process alive, and change the verdict.
 *
 * @module
 */

import { inspect } from 'node:util'
import { isError } from '../../../src/shared/unknown-values.ts'

const CAUSE_CHARS = 300

/** Calls `report` while the process exits. A signal ends the process without a call. */
export function onExit(report: (cause: string) => void): void {
  let fatal: string | undefined
  let caught: string | undefined
  process.on('uncaughtExceptionMonitor', (error: unknown, origin) => {
    const cause = `${origin === 'unhandledRejection' ? 'unhandled rejection' : uncaught(error)}: ${summary(error)}`
    if (process.listenerCount('uncaughtException') === 0) fatal = cause
    else caught = cause
  })
  process.on('exit', (code) => {
    const cause = fatal ?? `process.exit(${code})${caught === undefined ? '' : ` after ${caught}`}`
    report(cause.slice(0, CAUSE_CHARS))
  })
}

/** Node.js marks the error of an `error` event without a listener, for its own crash report. */
function uncaught(error: unknown): string {
  const symbol = Object.getOwnPropertySymbols(Object(error)).find(
    ({ description }) => description === 'kEnhanceStackBeforeInspector',
  )
  const enhance: unknown = symbol === undefined ? undefined : Reflect.get(Object(error), symbol)
  if (typeof enhance !== 'function') return 'uncaught error'
  const emitter = /Emitted 'error' event on (\S+) instance/.exec(String(enhance()))?.[1]
  return `unhandled 'error' event${emitter === undefined ? '' : ` of ${emitter}`}`
}

function summary(error: unknown): string {
  const text = isError(error) ? `${error.message || error.name}` : inspect(error, { breakLength: Infinity })
  return text.trim().split('\n', 1)[0] ?? ''
}
