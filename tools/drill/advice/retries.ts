/**
 * Rules for retries that never succeed, or that get another answer than the first try.
 *
 * @module
 */

import { named, type Rule } from './failure.ts'

import {
  alike,
  hasFailed,
  isRecord,
  isRedisLock,
  isWrite,
  lasted,
  lastedAt,
  samePlace,
  type TakenStep,
  timesLasted,
  violatesUnique,
  wasRefused,
} from './steps.ts'

const statusOf = (answer: string | undefined): string | undefined => /^\d{3}\b/.exec(answer ?? '')?.[0]

export const storedError: Rule = ({ run, steps, struck, fault }) => {
  if (struck === undefined || fault === 'kill') return undefined
  const answers = run.events.flatMap((event, at) =>
    event.outcome === undefined || at < struck.sentAt ? [] : [{ ...event, at }],
  )
  const [first, ...retries] = answers.filter(({ text }) => statusOf(text) !== undefined)
  if (first?.text.startsWith('5') !== true || retries.length === 0 || retries.some(({ text }) => text !== first.text))
    return undefined
  const stored = steps.findLast(
    (step) =>
      isRecord(step) &&
      lasted(step) &&
      step.facts.own !== true &&
      step.sentAt > struck.sentAt &&
      step.sentAt < first.at,
  )
  const later = steps.filter(({ sentAt }) => sentAt > first.at)
  if (stored === undefined || !later.some((step) => samePlace(step, stored))) return undefined
  if (later.some((step) => step.boundary.answer?.failed === true && !violatesUnique(step))) return undefined
  return {
    cause: 'stored-error',
    sentence: `After an error, ${named(stored)} recorded the failure, and every retry got the same ${statusOf(first.text)}: store only final answers, and let a retry run the work again.`,
  }
}

export const claimNeverEnds: Rule = (failure) => {
  const { usual, steps, run, struck, missing } = failure
  // In the background the claim stops a poller, and the sender has had its answer.
  const isAfterAnswer = (step: TakenStep): boolean =>
    step.boundary.toldBefore >= new Set(run.ended.map(({ delivery }) => delivery)).size
  const isDone = run.ended.every(({ kind }) => kind === 'done')
  if (struck === undefined || (isDone && missing === undefined)) return undefined
  const claim = usual.find(
    (step) => isClaim(usual, step) && stopsRetries(steps, step) && (!isDone || isAfterAnswer(step)),
  )
  if (claim === undefined) return undefined
  if (steps.some((step) => samePlace(step, claim) && step.facts.timed === true)) {
    return {
      cause: 'lease-longer-than-the-drill',
      sentence: `The claim from ${named(claim)} had not expired when the drill stopped waiting: make the lease short while the handler is drilled, and give its length as \`leaseMs\` in the drill file.`,
    }
  }
  const cure =
    claim.kind === 'redis'
      ? 'set its expiry in the same command (`SET` with `NX` and `PX`)'
      : 'give it an expiry after which a retry takes it over, or commit it in one transaction with the work'
  return {
    cause: 'claim-without-a-lease',
    about: [claim],
    sentence: `The claim from ${named(claim)} outlived the try that made it, and stopped every retry: ${cure}.`,
  }
}

/** A claim differs from a mark in that it expires, or that the handler comes back to it when the work is done. */
function isClaim(usual: readonly TakenStep[], claim: TakenStep): boolean {
  if (!isRecord(claim) || !lasted(claim) || claim.facts.own === true) return false
  const comesBack = usual.some((step) => step.sentAt > lastedAt(claim) && samePlace(step, claim) && lasted(step))
  return comesBack || isRedisLock(claim) || claim.facts.timed === true
}

function stopsRetries(steps: readonly TakenStep[], claim: TakenStep): boolean {
  const held = alike(steps, claim).findLast(lasted)
  const later = steps.filter((step) => held !== undefined && step.sentAt > lastedAt(held) && samePlace(step, claim))
  const stopped = later.filter((step) => wasRefused(step) || (!isWrite(step) && !step.changes))
  // After a later change, the claim is no longer the state that the retries see.
  return stopped.length > 1 && !later.some((step) => lasted(step) && step.facts.timed !== true)
}

