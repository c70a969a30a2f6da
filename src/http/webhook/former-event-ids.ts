/**
 * Former event ids: release 0.2.0 gave some events another id or scope, and its records and processes may still exist.
 *
 * If that release has stored the former id, the event is a repeat. Otherwise the event's transaction also stores a placeholder
 * under the former id, so that a process of 0.2.0 cannot run the event, neither at the same time nor later. Several events may share it.
 *
 * @module
 */

import type { Attempt, OperationRecord } from '../../contracts/store/operation/operation-store.ts'
import { isFinished } from '../../contracts/store/rules/is-record-finished.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { newRecord } from '../../domain/operation/operation.ts'
import type { Found } from '../../domain/operation/outcome-of-call.ts'
import { settle, type TransactionSettings } from '../../domain/operation/retry-loop.ts'
import type { Ending } from '../../domain/operation/work-result.ts'
import type { LiveWorkContext } from '../../domain/transaction/context.ts'
import { OnceError } from '../../shared/errors.ts'
import { backoffMs, pause } from '../../shared/waiting.ts'

/** The last part of a placeholder's stored scope, but no part of its id. Unlike an outcome, a scope stays readable after an erasure. */
const PLACEHOLDER = 'former-id'
const POLL = { minMs: 10, maxMs: 250 }

type Work<Tx> = (context: LiveWorkContext<Tx>) => Promise<unknown>

interface Attempts {
  readonly own: Attempt
  readonly former: Attempt
  /** A process of 0.2.0 acknowledges the repeat from this. */
  readonly ending: Ending
}

/** Another transaction has the former id. */
class Taken extends Error {}

export function isPlaceholder({ scope }: OperationRecord): boolean {
  return scope.endsWith(`,"${PLACEHOLDER}"]`)
}

/** As `settle`. The result may be the record that 0.2.0 has stored under the former id. */
export async function settleWithFormer<Tx>(
  engine: Engine<Tx>,
  { own, former, ending }: Attempts,
  work: Work<Tx>,
  settings: TransactionSettings,
): Promise<Found> {
  const { store, secrets, outcomeBytesMax: bytesMax } = engine
  const placeholder = { ...former, scope: JSON.stringify([...(JSON.parse(former.scope) as string[]), PLACEHOLDER]) }
  const reserveAndWork: Work<Tx> = async (context) => {
    const { verdict, transactionId } = await store.operations.claimIn(context.tx, placeholder)
    if (verdict !== 'claimed' || transactionId === undefined) throw new Taken()
    const record = newRecord(placeholder, 'succeeded', ending.value, {
      secrets,
      bytesMax,
      retentionMs: settings.retentionMs,
    })
    if ((await store.operations.succeedIn(context.tx, record, transactionId)) !== 'stored') throw new Taken()
    return await work(context)
  }
  const waitUntil = performance.now() + settings.waitMs
  for (let tries = 1; ; tries++) {
    const record = await store.operations.lookup(former.id)
    if (record?.scope === placeholder.scope) return await settle(engine, own, work, settings)
    if (record !== undefined && isFinished(record)) return { record, replayed: true }
    try {
      const found = await settle(engine, own, reserveAndWork, settings)
      // A repeat has not run the work, and a rejection has rolled the placeholder back.
      if (found.replayed || found.record.state === 'rejected') await settle(engine, placeholder, () => ending, settings)
      return found
    } catch (error) {
      if (!(error instanceof Taken)) throw error
    }
    if (performance.now() >= waitUntil) {
      throw new OnceError('OPERATION_IN_PROGRESS', 'Another delivery with the same former id is still running')
    }
    await pause(backoffMs(tries, POLL))
  }
}
