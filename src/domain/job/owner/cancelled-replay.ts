/**
 * Replay of a cancelled operation: the handler runs again to register its compensation, and must not
 * repeat the long work in which it was cancelled.
 *
 * @module
 */

import type { Ending } from '../../operation/work-result.ts'
import { endsWithoutHandler } from '../step/early-compensation.ts'
import type { LiveOp } from '../step/op.ts'
import type { OpRun } from '../step/op-run.ts'
import { Rejection } from '../step/rejection-row.ts'
import { type Rejecting, replayAndReject } from './reject-and-compensate.ts'

/** How often the replay is looked at, milliseconds. */
const LOOK_MS = 1_000
/** Looks after the last stored step until the signal aborts, and until the compensation starts without the handler's end. */
const ABORT_LOOKS = 2
const LEAVE_LOOKS = 10

/** @param finishes - The handler is that of a job, which must not get a request that its own handler may not have checked. */
export async function replayCancelled<Tx>(
  attempt: Rejecting<Tx>,
  handler: (op: LiveOp<Tx>) => unknown,
  ending: Ending,
  finishes: boolean,
): Promise<Ending> {
  const { run } = attempt
  const isUnbegun = finishes ? !run.isBegun : endsWithoutHandler(run)
  if (!isUnbegun || ending instanceof Rejection) {
    return await replayAndReject(attempt, (op) => cutShort(run, () => handler(op)), ending)
  }
  run.end()
  return ending
}

/**
 * Runs `handle`, and aborts `op.signal` if it neither ends nor starts a new step soon after its last stored one. A handler that
 * ignores the signal is then left behind: it may hang, which is a usual reason to cancel.
 */
export async function cutShort<Tx>(run: OpRun<Tx>, handle: () => unknown): Promise<unknown> {
  const ofLease = run.op.signal
  const passed = new AbortController()
  run.abortHandlerOn(passed.signal)
  let timer: NodeJS.Timeout | undefined
  let looks = 0
  const leftBehind = new Promise<void>((leave) => {
    timer = setInterval(() => {
      looks = run.isIdle && run.history.unreached === undefined ? looks + 1 : 0
      if (looks === ABORT_LOOKS) passed.abort(new DOMException('the operation is cancelled', 'AbortError'))
      if (looks === LEAVE_LOOKS || ofLease.aborted) leave()
    }, LOOK_MS)
  })
  try {
    return await Promise.race([handle(), leftBehind])
  } finally {
    clearInterval(timer)
  }
}