export const ourLeaseTooLong: Rule = ({ steps, usual, struck, missing }) => {
  const isOurs = ({ facts }: TakenStep): boolean => facts.own === true
  const ours = usual.filter((step) => isOurs(step) && lasted(step))
  // Work under a lease lies between a committed claim and its completion.
  const completion = ours.findLast((step) => lastedAt(step) > (missing?.sentAt ?? 0))
  const claim = ours.findLast((step) => lastedAt(step) < (missing ?? completion ?? step).sentAt)
  if (struck === undefined || claim === undefined || completion === undefined || timesLasted(steps, claim) === 0)
    return undefined
  const later = steps.filter(({ sentAt }) => sentAt > struck.sentAt)
  const waiting = later.slice(Math.floor(later.length / 2))
  const works = (step: TakenStep): boolean => step.boundary.answer?.failed === true || (!isOurs(step) && step.changes)
  if (!waiting.some(isOurs) || waiting.some(works) || timesLasted(steps, completion) >= timesLasted(usual, completion))
    return undefined
  return {
    cause: 'lease-longer-than-the-drill',
    sentence:
      'The work was claimed through effectively-once, and no process took it over before the drill stopped waiting: set `leaseMs: 1_000` while the handler is drilled (the default is 30 seconds), and keep retry delays shorter than `settleMs`.',
  }
}

export const repeatFails: Rule = ({ steps, missing, run, fault }) => {
  const conflict = steps.findLast(violatesUnique)
  if (missing !== undefined || run.ended.every(({ kind }) => kind === 'done')) return undefined
  if (conflict === undefined && fault !== 'again') return undefined
  const seen = conflict === undefined ? 'of a finished delivery' : `met the first row in ${named(conflict)} (23505) and`
  return {
    cause: 'answer-not-replayed',
    sentence: `A repeat ${seen} did not succeed: treat it as "already done", and give the answer of the first try.`,
  }
}

export const transactionLeftAborted: Rule = ({ steps, struck }) => {
  if (struck === undefined || steps.filter(({ boundary }) => boundary.answer?.text === '25P02').length < 2)
    return undefined
  return {
    cause: 'no-recovery-after-an-error',
    about: ['rollback'],
    sentence: `After ${named(struck)} failed, its connection was used again in the aborted transaction (25P02): send ROLLBACK before you release the connection.`,
  }
}

export const silentAfterError: Rule = ({ run, steps, struck, fault }) => {
  if (struck === undefined || fault === 'kill' || fault === 'during' || fault === 'pause') return undefined
  const later = steps.filter(({ sentAt }) => sentAt > struck.sentAt)
  if (
    run.verdict !== 'STUCK' ||
    run.deaths.length > 0 ||
    later.some(({ label }) => label !== 'ROLLBACK' && label !== 'nack')
  )
    return undefined
  const retried =
    later.some(({ label }) => label === 'nack') ||
    run.events.slice(struck.sentAt).some(({ kind }) => kind === 'delivery')
  const lostConnection = fault !== 'deadlock' && fault !== 'serialization'
  if (lostConnection && (retried || struck.kind === 'amqp')) {
    return {
      cause: 'no-recovery-after-an-error',
      about: ['reconnect', struck.kind],
      sentence: `After the connection of ${named(struck)} was lost, no retry reached the server: ${struck.kind === 'sql' ? 'take connections from a pool' : 'connect again'}, or end the process so that it is started again.`,
    }
  }
  if (retried || !(hasFailed(struck) || lostConnection)) return undefined
  return {
    cause: 'no-recovery-after-an-error',
    about: ['answer'],
    sentence: `After ${named(struck)} failed, the delivery got no answer at all: catch the error, and answer with 500 or requeue the message.`,
  }
}

export const answerNotReplayed: Rule = ({ run }) => {
  if (run.verdict !== 'RESPONSE DIFFERS') return undefined
  const statuses = [...new Set(run.ended.flatMap(({ answer }) => statusOf(answer) ?? []))]
  return {
    cause: 'answer-not-replayed',
    sentence: `A repeat did not get the answer of the first try${statuses.length > 1 ? ` (${statuses.join(', then ')})` : ''}: store status and body in the transaction of the effect, and send them again to every repeat (if the difference is intended, set \`sameResponse: false\` in the drill file).`,
  }
}
