/**
 * `kind.setLimit`: stores the numbers of one tenant, in the transaction around its caller if there is one.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import { describe } from '../../../shared/options.ts'
import type { Engine } from '../../operation/engine.ts'
import { identify, type ScopeInput } from '../../operation/identity.ts'
import { joinedWrite } from '../../operation/joined-write.ts'
import type { KindLimit } from '../kind-options/limit.ts'
import { checkedScopeLimit, type ScopeLimit, tenantLimitOf } from '../kind-options/rate.ts'
import type { Naming } from '../naming/naming.ts'
import type { WorkerWakeups } from '../start/worker-wakeups.ts'

export interface Tenants {
  /**
   * Gives one tenant its own `concurrency` and rate in place of those in `limit.perScope`. A number that is left out is that of the
   * kind, and `null` removes both. Inside a guarded transaction it commits or rolls back with that transaction, like `start`.
   *
   * @remarks
   * It holds from the next claim of any worker, also for jobs that wait already. Running jobs continue. A new rate counts from the
   * tenant's last turn. The numbers stay until the next call, or until `once.admin.erase` of the tenant.
   *
   * @param tenant - As the kind's `scope` or `exactScope` returns it.
   * @throws {TypeError} The kind lacks `limit.perScope`, or has no tenants.
   */
  setLimit(tenant: ScopeInput, limit: ScopeLimit | null): Promise<void>
}

interface OfKind<Tx> {
  readonly engine: Engine<Tx>
  readonly wake: Pick<WorkerWakeups, 'notify'>
  readonly kind: string
  readonly naming: Naming
}

export function tenantsOf<Tx>({ engine, wake, kind, naming }: OfKind<Tx>, ofKind: KindLimit | undefined): Tenants {
  const name = `${kind}.setLimit`
  const afterCommit = () => wake.notify(kind)
  const writerOf = (tenant: ScopeInput, limit: ScopeLimit | null) => {
    if (ofKind?.perScope === undefined || !naming.hasTenants)
      throw inOwnWords(new TypeError(`${name} needs a kind with scope and limit.perScope`))
    // A plan that is missing in a lookup must not reset the tenant.
    if (typeof limit !== 'object')
      throw new TypeError(`${name} takes an object such as { concurrency, perMinute }, or null, got ${describe(limit)}`)
    const numbers = tenantLimitOf(checkedScopeLimit(name, limit ?? {}))
    const key = 'any'
    const job = naming.ofReference(naming.options.scope === undefined ? { scope: tenant, key } : { tenant, key })
    const { scope } = identify(job.scope, key)
    return (tx?: Tx) => engine.store.jobs.tenants.set(kind, scope, numbers, tx)
  }
  return { setLimit: (tenant, limit) => joinedWrite(engine, name, () => writerOf(tenant, limit), afterCommit) }
}
