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
  isRelease,
  isWrite,
  lasted,
  lastedAt,
  samePlace,
  type TakenStep,
  violatesUnique,
  wasRefused,
} from './steps.ts'

const statusOf = (answer: string | undefined): string | undefined => /^\d{3}\b/.exec(answer ?? '')?.[0]

export const storedError: Rule = ({ run, steps, struck }) => {
  if (struck === undefined) return undefined
  const answers = run.events.flatMap((event, at) =>
    event.outcome === undefined || at < struck.sentAt ? [] : [{ ...event, at }],
  )
  const [first, ...retries] = answers.filter(({ text }) => statusOf(text) !== undefined)
  if (first?.text.startsWith('5') !== true || retries.length === 0 || retries.some(({ text }) => text !== first.text))
    return undefined
  const stored = steps.findLast(
    (step) => isRecord(step) && lasted(step) && step.sentAt > struck.sentAt && step.sentAt < first.at,
  )
  const later = steps.filter(({ sentAt }) => sentAt > first.at)
  if (stored === undefined || !later.some((step) => samePlace(step, stored))) return undefined
  if (later.some((step) => step.boundary.answer?.failed === true && !violatesUnique(step))) return undefined
  return {
    cause: 'stored-error',
    sentence: `After an error, ${named(stored)} recorded the failure, and every retry got the same ${statusOf(first.text)}: store only final answers, and let a retry run the work again.`,
  }
}

export const claimNeverEnds: Rule = ({ usual, steps, run }) => {
  if (run.ended.every(({ kind }) => kind === 'done')) return undefined
  // A claim differs from a mark in that the handler comes back to it when the work is done.
  const isClaim = (claim: TakenStep): boolean =>
    isRedisLock(claim) ||
    claim.facts.timed === true ||
    usual.some((step) => step.sentAt > lastedAt(claim) && isRecord(step) && samePlace(step, claim) && lasted(step))
  const blocks = (claim: TakenStep): boolean => {
    const held = alike(steps, claim).findLast(lasted)
    const later = steps.filter((step) => held !== undefined && step.sentAt > lastedAt(held) && samePlace(step, claim))
    const stopped = later.filter((step) => wasRefused(step) || (!isWrite(step) && !step.changes))
    return stopped.length > 1 && !later.some((step) => isRelease(step) && lasted(step))
  }
  const claim = usual.find(
    (step) => isRecord(step) && lasted(step) && step.facts.own !== true && isClaim(step) && blocks(step),
  )
  if (claim === undefined) return undefined
  if (claim.facts.timed === true || steps.some((step) => samePlace(step, claim) && step.facts.timed === true)) {
    return {
      cause: 'lease-longer-than-the-drill',
      sentence: `The claim from ${named(claim)} had not expired when the drill stopped waiting: make the lease short while the handler is drilled, and give its length as \`leaseMs\` in the drill file.`,
    }
  }
  return {
    cause: 'claim-without-a-lease',
    about: [claim],
    sentence: `The claim from ${named(claim)} outlived the try that made it, and stopped every retry: ${claim.kind === 'redis' ? 'set its expiry in the same command (`SET` with `NX` and `PX`)' : 'give it an expiry after which a retry takes it over, or commit it in one transaction with the work'}.`,
  }
}

export const ourLeaseTooLong: Rule = ({ run, steps, fault, struck }) => {
  const retries = steps.filter(({ actor }) => actor > 1)
  if (run.verdict !== 'STUCK' || fault !== 'kill' || struck === undefined || retries.length === 0) return undefined
  if (!retries.some(({ facts }) => facts.own === true) || retries.some((step) => step.boundary.answer?.failed === true))
    return undefined
  if (retries.some((step) => step.facts.own !== true && (step.changes || step.table !== undefined))) return undefined
  return {
    cause: 'lease-longer-than-the-drill',
    sentence:
      'No retry got past effectively-once after the kill, as happens while the lease of the dead process lasts (30 s by default): give the call `leaseMs: 1_000` while it is drilled.',
  }
}

export const conflictFailsRepeats: Rule = ({ steps, missing, run }) => {
  const conflict = steps.findLast(violatesUnique)
  if (conflict === undefined || missing !== undefined) return undefined
  if (run.ended.every(({ kind }) => kind === 'done')) return undefined
  return {
    cause: 'answer-not-replayed',
    sentence: `A repeat met the first row in ${named(conflict)} (23505) and was answered with an error: treat that conflict as "already done", and give the answer of the first try.`,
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
    sentence: `A repeat did not get the answer of the first try${statuses.length > 1 ? ` (${statuses.join(', then ')})` : ''}: store status and body in the transaction of the effect, and send them again to every repeat.`,
  }
}
