/**
 * The claim of a listener. It only reads the rows that are due first, and also answers the question of their gates.
 *
 * @module
 */

import type { ClaimDueOptions, ClaimedDue, ClaimedWaiting } from '../../../../contracts/store/inbox/inbox-store.ts'
import type { PgResult, PgStatement } from '../connection/driver-types.ts'
import type { Statements } from './listener-claim.sql.ts'
import { toClaimed } from './rows.ts'

/** Rows that are read beyond those to claim, because other processes may be claiming the first ones. */
const AMONG_EXTRA = 32

export type PollStart = Pick<Parameters<Statements['claimNext']>[0], 'lowWaterMarkMs' | 'held'>

/** Undefined if nothing was claimed and a look at all rows may find more. */
export async function claimNext(
  sql: Statements,
  options: ClaimDueOptions,
  poll: (statement: (start: PollStart) => PgStatement) => Promise<PgResult['rows']>,
): Promise<ClaimedDue | undefined> {
  const { consumer, leaseMs, except, types = null, prefetch } = options
  const { owner, limit, bytesMax, perKey } = prefetch ?? { ...options, bytesMax: Number.MAX_SAFE_INTEGER, perKey: 1 }
  const bounds = { limit, among: 2 * limit + AMONG_EXTRA, bytesMax, perKey, counted: prefetch === undefined ? 1 : 0 }
  const mayPass = options.limit > 0
  const rows = await poll((start) =>
    sql.claimNext({ consumer, owner, leaseMs, except, types, mayPass, ...bounds, ...start }),
  )
  if (rows[0]?.['paused'] === true) return { claimed: [], suspects: false, paused: true }
  const suspects = rows[0]?.['suspects'] === true
  if (rows[0]?.['passed'] === true && mayPass && !suspects) return undefined
  const claimed = rows
    .filter((row) => row['id'] !== null)
    .sort((a, b) => Number(a['seq']) - Number(b['seq']))
    .map((row): ClaimedWaiting => {
      const one = toClaimed(row, owner, false)
      const { id, attempts, sharesBody } = one.claim
      const claim =
        prefetch === undefined ? one.claim : { id, owner, attempts: attempts + 1, uncounted: true, sharesBody }
      return Object.assign(one, { claim, checked: row['checked'] === true })
    })
  return { claimed, suspects }
}
