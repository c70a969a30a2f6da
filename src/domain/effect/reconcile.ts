/**
 * Asks the provider, through the application's `reconcile`, whether a call in doubt has taken effect.
 *
 * @module
 */

import type { StepRecord } from '../../contracts/store/job/job-store.ts'
import { LOOKS_REFUTED } from '../../contracts/store/job/step-formats.ts'
import { after, type CallState } from './call-state.ts'
import { askReconcile, type Reconciliation } from './call-with-timeout.ts'
import { judgeNotApplied } from './next-action.ts'
import type { CallProgress, OpenEffect } from './open-effect.ts'
import { judgeProof } from './repair-evidence.ts'
import { resultOf } from './result.ts'
import { changeEffect } from './step-writes.ts'

const REFUTED = 'the provider says that it was applied, and reconcile that it was not'

/** "Not applied" counts only after `settleAfterMs`, and after as many `looks`, because the attempt may still be on its way. */
export async function reconcile<Request, Result>(
  effect: OpenEffect<Request, Result>,
  known: CallState,
): Promise<CallProgress> {
  const answer = await ask(effect, known)
  if (answer.kind === 'found') return { value: await effect.answers.keep(known, answer.value as Result, true) }
  if (answer.kind === 'stillUnknown') return await effect.markUnknown(known, answer.reason, undefined)
  if (known.looks === LOOKS_REFUTED) return await effect.markUnknown(known, REFUTED, undefined)
  const { settleAfterMs, looks } = effect.settings
  const lastAttemptAgeMs = performance.now() - known.lastAttemptMs
  const judged = judgeNotApplied(known.looks, { lastAttemptAgeMs, settleAfterMs, looks })
  if (judged.kind === 'early') return await lookAgain(effect, known, 'too early to believe', judged.waitMs)
  const next = await effect.storeNotes(after(known, { kind: judged.kind === 'proven' ? 'proven' : 'looked' }))
  return judged.kind === 'proven' ? next : await lookAgain(effect, next, 'looked once', judged.waitMs)
}

/** Asks the provider before the handler builds on a person's proof. If both have a result, the provider's is stored. */
export async function checkProof<Request, Result>(
  effect: OpenEffect<Request, Result>,
  known: CallState,
  { result, resultVersion }: StepRecord,
): Promise<CallProgress> {
  const { port, name, settings, notes, answers } = effect
  const before = notes.about(known)
  const answer = await ask(effect, known)
  const found = answer.kind === 'found' && (await resultOf(name, settings, answer.value as Result, port))
  // The person has seen that no money moved, and a decline agrees with that.
  if (found && found.decline !== undefined && before.proof === 'notApplied')
    return { value: await answers.refuse(known, found.decline) }
  const verdict = judgeProof(before, answer, found ? [result, found.stored.result] : [])
  const leftMs = Math.ceil(known.lastAttemptMs + settings.settleAfterMs - performance.now())
  if (verdict === 'unchecked') {
    notes.add(known, before)
    return await effect.markUnknown(known, 'reconcile could not check the proof of a person', undefined)
  }
  notes.add(known, { isContradicted: verdict === 'contradicted' || undefined })
  if (verdict === 'contradicted') {
    // A call that is still on its way may confirm the person later.
    const dueInMs = answer.kind === 'notApplied' && leftMs > 0 ? leftMs : null
    return await effect.markUnknown(known, 'reconcile contradicts the proof of a person', dueInMs)
  }
  if (answer.kind === 'found') return { value: await answers.keep(known, answer.value as Result, true) }
  if (before.proof === 'found') {
    await changeEffect(port, name, { to: 'done', result, resultVersion })
    return await effect.readProof()
  }
  if (leftMs > 0) return await effect.markUnknown(known, 'too early to believe', leftMs)
  notes.add(known, { proof: undefined })
  return await effect.storeNotes(after(known, { kind: 'proven' }))
}

async function ask<Request, Result>(
  { port, settings, notes }: OpenEffect<Request, Result>,
  known: CallState,
): Promise<Reconciliation> {
  port.held.check()
  const answer = await askReconcile(port, settings, { idempotencyKey: known.providerKey, attempt: known.attempts })
  port.held.check()
  if (!('hasFailed' in answer))
    notes.add(known, { answer: answer.kind, answerAfterMs: Math.floor(performance.now() - known.lastAttemptMs) })
  return answer
}

/** A short wait is spent under the lease. For a long one the operation is released as `unknown`. */
async function lookAgain<Request, Result>(
  effect: OpenEffect<Request, Result>,
  known: CallState,
  reason: string,
  waitMs: number,
): Promise<CallProgress> {
  if (!effect.retryPolicy.lasts(waitMs)) return await effect.markUnknown(known, reason, waitMs)
  await effect.retryPolicy.wait(waitMs)
  return known
}
