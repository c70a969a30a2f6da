/**
 * Logger: turns a warning into an entry for pino or `console`, with a level and fields.
 *
 * An error is never passed on as it is. Its message, and members such as `detail`, `query` or `config`, may quote a payload,
 * a key or a password, and loggers print them all.
 *
 * @module
 */

import { detailsOf } from './error-details.ts'
import { framesOf } from './error-name.ts'
import { causeOf } from './error-text.ts'
import type { Identity } from './events/event.ts'
import { isError } from './unknown-values.ts'
import type { WarningCode } from './warning-code.ts'

/** pino, `console`, or another object whose methods take the fields first, as those of pino do. */
export interface Logger {
  info(fields: object, message: string): unknown
  warn(fields: object, message: string): unknown
  error(fields: object, message: string): unknown
}

/** The subject of a warning. Only a logger and `onError` get these facts. */
export interface WarningFacts {
  readonly operationId?: string | undefined
  readonly messageId?: string | undefined
  readonly kind?: string | undefined
  readonly effect?: string | undefined
  readonly consumer?: string | undefined
  readonly topic?: string | undefined
  readonly route?: string | undefined
  readonly schedule?: string | undefined
  readonly error?: unknown
  /** Logged only with `identify`. */
  readonly identity?: Identity | undefined
  /** Text of the message that may name a tenant. The logger and the console get it only with `identify`. */
  readonly quotes?: string | undefined
}

export interface LogEntry {
  readonly code: string
  readonly message: string
  readonly count?: number | undefined
  readonly facts?: WarningFacts | undefined
}

/** Work that stays undone, or may be wrong, until a person acts. */
export const NEEDS_PERSON: readonly string[] = [
  'answer-not-stored',
  'call-unaccounted',
  'commits-lost',
  'connector-stopped',
  'consumer-dead-letter',
  'consumer-quarantined',
  'database-copied',
  'effect-unknown',
  'expired-kept',
  'finish-given-up',
  'finish-steps-differ',
  'job-parked',
  'job-poison',
  'job-unclaimed',
  'listener-absent',
  'listener-job-stopped',
  'listener-quarantined',
  'no-handler',
  'no-queue',
  'not-captured',
  'queue-shared',
  'records-skipped',
  'relay-quarantined',
  'secret-missing',
  'tables-not-ready',
  'tick-failed',
  'webhook-not-kept',
  'webhook-parked',
] satisfies WarningCode[]

/** Characters of a line; an error of a driver may quote a whole statement. */
const LINE_MAX = 1_000
/** Line breaks and control characters could forge lines of a log. */
const CONTROL = /[^ -~\xa0-\u2027\u202a-\uffff]+/g

/** The line for a console. The code comes last, because programs look for the name of the package and the sentence. */
export function lineOf(code: string, message: string): string {
  return `${oneLine(`effectively-once: ${message}`)} [${code}]`
}

export function loggedText(message: string, quotes: string | undefined, identifies: boolean): string {
  return identifies || quotes === undefined ? message : message.replaceAll(quotes, '(shown with identify: true)')
}

/** Returns the result of the logger's method, which may be a promise that rejects. */
export function log(
  logger: Logger,
  identifies: boolean,
  { code, message, count, facts = {} }: LogEntry,
  hasDetails = false,
): unknown {
  const { error, identity, quotes, ...ids } = facts
  const level = code === 'recovered' ? 'info' : NEEDS_PERSON.includes(code) ? 'error' : 'warn'
  const text = loggedText(message, quotes, identifies)
  const all = {
    code,
    count,
    ...ids,
    ...(identifies && identity),
    err: error === undefined ? error : copyOf(error, hasDetails),
  }
  const fields = Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined))
  if (!('groupCollapsed' in logger)) return logger[level](fields, oneLine(text))
  // A console prints its arguments in their order, and reads `%` in the first one.
  return (logger as unknown as Console)[level]('%s', lineOf(code, text), fields)
}

function oneLine(text: string): string {
  const line = text.replaceAll(CONTROL, ' ')
  return line.length > LINE_MAX ? `${line.slice(0, LINE_MAX)}...` : line
}

/** A new error with the name, code and frames of `error`, and the words that ./error-text.ts allows or its details. */
function copyOf(error: unknown, hasDetails: boolean): Error {
  const copy = new Error(oneLine(causeOf(error)))
  let frames: readonly string[] = []
  try {
    if (isError(error)) {
      // pino names an error after its constructor, if it has one.
      Object.defineProperties(copy, { name: { value: String(error.name) }, constructor: { value: undefined } })
      if ('code' in error && typeof error.code === 'string') Object.assign(copy, { code: error.code })
      frames = framesOf(error)
    }
  } catch {
    // An accessor has thrown, and the warning is logged without its value.
  }
  copy.stack = hasDetails ? detailsOf(error) : [`${copy.name}: ${copy.message}`, ...frames].join('\n')
  if (hasDetails) copy.message = copy.stack.replace(/\n.*/s, '').replace(`${copy.name}: `, '')
  return copy
}
