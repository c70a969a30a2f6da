/**
 * Account: a person has reversed or accepted the listed calls with a provider key, or takes that back. (I16)
 *
 * @module
 */

import { UNDO_MS } from '../../contracts/store/admin/repair.ts'
import type { Act, PartAct } from '../../contracts/store/admin-act.ts'
import { type Changing, type Decision } from '../../contracts/store/job/job-changes.ts'
import type { View } from '../../contracts/store/job/job-view.ts'
import { audited, perform } from './perform.ts'

export type AccountAnswer = 'accounted' | 'notFound' | 'busy'

export function accountForCall(jobs: Changing, providerKey: string, act: PartAct): Promise<AccountAnswer> {
  const query = { doing: 'accounting for an effect', id: act.seen?.id, providerKey }
  return perform(jobs, query, (view) => decideAccount(view, act), { ifVersion: act.seen?.version })
}

function decideAccount({ listed }: View, act: Act): Decision<AccountAnswer> {
  const open = listed.filter(({ accountedAtMs }) => accountedAtMs === null)
  const [first] = open
  if (first === undefined) return { answer: 'notFound' }
  const { id, effect, providerKey, applied } = first
  const audit = audited(act, 'effect.account', `${id}/${effect}`, { providerKey, applied })
  return { answer: 'accounted', account: open.map(({ ref }) => ref), audit }
}

/** Lists the calls with this key again that have left the list within `UNDO_MS`. Without `act` it only answers. */
export function undoAccount(jobs: Changing, providerKey: string, act?: Act): Promise<'undone' | 'notFound' | 'busy'> {
  const decide = ({ listed, nowMs }: View): Decision<'undone' | 'notFound'> => {
    const recent = listed.filter(({ accountedAtMs }) => accountedAtMs !== null && accountedAtMs > nowMs - UNDO_MS)
    const [first] = recent
    if (first === undefined) return { answer: 'notFound' }
    const audit = audited(act, 'effect.account.undo', `${first.id}/${first.effect}`, { providerKey })
    return { answer: 'undone', relist: recent.map(({ ref }) => ref), audit }
  }
  return perform(jobs, { doing: 'undoing an act', providerKey }, decide, { dryRun: act === undefined })
}
