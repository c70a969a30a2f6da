/**
 * The key of a job whose kind has no option `key`. It is random, so code that runs again makes another job.
 *
 * The key shows by its form that it is fresh, because the application may copy the job before it starts it.
 *
 * @module
 */

import { randomUUID } from '../../../shared/crypto.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { isInHandler } from '../../transaction/handler-context.ts'

const PREFIX = 'job~'
const KEY_CHARS = PREFIX.length + 36

export function freshKey(): string {
  return PREFIX + randomUUID()
}

export function isFreshKey(key: unknown): boolean {
  return typeof key === 'string' && key.length === KEY_CHARS && key.startsWith(PREFIX)
}

/**
 * Call it for a start that no guarded transaction takes.
 *
 * @throws {TypeError} The code around the start may run again, and would then add a second job.
 */
export function refuseRepeatable(kind: string, key: unknown, call: 'add' | 'startMany' | 'run'): void {
  if (!isFreshKey(key)) return
  if (isInHandler()) {
    const cure = call === 'run' ? 'Use op.startChildren' : `Call ${call} inside op.transaction`
    throw mistake(kind, `each attempt of this handler would add another job. ${cure}, or give the kind a key`)
  }
  if (call === 'startMany') {
    const cure = 'Call it inside once.transaction, or give the kind a key'
    throw mistake(kind, `a repeat of a failed startMany would add its first jobs again. ${cure}`)
  }
}

/** @throws {TypeError} No job has a fresh key yet, so the option would do nothing. */
export function refuseWhenExists(kind: string, key: unknown, whenExists: unknown): void {
  if (whenExists !== undefined && whenExists !== 'refuse' && isFreshKey(key))
    throw mistake(kind, 'whenExists finds no earlier job. Give the kind a key, such as (payload) => payload.id')
}

function mistake(kind: string, what: string): TypeError {
  return inOwnWords(new TypeError(`The kind ${kind} has no key, so ${what}`))
}
