/**
 * `kind.cancel`: joins the transaction around its caller, so that the commit waits for it.
 *
 * @module
 */

import type { Cancel, CancelAnswer } from '../../act/cancel.ts'
import type { Engine } from '../../operation/engine.ts'
import { admitLateCall, joinedOf, workInOwnStore } from '../../transaction/current-work.ts'
import type { JobReference, Naming } from '../naming/naming.ts'
import { cancelAlone, cancelCommitted, cancelJoined, cancelOfJob } from './cancel.ts'

/** A job always has a worker. */
type JobAnswer = Exclude<CancelAnswer, 'needsRetry'>

export function cancelByKind<Tx>(
  engine: Engine<Tx>,
  workers: { notify(): void },
  kind: string,
  retentionMs: number,
  naming: Naming,
  job: JobReference,
): Promise<JobAnswer> {
  const own = workInOwnStore(engine)
  const work = own?.open === true ? own : undefined
  const name = `${kind}.cancel`
  let cancel: Cancel | undefined
  const afterCommit = () => {
    if (cancel !== undefined) cancelCommitted(engine, cancel)
    workers.notify()
  }
  const call = async (turn?: Promise<unknown>) => {
    cancel = cancelOfJob(kind, retentionMs, naming.ofReference(job))
    await (turn ?? admitLateCall(own, name))
    return (await (work ? cancelJoined(engine, cancel, work) : cancelAlone(engine, cancel))) as JobAnswer
  }
  if (work === undefined) return call().finally(() => workers.notify())
  const isMade = (answer: JobAnswer) => answer.startsWith('cancel')
  return joinedOf(work).run(call, { name, isMade, afterCommit })
}
