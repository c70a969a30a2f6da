/**
 * Stored schedules after a deploy has changed the option `scope` of their kind.
 *
 * Without `scope`, keys are unique in the whole kind, so such a row can move to its tenant and meets no other schedule there. After any
 * other change, the schedules of two customers might get one name, so they wait for a person.
 *
 * @module
 */

import type { ScheduleRow, ScheduleStore } from '../../../contracts/store/schedule-rows.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { jobOf } from '../../job/payload/stored-job.ts'
import { hasMissingValue } from '../../operation/missing-value.ts'
import type { ScheduleHost, ScheduleName } from './host.ts'
import { nameOf, namingOf } from './names.ts'
import { inOwnTransaction, opened, schedulesIn, sealed } from './rows.ts'
import { merged, stateOf, storedPositionOf } from './stored-position.ts'

/** The name that `kind.schedule` would give the row now. Undefined if `scope` finds no tenant in its payload. */
function currentName<Tx>(host: ScheduleHost<Tx>, row: ScheduleRow, text: string): ScheduleName | undefined {
  try {
    const name = nameOf(host, namingOf(host, row.key).ofPayload(jobOf(text).payload).scope, row.key)
    return name.id === row.id || !hasMissingValue(name.scope.replaceAll(host.kind.name, '')) ? name : undefined
  } catch {
    return undefined
  }
}

function isUnscoped({ kind, scope }: ScheduleRow): boolean {
  return scope === JSON.stringify([kind])
}

/** `kind.schedule` and `kind.unschedule` would miss the row, so its ticks might be doubled or unwanted. */
export function refuseChangedScope<Tx>(host: ScheduleHost<Tx>, row: ScheduleRow, text: string): void {
  if (isUnscoped(row) || (currentName(host, row, text) ?? row).id === row.id) return
  throw inOwnWords(new TypeError('the option scope of its kind has changed, and gives it another tenant'))
}

/** The row that the schedule `name` had before its kind got a `scope`. It takes no lock, because many tenants may use its key. */
export async function unscopedRowOf<Tx>(
  host: ScheduleHost<Tx>,
  store: ScheduleStore<Tx>,
  name: ScheduleName,
  tx?: Tx,
): Promise<ScheduleRow | undefined> {
  const { id } = nameOf(host, host.kind.name, name.key)
  const [row] = id === name.id ? [] : await store.page({ id, limit: 1, withPayload: true }, tx)
  if (row === undefined) return undefined
  const current = currentName(host, row, opened(host.kind, row))
  if (current !== undefined || storedPositionOf(row).isEnded) return current?.id === name.id ? row : undefined
  const cause = `the schedule ${id} of ${row.kind} has the same key, and scope finds no tenant in its payload`
  throw inOwnWords(new TypeError(`${cause}. Unschedule that one first`))
}

/** @param row - Locked by `tx`. */
export async function moveToName<Tx>(
  { kind }: ScheduleHost<Tx>,
  store: ScheduleStore<Tx>,
  tx: Tx,
  row: ScheduleRow,
  name: ScheduleName,
): Promise<void> {
  const { rows, nowMs } = await store.lockIn(tx, name.id)
  // Both rows exist if a process without `scope` has set the schedule after its move.
  const position = rows[0] ? merged(storedPositionOf(rows[0]), storedPositionOf(row)) : storedPositionOf(row)
  const payload = sealed(kind, name.id, opened(kind, row))
  await store.putIn(tx, { ...name, ...stateOf(name.id, position, nowMs), kind: kind.name, payload })
  await store.removeIn(tx, [row.id])
}

/** Moves those of the rows that belong to a tenant now. @returns whether any has moved. */
export async function moveToTenants<Tx>(host: ScheduleHost<Tx>, rows: readonly ScheduleRow[]): Promise<boolean> {
  const { scope, exactScope } = host.kind.settings.naming?.options ?? {}
  const moves = ((scope ?? exactScope) === undefined ? [] : rows.filter(isUnscoped)).flatMap((row) => {
    try {
      const name = currentName(host, row, opened(host.kind, row))
      return name === undefined || name.id === row.id ? [] : { row, name }
    } catch {
      // Its next tick reports the unreadable payload.
      return []
    }
  })
  if (moves.length === 0) return false
  const store = await schedulesIn(host.engine.store)
  return await inOwnTransaction(host.engine, async (tx) => {
    // A move that changes nothing locks the rows that are still as they were read, and waits for no transaction.
    const locked = await store.moveIn(
      tx,
      moves.map(({ row }) => ({ ...row, from: row.token, payload: undefined })),
    )
    for (const { row, name } of moves) if (locked.includes(row.id)) await moveToName(host, store, tx, row, name)
    return locked.length > 0
  })
}
