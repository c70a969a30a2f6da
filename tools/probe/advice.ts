/**
 * Advice: for each cause its verdict, the sentence that says what to change, and its section of the guide. The sentences
 * name no library, because the service may be written in any language.
 *
 * @module
 */

import { isCut } from './faults.ts'
import type { Cause, Evidence } from './judge.ts'
import type { Attempt } from './send.ts'

/** Upper case is a failure. */
export type ProbeVerdict =
  'ok' | 'note' | 'undecided' | 'down' | 'not run' | 'DUPLICATE' | 'LOST' | 'STUCK' | 'ACCEPTED' | 'DIFFERENT'

export interface Advice {
  readonly verdict: ProbeVerdict
  readonly advice?: string | undefined
  readonly docs?: string | undefined
}

const GUIDE = 'effectively-once/docs/operate/drills.md'

export const isFailure = (verdict: ProbeVerdict): boolean => verdict === verdict.toUpperCase()

/** A test that could not be finished has not passed. */
export const isPass = (verdict: ProbeVerdict): boolean => verdict === 'ok' || verdict === 'note'

const said = (verdict: ProbeVerdict, advice: string): Advice => ({
  verdict,
  advice,
  docs: `${GUIDE}#${verdict.toLowerCase().replace(' ', '-')}`,
})

export const asNote = ({ advice = '' }: Advice): Advice => said('note', advice)

const FINISH = 'commit its writes in one transaction, or let a repeat finish a row that was left unfinished'
const CATCH = 'handle the errors of its database connections, also of those that a request has taken from the pool'

/** The cure for a key that stays blocked. */
function unblocking({ fault }: Evidence, write: string): string {
  if (fault === 'hung-up') return 'store the answer when the work commits, also if the client has hung up'
  return fault === 'cut-later' ? FINISH : `commit the key in the same transaction as ${write}`
}

interface NoFailure {
  readonly alwaysSpoiled: Advice
  readonly moreCommits: (commits: number) => Advice
  readonly seenOnce: Advice
  readonly restarted: Advice
  readonly disconnected: Advice
  readonly otherBody: (ran: boolean) => Advice
  readonly longLease: (seconds: number) => Advice
  readonly stillBusy: (last: Attempt['status'], waitedMs: number, evidence: Evidence) => Advice
  readonly stillMissing: Advice
  readonly notRun: (reason: string) => Advice
}

/** Results that need a sentence, although no test has failed. */
export const NO_FAILURE: NoFailure = {
  alwaysSpoiled: said(
    'undecided',
    "In every try, the request failed before the probe could interrupt it: see the service's log, and turn rate limits off.",
  ),
  moreCommits: (commits) =>
    said('note', `Only the first ${commits} commits to a counted table were cut, and the service may make more.`),
  seenOnce: said(
    'undecided',
    "The count was wrong once, but not in two more tries. That is a rare race or another writer: count only the probe's rows, with {id} in --data and --count.",
  ),
  restarted: {
    ...said('down', `The service died and was started again, which also ends its other requests: ${CATCH}.`),
    verdict: 'note',
  },
  disconnected: said(
    'down',
    'Since its database connection was cut, the service makes no effect for any request, so the repeat could not be judged: let it and its workers connect again after an error.',
  ),
  otherBody: (ran) =>
    said(
      'note',
      `Another body with the same id ${ran ? 'made a second effect' : 'got a success and made no effect'}. That is fine if an id never comes with two bodies, as in webhooks; to demand a refusal, name the id with --key.`,
    ),
  longLease: (seconds) =>
    said(
      'undecided',
      `The service asks for ${seconds} s before the next repeat. To wait for it, add --wait ${seconds + 5}.`,
    ),
  stillBusy: (last, waitedMs, evidence) =>
    said(
      'undecided',
      `Repeats still got ${last} after ${Math.round(waitedMs / 1_000)} s. If the mark of an unfinished request expires later, add --wait 90 to see that. If it never expires, the client is stuck: ${unblocking(evidence, 'the effect')}.`,
    ),
  stillMissing: said(
    'undecided',
    'The effect is missing, but the request has left a row that looks like a job. If a worker tries it again later, add --wait 90 to see that. If none does, the effect is lost: commit the key in the same transaction as the effect.',
  ),
  notRun: (reason) => said('not run', `${reason}.`),
}

