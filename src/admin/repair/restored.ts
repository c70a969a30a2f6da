/**
 * Restored: `once.admin.restored`, for a database that has lost the commits of a window.
 *
 * @module
 */

import type { RestorePlan } from '../../contracts/store/admin/after-database-move.ts'
import type { Act } from '../../contracts/store/admin-act.ts'
import type { Store } from '../../contracts/store/store.ts'
import { nowOf } from '../../domain/operation/optional-store-methods.ts'
import { lostTicks } from '../../domain/schedule/lost-ticks.ts'
import { pagesOf } from '../../domain/schedule/stored/rows.ts'
import { describe, refuseUnknownOptions } from '../../shared/options.ts'
import { checkAct, flagOf } from '../actor-and-reason.ts'
import { lostCommitFindings } from '../inspection/lost-commits.ts'
import { periodOf } from '../period.ts'

export interface RestoredOptions extends Act {
  /**
   * The time to which the database was restored, in milliseconds since 1970. If unsure, choose an earlier one. While a loss is listed,
   * a call without `fromMs` and `toMs` only skips the sequences, and processes may run.
   */
  readonly fromMs?: number | undefined
  /** When the last process of the lost database stopped. If unsure, choose a later time. */
  readonly toMs?: number | undefined
  /**
   * Each sequence skips so many numbers, but at most half of those that it has left. `confirm` needs it if there is one; it may be 0.
   *
   * @remarks
   * Cycling sequences and those of extensions are left alone.
   */
  readonly skipSequences?: number | undefined
  /** Sequences that skip nothing, by their names in the plan. */
  readonly keepSequences?: readonly string[] | undefined
  /** Carries the plan out. Default false. */
  readonly confirm?: boolean | undefined
}

const WHERE = 'once.admin.restored'
const OPTIONS = ['actor', 'reason', 'fromMs', 'toMs', 'skipSequences', 'keepSequences', 'confirm']
/** How far the clock that gave the window's end may be ahead. */
const CLOCK_MS = 60_000

export async function restored(store: Store<unknown>, options: RestoredOptions): Promise<RestorePlan> {
  checkAct(options)
  refuseUnknownOptions(WHERE, options, OPTIONS)
  const { actor, reason, fromMs, toMs, skipSequences, keepSequences = [] } = options
  const window = fromMs === undefined || toMs === undefined ? undefined : periodOf(WHERE, { fromMs, toMs })
  // Only after a certain loss are the calls in doubt without this act.
  const hasCertainLoss = async () => (await lostCommitFindings(store)).some(({ loss }) => loss?.possible !== true)
  if (window === undefined && ((fromMs ?? toMs) !== undefined || !(await hasCertainLoss())))
    throw new TypeError(`${WHERE} needs fromMs and toMs (--from and --to), unless a loss is listed as certain`)
  if ((toMs ?? 0) > nowOf(store) + CLOCK_MS) throw new TypeError(`${WHERE}: the window must not end in the future`)
  if (skipSequences !== undefined && (!Number.isSafeInteger(skipSequences) || skipSequences < 0))
    throw new TypeError(`${WHERE} skipSequences takes a count of numbers, got ${describe(skipSequences)}`)
  if (!Array.isArray(keepSequences)) throw new TypeError(`${WHERE} keepSequences takes a list of names`)
  const confirm = flagOf('confirm', options.confirm)
  const prepare = store.moves?.restored.bind(store.moves) ?? store.restored
  if (prepare === undefined) throw new TypeError(`${WHERE} needs PostgreSQL or MongoDB, not the store ${store.name}`)
  const tickIds =
    window === undefined ? [] : await lostTicks(store, window, pagesOf(store, { listedOrDueByMs: window.toMs }))
  return await prepare({ actor, reason }, { window, tickIds, skipSequences, keepSequences, confirm })
}
