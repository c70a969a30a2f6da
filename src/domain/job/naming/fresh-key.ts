/**
 * The keys of a kind that has no option `key`. They are random, so code that runs again makes another job.
 *
 * A key shows by its form that it is fresh, because the application may copy the job before it starts it. The form differs by kind:
 * a follow-up job that takes `op.key` of such a job as its own key has the same key in each attempt.
 *
 * @module
 */

import { hash, randomUUID } from '../../../shared/crypto.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { isInHandler } from '../../transaction/handler-context.ts'

const UUID_CHARS = 36

export class FreshKeys {
  readonly #kind: string
  #knownPrefix: string | undefined

  constructor(kind: string) {
    this.#kind = kind
  }

  next(): string {
    return this.#prefix + randomUUID()
  }

  /**
   * Call it for a start that no guarded transaction takes.
   *
   * @throws {TypeError} The code around the start may run again, and would then add a second job.
   */
  refuseRepeatable(key: unknown, call: 'add' | 'startMany' | 'run'): void {
    if (!this.#includes(key)) return
    if (isInHandler()) {
      const cure = call === 'run' ? 'Use op.startChildren' : `Call ${call} inside op.transaction`
      throw this.#mistake(`each attempt of this handler would add another job. ${cure}, or give the kind a key`)
    }
    if (call === 'startMany') {
      const cure = 'Call it inside once.transaction, or give the kind a key'
      throw this.#mistake(`a repeat of a failed startMany would add its first jobs again. ${cure}`)
    }
  }

  /** @throws {TypeError} No job has a fresh key yet, so the option would do nothing. */
  refuseWhenExists(key: unknown, whenExists: unknown): void {
    if (whenExists !== undefined && whenExists !== 'refuse' && this.#includes(key))
      throw this.#mistake('whenExists finds no earlier job. Give the kind a key, such as (payload) => payload.id')
  }

  /** With a hash of the name, because a name such as `drop-null` would look like a missing value in a key. */
  get #prefix(): string {
    return (this.#knownPrefix ??= `job~${hash('sha256', this.#kind, 'hex').slice(0, 8)}~`)
  }

  #includes(key: unknown): boolean {
    return typeof key === 'string' && key.length === this.#prefix.length + UUID_CHARS && key.startsWith(this.#prefix)
  }

  #mistake(what: string): TypeError {
    return inOwnWords(new TypeError(`The kind ${this.#kind} has no key, so ${what}`))
  }
}
