/**
 * The flow of `once.admin.signal`.
 *
 * @module
 */

import { hasCaller } from '../../domain/job/cancel/outcome.ts'
import { payloadPlace } from '../../domain/job/encryption/encrypted.ts'
import { encodeSignal, isStored, type SignalAnswer } from '../../domain/job/step/signal-value-and-answers.ts'
import { waitWords } from '../../domain/job/step/suspend-for-wait.ts'
import { send } from '../../domain/job/wait/send-signal.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { isOnceError } from '../../shared/errors.ts'
import { refuseUnknownOptions } from '../../shared/options.ts'
import { checkAct, type DryRunOptions, flagOf, type VersionedActOptions } from '../actor-and-reason.ts'
import { checkVersion, unlessChanged } from '../evidence/version-check.ts'
import { findId, type OperationReference } from '../reference.ts'
import { ringOf } from './encrypted-proof.ts'
import { CANCEL_ANSWERS, CANCEL_IS_FINAL } from './notices.ts'
import { checkPaymentSignal } from './payment-signal.ts'
import { explain } from './read-state-for-notice.ts'

export interface SignalOptions extends VersionedActOptions, DryRunOptions {}

type Answer = SignalAnswer | 'busy' | 'changed'

const ENDED = 'The job has ended or is being rejected, so it will not wait for this signal.'
const TAKEN = 'The job already has a signal of this name, and the first value is final.'
const NOTICES: Readonly<Record<Answer, string>> = {
  delivered: 'A worker continues the job with this value.',
  early: 'The job has not reached a wait of this name. If it never does, the signal is listed at its end.',
  timedOut: 'The wait has already timed out.',
  repeated: TAKEN,
  other: TAKEN,
  disputed: TAKEN,
  erased: TAKEN,
  ended: ENDED,
  succeeded: ENDED,
  notFound: 'There is no such unfinished job.',
  busy: 'An open transaction holds the job. Try again later.',
  changed: CANCEL_ANSWERS.changed,
}

export async function signal<Tx>(
  engine: Engine<Tx>,
  reference: OperationReference,
  name: string,
  value: unknown,
  act: SignalOptions,
): Promise<Answer> {
  const { store } = engine
  checkAct(act)
  refuseUnknownOptions('once.admin.signal', act, ['actor', 'reason', 'onNotice', 'dryRun', 'ifVersion'])
  checkVersion(store, act)
  const given = { name, act, text: encodeSignal(value, true), dryRun: flagOf('once.admin.signal dryRun', act.dryRun) }
  const id = await findId(store, reference)
  const job = id === undefined ? undefined : await store.jobs.find(id)
  // A misspelt name could not be taken back.
  if (job?.wait?.for === 'signal' && job.wait.name !== name) {
    throw new TypeError(`once.admin.signal: the job ${waitWords(job.wait)}, so send that one first`)
  }
  let answer: Answer = 'notFound'
  if (job?.kind && !hasCaller(job)) {
    await checkPaymentSignal(engine, job, name, value)
    // A signal has no undo, and with `refusePlain` an unencrypted one would stop its job permanently.
    const ring = ringOf(engine, job.payload, payloadPlace(job.kind, job.scope))
    const sending = { ...given, id: job.id, kind: job.kind, ring }
    answer = await unlessChanged(store, job.id, act, () => send(engine, sending).catch(ifLocked))
  }
  const isFinal = isStored(answer) && !given.dryRun
  await explain(engine, act, { answer }, async () => [NOTICES[answer], ...(isFinal ? [CANCEL_IS_FINAL] : [])])
  return answer
}

function ifLocked(error: unknown): 'busy' {
  if (isOnceError(error, 'OPERATION_IN_PROGRESS')) return 'busy'
  throw error
}
