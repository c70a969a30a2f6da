/**
 * The reads and writes of a kind's methods for its stored schedules.
 *
 * @module
 */

import type { SchedulePage, ScheduleRow } from '../../../contracts/store/schedule-rows.ts'
import { randomUUID } from '../../../shared/crypto.ts'
import { isDeepEqual } from '../../../shared/deep-equal.ts'
import { nameOfError } from '../../../shared/error-name.ts'
import { isOnceError } from '../../../shared/errors.ts'
import { refuseUnknownOptions } from '../../../shared/options.ts'
import { decryptedPayload } from '../../job/encryption/encrypted.ts'
import type { DefinedKind } from '../../job/kind.ts'
import type { KindSchedules } from '../../job/kind-schedules.ts'
import { encodeJob } from '../../job/payload/encode-job.ts'
import { jobOf } from '../../job/payload/stored-job.ts'
import { definitionsOf } from '../../job/worker/definitions.ts'
import { NOTIFIED_WITHIN_MS, scheduleNotice } from '../../job/worker/schedule-loop.ts'
import { writeJoined } from '../../operation/optional-store-methods.ts'
import { joinedOf } from '../../transaction/current-work.ts'
import type { TickRules } from '../options.ts'
import { moveToName, unscopedRowOf } from './changed-scope.ts'
import type { Call, ScheduleHost, ScheduleName } from './host.ts'
import {
  hasFormerKey,
  inOwnTransaction,
  listedOf,
  listPage,
  opened,
  pagesOf,
  schedulesIn,
  scopeStartOf,
  sealed,
} from './rows.ts'
import { preparedTick } from './start-ticks.ts'
import { byClock, ended, hasRules, isFinished, stateOf, storedPositionOf, withRules } from './stored-position.ts'

type Methods = KindSchedules<unknown>

export async function schedule<Tx>(
  host: ScheduleHost<Tx>,
  call: Call,
  name: ScheduleName,
  { text, ...rules }: TickRules & { readonly text: string },
): ReturnType<Methods['schedule']> {
  const { engine, kind } = host
  const { id } = name
  const { version, encryption } = kind.settings
  const { payload } = jobOf(text)
  // A payload that no tick could start must fail now, while the caller can still react.
  const { wanted } = await preparedTick(kind, name, payload, new Date())
  // After a raise of the version, the schema that gave this output is gone.
  const { output } = jobOf(decryptedPayload({ ...wanted, scope: wanted.attempt.scope }, encryption))
  const checked = encodeJob(name.key, payload, engine.jobPayloadBytesMax, output)
  const store = await schedulesIn(engine.store)
  const answerFor = (row: ScheduleRow | undefined) => {
    const stored = row && storedPositionOf(row)
    if (row === undefined || stored === undefined || stored.isEnded) return 'created'
    const isSame = (stored.version ?? 1) === version && hasRules(stored, rules) && hasPayload(host, row, payload)
    return isSame ? 'unchanged' : 'changed'
  }
  let dueInMs: number | undefined
  const write = async (tx: Tx): ReturnType<Methods['schedule']> => {
    const { row, nowMs } = await locked(host, tx, name)
    const answer = answerFor(row)
    const now = new Date(nowMs)
    const stored = row && storedPositionOf(row)
    const position = stored && byClock(stored, now)
    const state = stateOf(id, withRules(position, { ...rules, version }, now), nowMs)
    const isSound = row !== undefined && position === stored && row.dueAtMs <= state.dueAtMs && !hasFormerKey(kind, row)
    if (answer === 'unchanged' && isSound) return answer
    await store.putIn(tx, { ...name, ...state, kind: kind.name, payload: sealed(kind, id, checked) })
    dueInMs = state.dueAtMs - nowMs
    return answer
  }
  const announce = () =>
    dueInMs !== undefined &&
    definitionsOf(engine).wakeups.notify(scheduleNotice(kind.name), dueInMs > NOTIFIED_WITHIN_MS ? dueInMs : 0)
  const answer = await change(host, call, name, write, answerFor)
  if (call.work === undefined) announce()
  else joinedOf(call.work).afterCommit.push(announce)
  return answer
}

