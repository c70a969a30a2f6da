/**
 * The reads and writes of `kind.schedule`, `kind.unschedule` and `kind.schedules`.
 *
 * @module
 */

import type { SchedulePage, ScheduleRow } from '../../../contracts/store/schedule-rows.ts'
import { isDeepEqual } from '../../../shared/deep-equal.ts'
import { isOnceError } from '../../../shared/errors.ts'
import { refuseUnknownOptions } from '../../../shared/options.ts'
import type { KindSchedules } from '../../job/kind-schedules.ts'
import { jobOf } from '../../job/payload/stored-job.ts'
import { definitionsOf } from '../../job/worker/definitions.ts'
import { NOTIFIED_WITHIN_MS, scheduleNotice } from '../../job/worker/schedule-loop.ts'
import { writeJoined } from '../../operation/optional-store-methods.ts'
import { joinedOf } from '../../transaction/current-work.ts'
import type { TickRules } from '../options.ts'
import type { Call, ScheduleHost, ScheduleName } from './host.ts'
import {
  hasFormerKey,
  inOwnTransaction,
  listedOf,
  listPage,
  opened,
  schedulesIn,
  scopeStartOf,
  sealed,
} from './rows.ts'
import { preparedTick } from './start-ticks.ts'
import { hasRules, stateOf, storedPositionOf, withRules } from './stored-position.ts'

type Methods = KindSchedules<unknown>

export async function schedule<Tx>(
  host: ScheduleHost<Tx>,
  call: Call,
  name: ScheduleName,
  { text, ...rules }: TickRules & { readonly text: string },
): ReturnType<Methods['schedule']> {
  const { engine, kind } = host
  const { id } = name
  const { payload } = jobOf(text)
  // A payload that no tick could start must fail now, while the caller can still react.
  await preparedTick(kind, name, payload, new Date())
  const store = await schedulesIn(engine.store)
  const answerFor = (row: ScheduleRow | undefined) => {
    if (row === undefined) return 'created'
    return hasRules(storedPositionOf(row), rules) && hasPayload(host, row, payload) ? 'unchanged' : 'changed'
  }
  let dueInMs: number | undefined
  const write = async (tx: Tx) => {
    const { rows, nowMs } = await store.lockIn(tx, id)
    const [row] = rows
    const answer = answerFor(row)
    if (row !== undefined && answer === 'unchanged' && !hasFormerKey(kind, row)) return answer
    const state = stateOf(id, withRules(row && storedPositionOf(row), rules, new Date(nowMs)), nowMs)
    await store.putIn(tx, { ...name, ...state, kind: kind.name, payload: sealed(kind, id, text) })
    dueInMs = state.dueAtMs - nowMs
    return answer
  }
  const announce = () =>
    dueInMs !== undefined &&
    definitionsOf(engine).wakeups.notify(scheduleNotice(kind.name), dueInMs > NOTIFIED_WITHIN_MS ? dueInMs : 0)
  const answer = await change(host, call, id, write, answerFor)
  if (call.work === undefined) announce()
  else joinedOf(call.work).afterCommit.push(announce)
  return answer
}

export async function unschedule<Tx>(
  host: ScheduleHost<Tx>,
  call: Call,
  id: string,
): ReturnType<Methods['unschedule']> {
  const store = await schedulesIn(host.engine.store)
  const answerFor = (found: unknown) => (found ? 'removed' : 'notFound')
  return await change(host, call, id, async (tx) => answerFor(await store.removeIn(tx, [id])), answerFor)
}

export async function list<Tx>(
  { engine, kind }: ScheduleHost<Tx>,
  { work, turn }: Call,
  filter: NonNullable<Parameters<Methods['schedules']>[0]>,
): ReturnType<Methods['schedules']> {
  const where = `${kind.name}.schedules`
  refuseUnknownOptions(where, filter, ['tenant', 'limit', 'after'])
  // A variable that happens to be undefined must not show the schedules of all customers to one of them.
  const scopeStart = 'tenant' in filter ? scopeStartOf(filter.tenant as string) : undefined
  if (scopeStart !== undefined && kind.settings.naming?.hasTenants !== true)
    throw new TypeError(`${where}: the kind has no option scope, so it has no tenants`)
  const store = await schedulesIn(engine.store)
  const read = async (paging: SchedulePage) => {
    const page = { ...paging, kind: kind.name, scopeStart, withPayload: true }
    await turn()
    const joined = work && (await writeJoined(engine.store, work.tx as Tx, (tx) => store.page(page, tx)))
    return joined ?? (await store.page(page))
  }
  return await listPage(where, filter, read, (row) => ({ ...listedOf(row), payload: jobOf(opened(kind, row)).payload }))
}

/** If the caller's transaction cannot take the write now, as beside an open cursor, it gets the write just before its commit. */
async function change<Tx, Answer>(
  { engine }: ScheduleHost<Tx>,
  { work, turn }: Call,
  id: string,
  write: (tx: Tx) => Promise<Answer>,
  foresee: (row: ScheduleRow | undefined) => Answer,
): Promise<Answer> {
  await turn()
  if (work === undefined) return await inOwnTransaction(engine, write)
  const tx = work.tx as Tx
  const { postponed } = joinedOf(work)
  // It must not overtake a postponed change of the same schedule.
  const answer = postponed.length > 0 ? undefined : await writeJoined(engine.store, tx, write)
  if (answer !== undefined) return answer
  postponed.push(() => write(tx))
  const [row] = await (await schedulesIn(engine.store)).page({ id, limit: 1, withPayload: true })
  return foresee(row)
}

/** A payload whose key is lost can still be replaced. */
function hasPayload<Tx>({ kind }: ScheduleHost<Tx>, row: ScheduleRow, payload: unknown): boolean {
  try {
    return isDeepEqual(jobOf(opened(kind, row)).payload, payload)
  } catch (error) {
    if (isOnceError(error) || error instanceof SyntaxError) return false
    throw error
  }
}
