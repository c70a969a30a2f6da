/**
 * Naming: how a kind with the option `key` finds scope and key of a job, from its payload or from a short reference.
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

/** An integer is the same key as its decimal digits, and an ObjectId as its hex digits. */
export type JobKey = string | number | bigint | ObjectIdLike

export interface JobName {
  readonly scope: ScopeInput
  readonly key: string
}

/** A job of `add` is named by its key, or by `{ tenant, key }` if its kind has the option `scope`. */
export type JobReference = JobKey | { readonly tenant: ScopeInput; readonly key: JobKey } | JobName

export interface NamingOptions<Payload> {
  /** Returns the key of a job from the payload that `add` gets, before any `schema`. Default none: jobs need `start`. */
  readonly key?: ((payload: Payload) => JobKey) | undefined
  /** Returns the tenant of a job of `add`. The job's scope is the tenant followed by the kind's name. Default: the name alone. */
  readonly scope?: ((payload: Payload) => ScopeInput) | undefined
  /**
   * In place of `scope`, for a kind that moves from `start` to `add`: the scope that `start` got, or a function that returns it.
   *
   * @remarks
   * Kinds with the same `exactScope` share their keys, and `cancel` of either kind reaches the job. Signals, limits and pauses still
   * apply to each kind by itself. With a function, name a job by `{ scope, key }`. A schedule, a listener and `accept` name their jobs
   * themselves, and ignore `key`, `scope` and `exactScope`.
   */
  readonly exactScope?: ScopeInput | ((payload: Payload) => ScopeInput) | undefined
}

export class Naming {
  readonly options: NamingOptions<unknown>
  readonly #kind: string

  /** @throws {TypeError} */
  constructor(kind: string, { key, scope, exactScope }: NamingOptions<unknown>) {
    if (scope !== undefined && exactScope !== undefined)
      throw new TypeError('once.define takes scope or exactScope; keep exactScope if jobs were started under it')
    if (key === undefined && (scope ?? exactScope) !== undefined)
      throw new TypeError('once.define: a kind with a scope also needs key, such as (payload) => payload.id')
    if (exactScope !== undefined && typeof exactScope !== 'function') scopeParts(exactScope)
    this.#kind = kind
    this.options = { key, scope, exactScope }
  }

  /** Whether the scope depends on the payload. */
  get hasTenants(): boolean {
    return typeof (this.options.scope ?? this.options.exactScope) === 'function'
  }

  ofPayload(payload: unknown): JobName {
    const { key, scope, exactScope } = this.options
    if (key === undefined) throw this.#mistake('has no key. Give once.define one, such as (payload) => payload.id')
    if (payload === undefined) throw this.#mistake('needs a payload')
    return this.#named(key(payload), typeof exactScope === 'function' ? exactScope(payload) : scope?.(payload))
  }

  ofReference(reference: JobReference): JobName {
    const { key, scope } = this.options
    const given = scopePart(reference) as JobReference | null
    if (typeof given !== 'object' || given === null) {
      if (key === undefined) throw this.#mistake('has no option key, so name its job by { scope, key }')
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
    if (key !== undefined && !('scope' in given)) throw this.#mistake('takes the key of a job here, not its payload')
    return given as JobName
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
