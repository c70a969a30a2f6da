/**
 * Store contract, checks: the questions of `effectively-once doctor` about a database. They write nothing.
 *
 * @module
 */

export interface Finding {
  /** Stable between majors, for instance `fsync`. */
  readonly code: string
  /** `error`: it endangers the guarantee or stops the application. */
  readonly level: 'error' | 'warning'
  readonly fact: string
  readonly consequence: string
  readonly cure: string
}

export interface Check {
  readonly name: string
  /** The name of an earlier check. This one is left out if that one has found an error, or was left out. */
  readonly needs?: string | undefined
  /** `unchecked` says why the check does not apply. A rejection is an error, because the check may have missed one. */
  run(): Promise<readonly Finding[] | { readonly unchecked: string }>
}
