/**
 * Claim and run: claims an operation for its caller and runs the handler, unless there is a record.
 *
 * @module
 */

import type { OperationRecord } from '../../../contracts/store/operation/operation-store.ts'
import { keeperOf } from '../../lease/lease.ts'
import { type Call, fromWork } from '../../operation/call-event.ts'
import type { Engine } from '../../operation/engine.ts'
import type { RequestedJob } from '../../operation/new-job-record.ts'
import type { RunSettings } from '../options.ts'
import type { LiveOp } from '../step/op.ts'
import { runClaimed } from './attempt.ts'
import { claim } from './claim.ts'
import type { Attempted } from './claimed.ts'
import { followsEndedLease } from './detect-takeover.ts'
import { Stopping } from './lease-release-errors.ts'
import { KindPaused, pausedError } from './pause-and-limit.ts'

export async function claimAndRun<Tx>(
  engine: Engine<Tx>,
  wanted: RequestedJob,
  handler: (op: LiveOp<Tx>) => unknown,
  settings: RunSettings,
  call: Call | undefined,
): Promise<{ readonly record: OperationRecord; readonly replayed: boolean }> {
  const result = await claim(engine, wanted, settings)
  if (result.kind === 'found') return { record: result.record, replayed: true }
  // The attempt of a defined kind reports its own takeover.
  if (call !== undefined && result.claimed.job !== undefined && settings.eventName === undefined) {
    void followsEndedLease(engine.store.jobs, result.claimed).then((isTakenOver) => isTakenOver && call.tookOver())
  }
  const begin = (op: LiveOp<Tx>) => {
    if (engine.runs.isStopping) throw new Stopping()
    return handler(op)
  }
  const leave = engine.inFlight.enter(wanted.attempt)
  let ended: Attempted | undefined
  try {
    ended = await runClaimed(engine, keeperOf(engine), result.claimed, begin, settings)
  } finally {
    const { record, saving } = ended?.kind === 'completed' ? ended : {}
    if (saving === undefined) leave?.(record)
    else {
      const running = engine.inFlight.get(wanted.attempt.id)
      if (running !== undefined) running.saving = true
      void saving.then(leave)
    }
  }
  if (ended.kind === 'completed') return { record: ended.record, replayed: false }
  if (ended.error instanceof KindPaused) throw pausedError(wanted.kind)
  raise(fromWork(ended.error))
}

/** Rethrows the handler's error unchanged. */
function raise(error: unknown): never {
  throw error
}
