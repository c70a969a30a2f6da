/**
 * Writes an act on schedules to the audit log, in the transaction of that act.
 *
 * @module
 */

import type { Act } from '../../contracts/store/admin-act.ts'
import type { Engine } from '../../domain/operation/engine.ts'

/** A change of no job is the stores' way to write to the audit log in a given transaction. (I16) */
export async function auditIn<Tx>(
  { store }: Engine<Tx>,
  tx: Tx,
  { act, subject, actor, reason }: Act & { readonly act: string; readonly subject: string },
  detail: object,
): Promise<void> {
  const audit = [{ act, subject, actor, reason, detail: JSON.stringify(detail) }]
  await store.jobs.change({ doing: 'auditing an act on schedules' }, () => ({ answer: null, audit }), tx)
}
