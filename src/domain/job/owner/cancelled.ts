/**
 * Replay of a cancelled operation: the handler runs again to register its compensation, and must not
 * repeat the long work in which it was cancelled.
 *
 * @module
 */

import type { Ending } from '../../operation/ending.ts'
import type { Op } from '../step/op.ts'
import type { OpRun } from '../step/op-run.ts'
import { Rejection } from '../step/rejection-row.ts'
import { type Rejecting, replayAndReject } from './reject.ts'

/** The signal aborts after one to two of these times, which the handler has for calling `op.onRejected`. Milliseconds. */
const LOOK_MS = 1_000

/** @param finishes - The handler is that of a job, which must not get a request that its own handler may not have checked. */
export async function replayCancelled<Tx>(
  attempt: Rejecting<Tx>,
  handler: (op: Required<Op<Tx>>) => unknown,
  ending: Ending,
  finishes: boolean,
): Promise<Ending> {
  const { run } = attempt
  if (!finishes || run.isBegun || ending instanceof Rejection) {
    return await replayAndReject(attempt, (op) => cutShort(run, () => handler(op)), ending)
  }
  run.end()
  return ending
}

/** Runs `handle`, and aborts `op.signal` if it neither ends nor starts a new step soon after its last stored one. */
async function cutShort<Tx>(run: OpRun<Tx>, handle: () => unknown): Promise<unknown> {
  const passed = new AbortController()
  const signal = AbortSignal.any([run.op.signal, passed.signal])
  run.ownSignal = signal
  let hadPassed = false
  const timer = setInterval(() => {
    if (hadPassed) passed.abort(new DOMException('the operation is cancelled', 'AbortError'))
    if (signal.aborted) clearInterval(timer)
    hadPassed = run.isIdle && run.history.unreached === undefined
  }, LOOK_MS)
  try {
    return await handle()
  } finally {
    clearInterval(timer)
  }
}