export async function unschedule<Tx>(
  host: ScheduleHost<Tx>,
  call: Call,
  name: ScheduleName,
): ReturnType<Methods['unschedule']> {
  const store = await schedulesIn(host.engine.store)
  const answerFor = (row: ScheduleRow | undefined) => (row && !storedPositionOf(row).isEnded ? 'removed' : 'notFound')
  const write = async (tx: Tx): ReturnType<Methods['unschedule']> => {
    const { row, nowMs } = await locked(host, tx, name)
    const answer = answerFor(row)
    const now = new Date(nowMs)
    if (row === undefined || answer === 'notFound') return answer
    const position = ended(byClock(storedPositionOf(row), now), now)
    if (isFinished(position)) await store.removeIn(tx, [row.id])
    else await store.putIn(tx, { ...row, ...stateOf(row.id, position, nowMs) })
    return answer
  }
  return await change(host, call, name, write, answerFor)
}

/** Only the payload changes, so this neither undoes a customer's change nor raises the version. */
export async function reencrypt<Tx>({ engine, kind }: ScheduleHost<Tx>): ReturnType<Methods['reencryptSchedules']> {
  const store = await schedulesIn(engine.store)
  const counts = { changed: 0, unreadable: 0 }
  const renew = async (tx: Tx, id: string) => {
    const [row] = (await store.lockIn(tx, id)).rows
    if (row === undefined || !hasFormerKey(kind, row)) return undefined
    const { text } = readPayload(kind, row)
    if (text === undefined) return 'unreadable'
    await store.putIn(tx, { ...row, token: randomUUID(), payload: sealed(kind, id, text) })
    return 'changed'
  }
  for await (const rows of pagesOf(engine.store, { kind: kind.name })) {
    for (const { id } of rows) {
      const result = await inOwnTransaction(engine, (tx) => renew(tx, id))
      if (result !== undefined) counts[result] += 1
    }
  }
  return counts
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
  const page = await listPage(where, filter, read, (row) => {
    const { payload, failure } = readPayload(kind, row)
    return { ...listedOf(row), payload, ...(failure !== undefined && { failure }) }
  })
  return { ...page, schedules: page.schedules.filter(({ isEnded }) => !isEnded) }
}

/** Locks the row of a schedule, after moving it here if it is from before the kind had a `scope`. */
async function locked<Tx>(host: ScheduleHost<Tx>, tx: Tx, name: ScheduleName) {
  const store = await schedulesIn(host.engine.store)
  const seen = await unscopedRowOf(host, store, name, tx)
  const [unscoped] = seen === undefined ? [] : (await store.lockIn(tx, seen.id)).rows
  if (unscoped !== undefined) await moveToName(host, store, tx, unscoped, name)
  const { rows, nowMs } = await store.lockIn(tx, name.id)
  return { row: rows[0], nowMs }
}

/** If the caller's transaction cannot take the write now, as beside an open cursor, it gets the write just before its commit. */
async function change<Tx, Answer>(
  host: ScheduleHost<Tx>,
  { work, turn }: Call,
  name: ScheduleName,
  write: (tx: Tx) => Promise<Answer>,
  foresee: (row: ScheduleRow | undefined) => Answer,
): Promise<Answer> {
  const { engine } = host
  await turn()
  if (work === undefined) return await inOwnTransaction(engine, write)
  const tx = work.tx as Tx
  const { postponed } = joinedOf(work)
  // It must not overtake a postponed change of the same schedule.
  const answer = postponed.length > 0 ? undefined : await writeJoined(engine.store, tx, write)
  if (answer !== undefined) return answer
  postponed.push(() => write(tx))
  const store = await schedulesIn(engine.store)
  const [row] = await store.page({ id: name.id, limit: 1, withPayload: true })
  return foresee((await unscopedRowOf(host, store, name)) ?? row)
}

/** A payload whose key is lost can still be replaced. */
function hasPayload<Tx>({ kind }: ScheduleHost<Tx>, row: ScheduleRow, payload: unknown): boolean {
  return isDeepEqual(readPayload(kind, row).payload, payload)
}

function readPayload<Tx>(
  kind: DefinedKind<Tx>,
  row: ScheduleRow,
): { readonly text?: string; readonly payload?: unknown; readonly failure?: string } {
  try {
    const text = opened(kind, row)
    return { text, payload: jobOf(text).payload }
  } catch (error) {
    if (isOnceError(error) || error instanceof SyntaxError) return { failure: nameOfError(error) }
    throw error
  }
}
