/**
 * Rules for the names and positions of the memos that store a wait (../job/signal.ts).
 *
 * @module
 */

import type { Wait } from '../job/signal.ts'
import { END_POSITION } from '../job/signal.ts'

/** The name of the memo that ends a wait. Handlers cannot use it. */
export function endName(wait: Wait): string {
  return `${wait.name}#${wait.for}`
}

export function signalName(name: string): string {
  return endName({ name, for: 'signal' })
}

/** The reverse of `endName`, to be spread into a record. */
export function withWait(end: unknown): { readonly wait: Wait } | undefined {
  if (typeof end !== 'string') return undefined
  const [name = '', what] = end.split('#')
  return what === 'signal' || what === 'time' ? { wait: { name, for: what } } : undefined
}

export function isEndOfWait({ position }: { readonly position: number }): boolean {
  return position === END_POSITION
}
