/**
 * Restore on PostgreSQL: the plan after a restore, and the statements that carry it out.
 *
 * @module
 */

import type { Restore, RestorePlan } from '../../../../../contracts/store/admin/after-database-move.ts'
import { shown } from '../../../../../shared/options.ts'
import type { Send } from '../../schema/move-check-types.ts'
import { statements } from './restore.sql.ts'

type Found = Pick<RestorePlan, 'operations' | 'sequences'>

const UNDECIDED =
  'Nothing was changed, because new rows would get the ids of lost ones. Give --skip-sequences (`skipSequences`) a count, such as 1000000, or 0'
const DENIED = "Nothing was changed. Use the owner's role, or leave each out with --keep-sequence (`keepSequences`)"

/** @returns the plan and the function that carries it out, or why it is refused. A thrown error would count as a failed connection. */
export async function planRestore(
  send: Send,
  schema: string,
  { window, tickIds, skipSequences, keepSequences, confirm }: Restore,
): Promise<readonly [Found, () => Promise<void>] | TypeError> {
  const sql = statements(schema)
  const kinds = window === undefined ? [] : (await send(sql.operations(window))).rows
  const operations = kinds.map((row) => ({ kind: row['kind'] as string | null, count: Number(row['count']) }))
  const { rows } = await send(sql.sequences({ quotedSchema: schema }))
  const sequences = rows.map((row) => {
    const name = String(row['name'])
    // Half of the remaining numbers stay for new rows.
    const skipsMax = Math.min(Math.floor(Number(row['room']) / 2), Number.MAX_SAFE_INTEGER)
    if (row['may_skip'] !== true) return { name, skips: 0, skipsMax, isDenied: true }
    return { name, skips: keepSequences.includes(name) ? 0 : Math.min(skipSequences ?? 0, skipsMax), skipsMax }
  })
  const mistyped = keepSequences.find((kept) => !sequences.some(({ name }) => name === kept))
  if (mistyped !== undefined)
    return new TypeError(`There is no sequence ${shown(mistyped)}. Write the names as the plan lists them`)
  const open = confirm && skipSequences !== 0 ? sequences.filter(({ name }) => !keepSequences.includes(name)) : []
  if (skipSequences === undefined && open.length > 0) return new TypeError(UNDECIDED)
  const denied = open.filter(({ isDenied }) => isDenied).map(({ name }) => name)
  if (denied.length > 0) return new TypeError(`This role may not skip ${denied.join(', ')}. ${DENIED}`)
  const carryOut = async () => {
    if (window !== undefined) await send(sql.doubt({ ...window, tickIds: JSON.stringify(tickIds) }))
    // Last, because a rollback does not undo it.
    for (const [at, { name, skips: count }] of sequences.entries())
      if (count > 0) await send(sql.skip({ name, count, step: String(rows[at]?.['step']) }))
  }
  return [{ operations, sequences }, carryOut]
}
