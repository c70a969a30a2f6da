/**
 * The parts of commands that the next steps of jobs and of messages share.
 *
 * @module
 */

import type { Pausable } from '../../domain/standstill/pauses.ts'
import { act } from '../operation-advice.ts'

/** A placeholder, unless the name means the same in every shell. */
export function nameInCommand(name: string): string {
  return /^[a-z][\w.:-]*$/i.test(name) ? name : 'NAME'
}

export function resumeOf({ part, name }: Pausable): string {
  return act(`resume --${part} ${nameInCommand(name)}`)
}
