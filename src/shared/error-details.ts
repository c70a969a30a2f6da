/**
 * Error details: the message, stack and causes of an error as bounded text. They may quote users' data, so they are logged and stored
 * only with `errorDetails`. (T7)
 *
 * @module
 */

import { framesOf, isOwnError } from './error-name.ts'
import { isOnceError } from './errors.ts'
import { isError } from './unknown-values.ts'

/** Encrypted, 200 such texts fit into the room that a job's document on MongoDB leaves for its history. */
const BYTES_MAX = 3_000
const MESSAGE_BYTES_MAX = 300
const ERRORS_MAX = 5
/** These could move a terminal's cursor, or reorder the text. */
const CONTROL = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu

/** The frames of Node.js and of this package. */
export const PLUMBING: RegExp = /node:|\(<anonymous>\)|[/\\]dist[/\\]shared[/\\]chunks[/\\]/
export const SEE_DETAILS = "To see the error's message, set errorDetails: true in createOnce"

/** One line for each message and frame. Other members are left out, because errors of HTTP clients hold credentials. Never throws. */
export function detailsOf(error: unknown): string {
  const chain = chainOf(error)
  // Neither a long message nor a long stack pushes the causes out.
  const share = Math.floor(BYTES_MAX / chain.length) - 1
  return chain.map((one, at) => cut((at === 0 ? '' : 'Caused by: ') + textOf(one, share), share)).join('\n')
}

/** If `warning` lacks the message of `error`, adds that message or the name of the option. */
export function withMessage(warning: string, error: unknown, hasDetails: boolean): string {
  try {
    if (error === undefined || isOnceError(error) || (isError(error) && isOwnError(error))) return warning
    const message = messageOf(error)
    if (warning.includes(message)) return warning
    if (!hasDetails && !isError(error) && !warning.includes(typeof error)) return warning
    const more = hasDetails ? `The error says: ${printable(message, MESSAGE_BYTES_MAX)}` : SEE_DETAILS
    return `${warning.replace(/\.$/, '')}. ${more}`
  } catch {
    return warning
  }
}

/** The error and those that it wraps, each once. Never throws. */
export function chainOf(error: unknown): unknown[] {
  const chain = new Set([error])
  try {
    for (const one of chain) {
      const { cause, errors } = Object(one) as Record<string, unknown>
      const wrapped = [cause, ...(Array.isArray(errors) ? (errors as unknown[]).slice(0, ERRORS_MAX) : [])]
      for (const inner of wrapped) if (inner !== undefined && chain.size < ERRORS_MAX) chain.add(inner)
    }
  } catch {
    // An accessor has thrown, so the chain ends here.
  }
  return [...chain]
}

function textOf(error: unknown, bytesMax: number): string {
  try {
    const { name, stack } = Object(error) as Record<string, unknown>
    const head = typeof name === 'string' ? `${name}: ${messageOf(error)}` : messageOf(error)
    const frames = typeof stack === 'string' ? framesOf(error as Error) : []
    const lines = [head, ...frames.filter((frame) => !PLUMBING.test(frame))]
    return lines.map((line) => printable(line, Math.floor(bytesMax / 2))).join('\n')
  } catch {
    return 'an error that cannot be read'
  }
}

function messageOf(error: unknown): string {
  if (Object(error) !== error) return String(error)
  const { message } = error as Record<string, unknown>
  return typeof message === 'string' ? message : 'an object without a message'
}

function printable(text: string, bytesMax: number): string {
  const written = (one: string) => (one === '\n' ? '\\n' : `\\u{${one.codePointAt(0)?.toString(16)}}`)
  return cut(text.slice(0, bytesMax + 1).replace(CONTROL, written), bytesMax)
}

function cut(text: string, bytesMax: number): string {
  const bytes = Buffer.from(text)
  if (bytes.byteLength <= bytesMax) return text.toWellFormed()
  return `${bytes.toString('utf8', 0, bytesMax - 3).replace(/\ufffd$/, '')}...`
}
