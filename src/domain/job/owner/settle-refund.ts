/**
 * Settle refund: the handler of a refund job has succeeded. This stores which of the job's two signals no longer need a person.
 *
 * @module
 */

import { SIGNAL_VERSION } from '../../../contracts/store/job/signal.ts'
import { type EffectPort, readAgain, writeStep, writeVerdicts } from '../../effect/step-writes.ts'
import type { Paid } from '../../payment/refund-signals.ts'
import { settledBy } from '../../payment/settlement.ts'
import { isUnpaid } from '../../payment/unpaid.ts'
import { markRow, UNPAID_MARK } from '../../stored/marks.ts'
import { signalName } from '../../stored/wait-names.ts'
import type { OpRun } from '../step/op-run.ts'
import { decodeSignal, encodeSignal } from '../step/signal-value-and-answers.ts'
import { timeOutRow } from '../step/waits.ts'

export async function settleRefund<Tx>({ port, op, finished: { ended } }: OpRun<Tx>, result: unknown): Promise<void> {
  // The outcome says the same, but may be encrypted.
  if (isUnpaid(result)) await writeStep(port, markRow(UNPAID_MARK))
  for (const [signal, isCovered] of settledBy(ended, isUnpaid(result))) await settle(port, signal, op.key, isCovered)
}

/** If the signal has not come yet, this stores it, so that a later sender gets `repeated`. */
async function settle(port: EffectPort, signal: string, id: string, isCovered: (value: Paid) => boolean) {
  const name = signalName(signal)
  const row = { ...timeOutRow(name), result: encodeSignal({ id }), resultVersion: SIGNAL_VERSION }
  if ((await writeStep(port, row)) === 'stored') return
  const { value } = decodeSignal((await readAgain(port, name)).result ?? '{}')
  if (isCovered(Object(value) as Paid)) await writeVerdicts(port, new Map([[name, 'settled']]))
}
