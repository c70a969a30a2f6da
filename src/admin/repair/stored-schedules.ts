/**
 * Stored schedules for operators: `once.admin.schedules`, `unschedule`, and their part in `catchUp` and `erase`.
 *
 * @module
 */

import type { Act } from '../../contracts/store/admin-act.ts'
import type { ScheduleSelection } from '../../contracts/store/schedule-rows.ts'
import type { SchedulePaging, SchedulesPage } from '../../domain/job/kind-schedules.ts'
import { definitionsOf } from '../../domain/job/worker/definitions.ts'
import { scheduleNotice } from '../../domain/job/worker/schedule-loop.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import type { ScopeInput } from '../../domain/operation/identity.ts'
import type { Position, TickRange } from '../../domain/schedule/position.ts'
import {
  inOwnTransaction,
  listedOf,
  listPage,
  moveOrRemove,
  pagesOf,
  schedulesIn,
  scopeStartOf,
} from '../../domain/schedule/stored/rows.ts'
import { stateOf, storedPositionOf } from '../../domain/schedule/stored/stored-position.ts'
import { OnceError } from '../../shared/errors.ts'
import { describe, refuseUnknownOptions } from '../../shared/options.ts'
import { checkAct, type DryRunOptions, flagOf } from '../actor-and-reason.ts'
import { checkId } from '../reference.ts'
import { auditIn } from './audit-in-transaction.ts'

export interface SchedulesFilter extends SchedulePaging {
  readonly id?: string | undefined
  readonly kind?: string | undefined
  /** Only the schedules whose scope begins with these parts, such as a tenant. */
  readonly scope?: ScopeInput | undefined
}

/** One stored schedule, or all of a kind. */
export type UnscheduleReference = { readonly id: string } | { readonly kind: string }

/** A worker may move a schedule between the read and the write. */
const TRIES_MAX = 50

export async function listSchedules(engine: Engine<unknown>, filter: SchedulesFilter = {}): Promise<SchedulesPage> {
  const where = 'once.admin.schedules'
  refuseUnknownOptions(where, filter, ['id', 'kind', 'scope', 'limit', 'after'])
  const id = filter.id === undefined ? undefined : checkId(filter.id)
  const kind = filter.kind === undefined ? undefined : checkKind(where, filter.kind)
  const scopeStart = filter.scope === undefined ? undefined : scopeStartOf(filter.scope)
  const store = await schedulesIn(engine.store)
  return await listPage(where, filter, (page) => store.page({ ...page, id, kind, scopeStart }), listedOf)
}

export async function unschedule(
  engine: Engine<unknown>,
  reference: UnscheduleReference,
  options: DryRunOptions,
): Promise<{ readonly removed: number }> {
  const where = 'once.admin.unschedule'
  checkAct(options)
  refuseUnknownOptions(where, options, ['actor', 'reason', 'onNotice', 'dryRun'])
  refuseUnknownOptions(where, reference, ['id' in Object(reference) ? 'id' : 'kind'])
  const selection = 'id' in reference ? { id: checkId(reference.id) } : { kind: checkKind(where, reference.kind) }
  const act = flagOf('dryRun', options.dryRun) ? undefined : options
  return { removed: await removeSchedules(engine, selection, act) }
}

/** @param act - Without it nothing is changed. @returns the number of schedules. */
export async function removeSchedules<Tx>(
  engine: Engine<Tx>,
  selection: ScheduleSelection,
  act: Act | undefined,
  signal?: AbortSignal,
): Promise<number> {
  let removed = 0
  for await (const rows of pagesOf(engine.store, selection)) {
    if (signal?.aborted) break
    const ids = rows.map(({ id }) => id)
    const remove = async (tx: Tx, by: Act) => {
      const count = await (await schedulesIn(engine.store)).removeIn(tx, ids)
      const subject = selection.id ?? [...new Set(rows.map(({ kind }) => kind))].join()
      await auditIn(engine, tx, { ...by, act: 'schedule.remove', subject }, { count })
      return count
    }
    removed += act === undefined ? ids.length : await inOwnTransaction(engine, (tx) => remove(tx, act))
  }
  return removed
}

/** Applies `decide` to each listed schedule of a kind. @returns the ranges that it has taken. */
export async function takeListedTicks(
  engine: Engine<unknown>,
  { kind, scope }: { readonly kind: string; readonly scope: ScopeInput | undefined },
  decide: (position: Position) => { readonly taken: readonly TickRange[]; readonly position: Position },
  entry: (Act & { readonly act: string }) | undefined,
): Promise<TickRange[]> {
  const selection = { kind, scopeStart: scope === undefined ? undefined : scopeStartOf(scope), listedOrDueByMs: 0 }
  const taken: TickRange[] = []
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    let isLeft = false
    for await (const rows of pagesOf(engine.store, selection)) {
      const store = await schedulesIn(engine.store)
      const { nowMs } = await store.firstDue()
      const changes = rows.flatMap((row) => {
        const stored = storedPositionOf(row)
        const { taken: ranges, position } = decide(stored)
        const state = stateOf(row.id, { ...stored, missed: position.missed, queued: position.queued }, nowMs)
        return ranges.length === 0 ? [] : { ranges, move: { ...state, from: row.token } }
      })
      const moves = changes.map(({ move }) => move)
      const write = async (tx: unknown, by: NonNullable<typeof entry>) => {
        const ids = await moveOrRemove(store, tx, moves)
        if (ids.length > 0) await auditIn(engine, tx, { ...by, subject: kind }, { schedules: ids.length })
        return ids
      }
      const isWritten = entry !== undefined && moves.length > 0
      const moved = new Set(
        isWritten ? await inOwnTransaction(engine, (tx) => write(tx, entry)) : moves.map(({ id }) => id),
      )
      taken.push(...changes.flatMap(({ ranges, move }) => (moved.has(move.id) ? ranges : [])))
      isLeft ||= moved.size < moves.length
    }
    if (isLeft) continue
    if (entry !== undefined && taken.length > 0) definitionsOf(engine).wakeups.notify(scheduleNotice(kind))
    return taken
  }
  throw new OnceError('OPERATION_IN_PROGRESS', `Other transactions keep changing the schedules of "${kind}"`)
}

function checkKind(where: string, kind: unknown): string {
  if (typeof kind === 'string' && kind !== '') return kind
  throw new TypeError(`${where}: kind takes a name, got ${describe(kind)}`)
}
