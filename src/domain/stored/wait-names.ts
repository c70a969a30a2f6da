/**
 * Rules for the names and positions of the memos that store a wait (../../contracts/store/job/signal.ts).
 *
 * @module
 */

import { END_POSITION, type Wait } from '../../contracts/store/job/signal.ts'

/** The name of the memo that ends a wait. Handlers cannot use it. */
export function endName(wait: Wait): string {
  return `${wait.name}#${wait.for}`
}

export function signalName(name: string): string {
  return endName({ name, for: 'signal' })
}

/** The name of the signal that holds a message. The first one has the number 1. */
export function messageName(name: string, number: number): string {
  return `${name}::message-${number}`
}

/** The name that the sender of this signal or message has given. */
export function givenName(name: string): string {
  return name.replace(/::message-\d+$/, '')
}

/** `waitsFor` of a release. A third part marks the wait of `op.waitUntil`. */
export function storedWait(wait: Wait): string {
  return wait.looks === true ? `${endName(wait)}#looks` : endName(wait)
}

/** The reverse of `endName` and of `storedWait`, to be spread into a record. */
export function withWait(end: unknown): { readonly wait: Wait } | undefined {
  if (typeof end !== 'string') return undefined
  const [name = '', what, how] = end.split('#')
  if (what !== 'signal' && what !== 'time') return undefined
  return { wait: { name, for: what, ...(how === 'looks' && { looks: true }) } }
}

export function isEndOfWait({ position }: { readonly position: number }): boolean {
  return position === END_POSITION
}
