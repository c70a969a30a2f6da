/**
 * The flow of `once.admin.accountForAll`.
 *
 * @module
 */

import type { Act } from '../../contracts/store/admin-act.ts'
import type { LeftCause, UnaccountedEffect } from '../../contracts/store/effect/unaccounted-calls.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import type { ScopeInput } from '../../domain/operation/identity.ts'
import { choiceOption, describe, refuseUnknownOptions } from '../../shared/options.ts'
import { checkAct } from '../actor-and-reason.ts'
import { LISTED_MAX, type ListedCall, WHY_LISTED, withOrders } from '../inspection/unaccounted-calls.ts'
import { accountWithoutVersion } from '../repair/account-for-calls.ts'
import { withinScope } from '../scope-filter.ts'
import { BATCH_LIMIT_OPTIONS, batchLimitsOf, type PacedReport, type PaceOptions, runInBatches } from './batch-loop.ts'
import { closeAll, type RefusedOfKind } from './close-refused-jobs.ts'

/** A call must meet every condition. */
export interface AccountFilter {
  /** The name of the step. It is required, so that closing e-mails never closes a charge. */
  readonly effect: string
  /** `extra` takes the calls that have none. */
  readonly cause?: LeftCause | 'extra' | undefined
  /** A scope or its first parts, such as the tenant. */
  readonly scope?: ScopeInput | undefined
  /** The console keeps to the entries of its dry run. @internal */
  readonly only?: (call: UnaccountedEffect) => boolean
}

export interface AccountOptions extends Act, PaceOptions {}

export interface AccountReport extends PacedReport<ListedCall> {
  /** A few lines for a person. The wording may improve. */
  readonly message: string
}

const WHERE = 'once.admin.accountForAll'

export async function accountForAll<Tx>(
  engine: Engine<Tx>,
  filter: AccountFilter | RefusedOfKind,
  options: AccountOptions,
): Promise<AccountReport> {
  checkAct(options)
  refuseUnknownOptions(WHERE, options, ['actor', 'reason', ...BATCH_LIMIT_OPTIONS])
  if (typeof filter === 'object' && filter !== null && 'refused' in filter)
    return await closeAll(engine.store, filter, batchLimitsOf(WHERE, options), options)
  const [takes, limits] = [selectionOf(filter), batchLimitsOf(WHERE, options)]
  const listed = await engine.store.jobs.unaccounted(LISTED_MAX)
  // The store closes all calls with a key, and an application may give one key to an e-mail and to a charge.
  const otherKeys = new Set(listed.filter((call) => !takes(call)).map(({ providerKey }) => providerKey))
  const [matching, isAlone] = [listed.filter(takes), (call: UnaccountedEffect) => !otherKeys.has(call.providerKey)]
  const by = { actor: options.actor, reason: options.reason }
  const report = await runInBatches<UnaccountedEffect>(limits, {
    async *pages() {
      yield matching.filter(isAlone)
    },
    done: ['accounted'],
    async act(batch) {
      const answers: string[] = []
      for (const call of batch) answers.push(await accountWithoutVersion(engine.store, call, by))
      return answers
    },
  })
  const lines = [
    limits.dryRun ? `Listed calls that match: ${report.total}.` : `Accounted for: ${report.done} of ${report.total}.`,
    'Nothing is sent to the provider, so any refund is up to you.',
    ...(matching.every(isAlone)
      ? []
      : [
          'Calls that share their provider key with another listed call are left out. Settle both, then account for that key.',
        ]),
    ...('needsVersion' in report.refused
      ? ['Calls for which the provider has reported several results stay listed. Account for each of them by its key.']
      : []),
    ...(listed.length < LISTED_MAX ? [] : [`Only the oldest ${LISTED_MAX} listed calls were read. Run it again.`]),
  ]
  return { ...report, sample: await withOrders(engine.store, report.sample), message: lines.join('\n') }
}

function selectionOf(filter: AccountFilter): (call: UnaccountedEffect) => boolean {
  refuseUnknownOptions(WHERE, filter, ['effect', 'cause', 'scope', 'only'])
  if (typeof filter?.effect !== 'string' || filter.effect === '')
    throw new TypeError(`${WHERE} effect takes the name of a step, got ${describe(filter?.effect)}`)
  const { effect, cause, only = () => true } = filter
  choiceOption(`${WHERE} cause`, cause, Object.keys(WHY_LISTED), '')
  const isInScope = withinScope(filter.scope)
  return (call) =>
    call.effect === effect &&
    isInScope(call.scope) &&
    (cause === undefined || cause === (call.cause ?? 'extra')) &&
    only(call)
}
