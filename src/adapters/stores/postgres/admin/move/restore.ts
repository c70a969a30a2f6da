/**
 * Restore on PostgreSQL: the plan after a restore, and the statements that carry it out.
 *
 * @module
 */

import type { Restore, RestorePlan } from '../../../../../contracts/store/admin/after-database-move.ts'
import type { Send } from '../../schema/move-check-types.ts'
import { statements } from './restore.sql.ts'

type Found = Pick<RestorePlan, 'operations' | 'sequences'>

/** @returns the plan, and the function that carries it out. */
export async function planRestore(
  send: Send,
  schema: string,
  { window, tickIds, skipSequences, keepSequences }: Restore,
): Promise<readonly [Found, () => Promise<void>]> {
  const sql = statements(schema)
  const kinds = (await send(sql.operations(window))).rows
  const operations = kinds.map((row) => ({ kind: row['kind'] as string | null, count: Number(row['count']) }))
  const { rows } = await send(sql.sequences({ quotedSchema: schema }))
  const sequences = rows.map((row) => {
    const name = String(row['name'])
    // Half of the remaining numbers stay for new rows.
    const skipsMax = Math.min(Math.floor(Number(row['room']) / 2), Number.MAX_SAFE_INTEGER)
    return { name, skips: keepSequences.includes(name) ? 0 : Math.min(skipSequences, skipsMax), skipsMax }
  })
  const carryOut = async () => {
    await send(sql.doubt({ ...window, tickIds: JSON.stringify(tickIds) }))
    // Last, because a rollback does not undo it.
    for (const [at, { name, skips: count }] of sequences.entries())
      if (count > 0) await send(sql.skip({ name, count, step: String(rows[at]?.['step']) }))
  }
  return [{ operations, sequences }, carryOut]
}
