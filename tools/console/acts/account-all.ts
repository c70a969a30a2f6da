/**
 * Account for all: the listed calls of an effect, or the refused jobs of a kind.
 *
 * A listed call has only an age, and an undo returns it to its old place. So no time can keep later entries out of the act.
 * The dry run gives the page a version of each entry instead, and the act takes only those.
 *
 * @module
 */

import type { LiveAdmin } from '../../../src/admin/admin-type.ts'
import type { AccountOptions } from '../../../src/admin/bulk/account-for-all.ts'
import { orderText } from '../../../src/admin/inspection/unaccounted-calls.ts'
import type { RefusedRow } from '../../../src/contracts/store/effect/refused-work.ts'
import type { UnaccountedEffect } from '../../../src/contracts/store/effect/unaccounted-calls.ts'
import { type Asking, Refusal } from '../handler-types.ts'
import type { Bulk, Runs } from '../protocol.ts'
import { bulkCommand } from './command.ts'
import { entryVersionOf } from './subject-version.ts'
import { checkShape, text } from './validate-input.ts'

/** Their versions must fit into the body of a question. */
const ENTRIES_MAX = 50_000

export async function accountForAll(
  { admin, person }: Asking,
  given: Bulk,
  options: AccountOptions,
): Promise<Runs['bulk']['answer']> {
  const { effect, kind = '' } = given.filter
  checkShape('Bulk filter', given.filter, { of: text, [effect === undefined ? 'kind' : 'effect']: text })
  if (given.dryRun !== true && given.marks === undefined) throw new Refusal('invalid', 'This act needs its dry run.')
  const versions = new Set(given.marks)
  const only = (entry: UnaccountedEffect | RefusedRow) => {
    if (given.marks === undefined && versions.size < ENTRIES_MAX) versions.add(entryVersionOf(entry))
    return versions.has(entryVersionOf(entry))
  }
  const filter = effect === undefined ? { refused: kind, only } : { effect, only }
  const report = await (admin as LiveAdmin).accountForAll(filter, options)
  const sample = report.sample.map((call) => {
    const { providerKey: id, cause = 'extra', ageMs } = call
    return { id, name: orderText(call), cause, lastError: null, sinceMs: Date.now() - ageMs }
  })
  const counted = {
    ...given,
    dryRun: undefined,
    limit: given.limit ?? (report.total || undefined),
    marks: [...versions],
  }
  return { ...report, sample, redrivenBefore: 0, counted, command: bulkCommand(counted, person) }
}
