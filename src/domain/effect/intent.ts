/**
 * The first stage of an effect: commits its intent, or finds out where an earlier owner has left it.
 *
 * @module
 */

import type { StepRecord } from '../../contracts/store/job/job-store.ts'
import { OnceError } from '../../shared/errors.ts'
import { OUTCOME_VERSION } from '../operation/outcome.ts'
import { isInDoubt } from '../stored/call-doubt.ts'
import { beginning, type CallState, resumed } from './call-state.ts'
import { cannotReadKey } from './key-use.ts'
import { nextAct } from './next-action.ts'
import type { Answered, EffectStep, OpenEffect } from './open-effect.ts'
import { evidenceOf } from './repair-evidence.ts'
import { storedAnswer } from './result.ts'
import { readAgain, readStep, writeStep } from './step-writes.ts'
import { reportKeyChanged, reportKeyUnused } from './warnings.ts'

/** How often the owner of a cancelled operation looks for the response to its predecessor's call. */
const LOOK_MS = 200

interface Begun {
  readonly known: CallState
  /** This owner has just written the intent, which counts the first attempt. */
  readonly isCounted: boolean
  /** The stored step, if it holds a person's proof that no owner has checked yet. */
  readonly withProof: StepRecord | undefined
}

export function isAnswered({ state }: StepRecord): boolean {
  return state === 'done' || state === 'refused'
}

export async function beginOrResume<Request, Result>(
  effect: OpenEffect<Request, Result>,
  { stored, position }: EffectStep,
): Promise<Begun | Answered> {
  const { notes, port } = effect
  // After lost commits, the attempt that a new intent counts may be one that was made already.
  const isNew = stored === undefined && effect.lostWindow === undefined
  if (stored !== undefined) notes.attemptsBefore = evidenceOf(stored).attemptsBefore
  const step = stored === undefined ? await writeIntent(effect, position) : await awaitCallUnderWay(effect, stored)
  if (step !== undefined && isAnswered(step)) return { value: storedAnswer(step) }

  const isCounted = isNew && (step === undefined || step.fence === port.held.lease.fence)
  const known = isCounted ? beginning(firstKey(effect), performance.now()) : resume(effect, step as StepRecord)
  notes.add(known, step === undefined ? {} : evidenceOf(step))
  const { isTooEarly, proof } = notes.about(known)
  if (isTooEarly === true && !known.doubt) effect.dismissedTooEarly(known)
  return { known, isCounted, withProof: proof === undefined ? undefined : step }
}

function firstKey<Request, Result>({ settings, keyOf }: OpenEffect<Request, Result>): string {
  return settings.key ?? keyOf(0)
}

/** Returns the stored step if it already exists or begins in doubt, and undefined otherwise. */
async function writeIntent<Request, Result>(
  effect: OpenEffect<Request, Result>,
  position: number,
): Promise<StepRecord | undefined> {
  const { port, name, settings, notes, lostWindow } = effect
  const { gate, stopsSoon } = port.held
  port.held.throwIfStopped()
  // The intent counts the first attempt, which a stop would leave in doubt.
  if (stopsSoon !== undefined) throw stopsSoon
  const { delivery, request, requestHash } = settings
  const call = {
    delivery,
    request,
    requestHash,
    providerKey: firstKey(effect),
    evidence: notes.encode(),
    ...settings.stored,
  }
  const intent = { name, position, type: 'effect', state: 'intended', effect: call } as const
  const step = { ...intent, result: null, resultVersion: OUTCOME_VERSION, unlessPaused: gate?.kind, lostWindow }
  if ((await writeStep(port, step)) === 'stored') return lostWindow && (await readAgain(port, name))
  // Either the kind is paused, or this write was repeated after the store's response was lost. No call was made in between.
  const stored = await readStep(port, name)
  if (stored === undefined && gate !== undefined) throw gate.paused()
  return stored
}

/**
 * A cancel replaces the owner without waiting for its call. The new owner waits for that call before it would repeat it, because
 * the response, such as a 429, may make the repeat needless.
 */
async function awaitCallUnderWay<Request, Result>(
  effect: OpenEffect<Request, Result>,
  stored: StepRecord,
): Promise<StepRecord> {
  if (!effect.isHalted) return stored
  const { settings, retryPolicy } = effect
  const known = resume(effect, stored)
  if (nextAct(effect.situation(known)) !== 'call') return stored
  const untilMs = known.lastAttemptMs + Math.min(settings.warnAfterMs, settings.timeoutMs)
  let step = stored
  while (isInDoubt(step.state, step.effect?.looks) && performance.now() < untilMs && retryPolicy.lasts(LOOK_MS)) {
    await retryPolicy.wait(LOOK_MS)
    step = await readAgain(effect.port, effect.name)
  }
  return step
}

function resume<Request, Result>(open: OpenEffect<Request, Result>, { effect, state }: StepRecord): CallState {
  const { port, name, settings, notes } = open
  if (effect === undefined) throw new OnceError('STEP_CHANGED', `The stored step "${name}" is not a call to a provider`)
  const { key } = settings
  if (key !== undefined && effect.keyGeneration === 0 && effect.providerKey !== key) reportKeyChanged(port, name)
  const known = resumed(effect, state, settings.looks, performance.now())
  const evidence = evidenceOf({ state, effect })
  notes.ignoresKey =
    known.doubt && (evidence.ignoresKey === true || (open.mustReadKey && cannotReadKey(settings.ownCall)))
  if (notes.ignoresKey) reportKeyUnused(port, settings, port.held.gate?.kind)
  // The provider has stored nothing for the key. So a failure that it replays later belongs to a new attempt, and leaves doubt.
  return evidence.isTurnedAway === true ? { ...known, proven: false } : known
}
