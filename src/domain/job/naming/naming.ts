/**
 * Naming: how a kind finds scope and key of a job, from its payload or from a short reference.
 *
 * The scope ends with the kind's name, so two kinds never collide. It begins with the tenant, because search and `erase` select by
 * the first parts.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import type { ObjectIdLike } from '../../../shared/object-id.ts'
import { describe, refuseUnknownOptions } from '../../../shared/options.ts'
import { type ScopeInput, scopePart, scopeParts } from '../../operation/identity.ts'
import { FreshKeys } from './fresh-key.ts'

/** An integer is the same key as its decimal digits, and an ObjectId as its hex digits. */
export type JobKey = string | number | bigint | ObjectIdLike

export interface JobName {
  readonly scope: ScopeInput
  readonly key: string
}

/** A job of `add` is named by its key, or by `{ tenant, key }` if its kind has the option `scope`. */
export type JobReference<Key = JobKey> = Key | { readonly tenant: ScopeInput; readonly key: Key } | JobName

export interface NamingOptions<Payload> {
  /**
   * Returns the key of a job from the payload that `add` gets, before any `schema`. Default: a fresh key, so that each `add` is a new job.
   *
   * @remarks
   * A job with a fresh key is refused with a `TypeError` where a repeat would add it again: in a handler outside `op.transaction`, and in
   * `startMany` outside a guarded transaction. It takes no `whenExists`.
   */
  readonly key?: ((payload: Payload) => JobKey) | undefined
  /** Returns the tenant of a job of `add`. The job's scope is the tenant followed by the kind's name. Default: the name alone. */
  readonly scope?: ((payload: Payload) => ScopeInput) | undefined
  /**
   * In place of `scope`, for a kind that moves from `start` to `add`: the scope that `start` got, or a function that returns it.
   *
   * @remarks
   * Kinds with the same `exactScope` share their keys, so `cancel`, `status` and the signals of either kind reach the job. A signal
   * follows the `encryption` and `whenUnused` of the job's own kind, and throws if the same `once` has not defined that kind. Limits and
   * pauses apply to each kind by itself. With a function, name a job by `{ scope, key }`. `once.schedule`, a listener and `accept` name
   * their jobs themselves, and ignore `key`, `scope` and `exactScope`.
   */
  readonly exactScope?: ScopeInput | ((payload: Payload) => ScopeInput) | undefined
}

export class Naming {
  readonly options: NamingOptions<unknown>
  /** Undefined if the kind has the option `key`. */
  readonly freshKeys: FreshKeys | undefined
  readonly #kind: string

  /** @throws {TypeError} */
  constructor(kind: string, { key, scope, exactScope }: NamingOptions<unknown>) {
    if (scope !== undefined && exactScope !== undefined)
      throw new TypeError('once.define takes scope or exactScope; keep exactScope if jobs were started under it')
    if (exactScope !== undefined && typeof exactScope !== 'function') scopeParts(exactScope)
    this.#kind = kind
    this.options = { key, scope, exactScope }
    this.freshKeys = key === undefined ? new FreshKeys(kind) : undefined
  }

  /** Whether the scope depends on the payload. */
  get hasTenants(): boolean {
    return typeof (this.options.scope ?? this.options.exactScope) === 'function'
  }

  ofPayload(payload: unknown): JobName {
    const { key, scope, exactScope } = this.options
    if (payload === undefined) throw this.#mistake('needs a payload; pass null if it has none')
    return this.#named(
      this.freshKeys?.next() ?? key?.(payload),
      typeof exactScope === 'function' ? exactScope(payload) : scope?.(payload),
    )
  }

  ofReference(reference: JobReference): JobName {
    const { key, scope } = this.options
    const given = scopePart(reference) as JobReference | null
    if (typeof given !== 'object' || given === null) {
      if (key === undefined && typeof reference !== 'string')
        throw this.#mistake('has no option key, so name its job by the key from job(), or by { scope, key }')
      if (this.hasTenants) throw this.#mistake(`has tenants, so name its job by { ${scope ? 'tenant' : 'scope'}, key }`)
      return this.#named(given, undefined)
    }
    if ('tenant' in given) {
      if (scope === undefined) throw this.#mistake('has no option scope, so name its job without a tenant')
      refuseUnknownOptions(`a job of ${this.#kind}`, given, ['tenant', 'key'])
      return this.#named(given.key, given.tenant)
    }
    // With the tenant in the place of the scope, a cancel would miss its job and only answer `notFound`.
    if (scope !== undefined && !('scope' in given && scopeParts(given.scope).at(-1) === this.#kind))
      throw this.#mistake('adds its name to the scope, so name its job by { tenant, key }')
    if (!('scope' in given)) throw this.#mistake('takes the key of a job here, not its payload')
    return given
  }

  #named(given: unknown, tenant: ScopeInput | undefined): JobName {
    const { exactScope } = this.options
    const key = scopePart(given)
    if (typeof key !== 'string') throw this.#mistake(`needs a string or a safe integer as key, got ${describe(given)}`)
    if (!this.hasTenants) return { scope: (exactScope as ScopeInput | undefined) ?? this.#kind, key }
    if (tenant === undefined) throw this.#mistake('needs a tenant, but its scope is undefined')
    const parts = scopeParts(tenant)
    return { scope: exactScope === undefined ? [...parts, this.#kind] : parts, key }
  }

  #mistake(what: string): TypeError {
    return inOwnWords(new TypeError(`the kind ${this.#kind} ${what}`))
  }
}
