/**
 * Database move: `once.admin.adopt` for a database that replaces the original, and `resetCopy` for one that runs in addition to it.
 *
 * @module
 */

import type { Adoption, CopyReset } from '../../contracts/store/admin/after-database-move.ts'
import type { Act } from '../../contracts/store/admin-act.ts'
import type { Store } from '../../contracts/store/store.ts'
import { environmentName } from '../../shared/environment-name.ts'
import { refuseUnknownOptions } from '../../shared/options.ts'
import { checkAct, flagOf } from '../actor-and-reason.ts'

export interface AdoptOptions extends Act {
  /** A new name for the environment of this database. Default: it keeps its name. */
  readonly environment?: string | undefined
}

export interface ResetCopyOptions extends Act {
  /** The environment that will use this copy, for example `staging`. */
  readonly environment: string
  /** Only counts. Default false. */
  readonly dryRun?: boolean | undefined
}

export async function adopt(store: Store<unknown>, options: AdoptOptions): Promise<Adoption> {
  checkAct(options)
  refuseUnknownOptions('once.admin.adopt', options, ['actor', 'reason', 'environment'])
  const { actor, reason, environment } = options
  if (environment !== undefined) environmentName('environment', environment)
  if (store.moves !== undefined) return await store.moves.adopt({ actor, reason }, environment)
  if (environment !== undefined) throw withoutEnvironments(store)
  await store.outbox.adoptCluster({ actor, reason })
  return { answer: 'adopted', lifted: [], renumbered: 0 }
}

export async function resetCopy(store: Store<unknown>, options: ResetCopyOptions): Promise<CopyReset> {
  checkAct(options)
  refuseUnknownOptions('once.admin.resetCopy', options, ['actor', 'reason', 'environment', 'dryRun'])
  const { actor, reason } = options
  const environment = environmentName('environment', options.environment)
  const dryRun = flagOf('dryRun', options.dryRun)
  if (store.moves === undefined) throw withoutEnvironments(store)
  return await store.moves.resetCopy({ actor, reason }, environment, dryRun)
}

function withoutEnvironments({ name }: Store<unknown>): TypeError {
  return new TypeError(`the store ${name} has no environments`)
}