export function adviceFor(cause: Cause, evidence: Evidence, waitedMs: number): Advice {
  const { tables = [], unresolved, other, differing, refusal } = evidence
  const write = tables.length === 0 ? 'the effect' : `the write to ${tables.join(', ')}`
  const waited = `${Math.round(waitedMs / 1_000)} s`
  const last = typeof unresolved?.status === 'number' ? unresolved.status : 'a closed connection'
  switch (cause) {
    case 'no-key':
      return said(
        'DUPLICATE',
        'The service runs a repeat again: store a key of the request under a unique index, in the same transaction as the effect (if it has a key already, name it with --key).',
      )
    case 'race':
      return said(
        'DUPLICATE',
        `Requests that arrive together all pass the check for a repeat: let the insert of the key decide, not a read before it. Insert the key first, in the same transaction as ${write}, and go on only if that added a row. The key's column must be unique.`,
      )
    case 'key-after-effect':
      return said(
        'DUPLICATE',
        `A part of the work was committed before the request was noted as done, so the repeat ran it again: commit the key and ${write} in one transaction with all other writes.`,
      )
    case 'key-after-answer':
      return said(
        'DUPLICATE',
        `The service forgets the key if the client hangs up: commit the key and ${write} in one transaction, before it answers.`,
      )
    case 'key-before-effect':
      return said(
        'LOST',
        `The key was kept although ${write} failed, so the repeat was taken for done: commit both in one transaction.`,
      )
    case 'answer-before-effect':
      return said(
        'LOST',
        `The service reported success, but ${write} failed and was not made later: report success only after the commit, or commit a job that a worker retries (if it retries late, add --wait 60).`,
      )
    case 'half-done':
      return said(
        'LOST',
        `Only a part of the effect exists, and the repeat did not complete it: commit ${write} in one transaction with the other writes.`,
      )
    case 'left-unfinished':
      return said(
        'LOST',
        `The request wrote to ${tables.join(', ')}, its next write there failed, and the repeat did not complete the effect: ${FINISH}.`,
      )
    case 'error-final':
      return said(
        'STUCK',
        `The service answered ${refusal?.status} when its database failed, and a careful client does not send that request again: answer 5xx to an error that is not the client's.`,
      )
    case 'repeat-refused':
      return said(
        'DIFFERENT',
        `The effect exists, but a repeat got ${refusal?.status}, so its client takes the operation for failed: return the first answer or 409 to a duplicate, and 5xx after an error of the database.`,
      )
    case 'key-blocked':
      return said(
        'STUCK',
        `Repeats still got ${last} after ${waited}: ${unblocking(evidence, write)}. Or let the mark of an unfinished request expire (if it expires later, add --wait ${Math.max(90, 3 * Math.ceil(waitedMs / 1_000))}).`,
      )
    case 'error-kept':
      return said(
        'STUCK',
        `Repeats still got ${last} after ${waited}, although new requests work: store no error as the answer of a key, and commit the key in the same transaction as ${write}.`,
      )
    case 'repeat-fails':
      return said(
        'STUCK',
        `The effect exists, but every repeat gets ${last}, so the client keeps trying: if the key exists already, return the first answer instead of an error.`,
      )
    case 'no-answer':
      return said(
        'STUCK',
        `A request got no answer for ${waited}: release locks and database connections on every path, also for a repeat and after an error.`,
      )
    case 'other-ran':
      return said(
        'ACCEPTED',
        'Another body under a used key made a second effect: make the key alone unique, store a hash of the body with it, and answer 422 if the hash differs.',
      )
    case 'other-ignored':
      return said(
        'ACCEPTED',
        `Another body under a used key got ${other?.answer.status}, although it made no effect: store a hash of the body with the key, and answer 422 if the hash differs.`,
      )
    case 'other-answer':
      return said(
        'DIFFERENT',
        `A repeat does not get the "${differing}" of the first answer: store the answer with the key, and return it to every repeat.`,
      )
    case 'died':
      return isCut(evidence)
        ? said(
            'down',
            `The service died when its database connection was cut, so the repeat could not be judged: ${CATCH}.`,
          )
        : said('down', 'The service died during this test: see its log for an error that it does not catch.')
  }
}
