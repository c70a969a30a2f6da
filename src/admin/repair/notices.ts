/**
 * Notices: the sentences that say what follows from an act and how to undo it, or why it was refused.
 *
 * @module
 */

import { type Box, type Futility, UNDO_MS, type UndoAnswer } from '../../contracts/store/admin/repair.ts'
import type { JobRecord } from '../../contracts/store/job/job-store.ts'
import type { CancelAnswer } from '../../domain/act/cancel.ts'
import { type RedriveAnswer } from '../../domain/act/redrive.ts'
import { controlName } from '../../domain/claim/limits.ts'
import { isCancelled } from '../../domain/stored/cancel-flag.ts'
import { ACT_FLAGS, CLI } from '../../shared/cli-command.ts'
import { shellWord } from '../../shared/shell-word.ts'
import { age } from '../age-text.ts'
import { type UndoableAct } from './undo-act.ts'

const HOURS = `${UNDO_MS / 3_600_000} hours`
const BUSY = 'A process is working on it. Try again later.'
const LIST = `\`${CLI} list\` shows the current ones.`

export const CHANGED: string = `The operation has changed since that version, so nothing was done. Look at it again with \`${CLI} show\`.`

function command(words: string): string {
  return `\`${CLI} ${words} ${ACT_FLAGS}\``
}

export const REFUSED: Readonly<
  Record<'ambiguous' | 'busy' | 'changed' | 'decided' | 'notFound' | 'unaccounted', string>
> = {
  ambiguous: `Several calls have this provider key, so none was resolved. Name the operation and the effect instead. ${LIST}`,
  busy: BUSY,
  changed: CHANGED,
  decided: `It already has a result. If that was resolved by mistake, see \`${CLI} undo --help\`.`,
  notFound: `There is no unfinished operation or call with this id and name. ${LIST}`,
  unaccounted: `The operation already has a result, which stays. Look this call up at the provider. If it came in addition to that result, refund or accept it. Then run ${command('account PROVIDER_KEY')}.`,
}

export const EXTRA_CALL: string = `once.admin.resolve got the proof of what may be an additional call, such as a second charge. \`${CLI} list\` shows its key. ${REFUSED.unaccounted}`
export const NOT_LISTED: string = `No call with this provider key or of this operation waits to be accounted for. ${LIST}`
export const AFTER_COMPENSATION =
  'A handler has changed something after the failure of a step. The redrive runs that step after its compensation, and does not take the compensation back.'
export const CHANGE_ACCEPTED =
  'The new code gets the results of the former requests, even if its amounts differ. An undo does not take that back.'
export const CALLED_AGAIN =
  'The call is made again when the operation continues. A cancelled operation makes only the calls of its compensation.'
export const UNLISTED =
  'Next: the call is no longer listed. Nothing is sent to the provider, so any refund is up to you.'

export function didYouMean(calls: readonly string[]): string {
  return `Did you mean ${calls.map((name) => `--effect ${shellWord(name)}`).join(' or ') || '--effect NAME'}?`
}

export function openCalls(id: string, calls: readonly string[]): string {
  return (
    `Operation ${id} was not resolved: it has a call without a known result. ${didYouMean(calls)} ` +
    'To end the whole operation without its remaining steps, add --whole-operation. ' +
    'In once.admin.resolve these are `effect` and `wholeOperation: true`.'
  )
}

export function cannotSucceed(id: string): string {
  return (
    `Operation ${id} was not resolved: it is rejected and compensating, so it cannot succeed. To continue, run ${command(`redrive ${id}`)}. ` +
    'If you have undone its steps by hand, end it with --not-applied --against-evidence.'
  )
}

export function notRedriven(
  answer: Exclude<RedriveAnswer, 'redriven'> | 'changed',
  id: string,
  calls: readonly string[],
): string {
  switch (answer) {
    case 'needsRetry':
      return `Operation ${id} was not redriven: it is not parked, and only a retry of the request (or of once.run) can continue it.\n${finishing(id)}${stillOpen(id, calls)}`
    case 'alreadyDue':
      return `Job ${id} was not redriven: it is already due. Check that a worker runs with its kind and version, and has room for it.`
    case 'notFound':
      return `There is no unfinished operation with this id. ${LIST} For a message add --outbox or --inbox.`
    case 'needsOverride':
      return `${PAID_ALREADY} ${NEEDS_OVERRIDE}`
    case 'busy':
      return BUSY
    case 'changed':
      return CHANGED
  }
}

/** How an operation goes on from its present state. `job` is undefined if it is finished. */
export function nextOf(job: JobRecord | undefined, calls: readonly string[]): string {
  if (job === undefined) return 'Next: nothing, the operation is finished.'
  if (job.leaseLeftMs !== null) return 'Next: the process that is working on the operation continues.'
  return `Next: ${continuation(job)}${stillOpen(job.id, calls)}`
}

function continuation(job: JobRecord): string {
  const { id, state, kind, dueInMs } = job
  const goesOn = isCancelled(job) ? 'compensates for the stored steps' : 'continues after the stored steps'
  if (state === 'parked')
    return `nothing runs, because the operation is parked. To let it continue, run ${command(`redrive ${id}`)}.`
  if (kind === null)
    return `nothing runs until the caller retries with the same key. That retry ${goesOn}.\n${finishing(id)}`
  if (dueInMs === null) return 'the job waits for a proof.'
  const when = dueInMs === 0 ? '' : `, in ${age(Math.ceil(dueInMs / 1_000) * 1_000)}`
  return `a worker for the kind ${shellWord(controlName(kind))} ${goesOn}${when}.`
}

function finishing(id: string): string {
  return `If the caller does not come back, let a job finish it: ${command(`finish ${id} --job KIND --payload JSON`)}.`
}

function stillOpen(id: string, [call]: readonly string[]): string {
  if (call === undefined) return ''
  const name = shellWord(call)
  return `\nThe call ${name} has no known result. Unless a repeat or \`reconcile\` settles it, the operation stops there until ${command(`resolve ${id} --effect ${name} --found JSON`)}.`
}

const NOT_COMPENSATED =
  ' Its work of op.onRejected does not run either; only `cancel` runs that. `list` shows the calls that stay.'

export function operationEnded(isFound: boolean): string {
  const answer = isFound ? 'this result (a route answers 409, as it has no stored response)' : 'NOT_APPLIED'
  return `Next: the operation has ended, and its remaining steps never run. Every retry gets ${answer}.${isFound ? '' : NOT_COMPENSATED}`
}

const NO_NEW_STEP = 'It takes no new step, and is rejected with CANCELLED after its work of op.onRejected has run.'
const CANCEL_MAY_CALL =
  'A keyed call in doubt is repeated first, unless its effect has reconcile or mayStay. It may take effect only then, and is compensated or listed. To prevent the repeat, add --no-resend (`resend: false`).'
const CANCEL_WITHHOLDS =
  'A call in doubt is not repeated. Unless its effect has reconcile or mayStay, the operation is unknown until you resolve that call.'

export function callsAfterCancel(resend: boolean | undefined): string {
  return resend === false ? CANCEL_WITHHOLDS : CANCEL_MAY_CALL
}

export const CANCEL_ANSWERS: Readonly<Record<CancelAnswer | 'changed', string>> = {
  cancelled: 'It ends as rejected, and has nothing left to compensate. Every retry gets the rejection.',
  cancelling: `${NO_NEW_STEP} A worker runs that work.`,
  needsRetry: `${NO_NEW_STEP} It has no worker, so that work waits for a retry of its caller, or for \`finish\`.`,
  decided: 'It already has an outcome, which stays. Correct it with a new operation.',
  notFound: `There is no operation with this id. ${LIST}`,
  busy: 'An open transaction holds it, or it is cancelled already and running. Try again later.',
  changed: CHANGED,
}
export const CANCEL_IS_FINAL = 'This cannot be undone.'
export const NO_OBSTACLE = 'Nothing was changed. No obstacle is known.'
export const NOTHING_CHANGED = 'Nothing was changed. After a cancel:'

export const MESSAGE_REFUSED: Readonly<Record<Futility | 'busy' | 'notFound' | 'waiting' | 'no-identity', string>> = {
  busy: BUSY,
  notFound: `It is not in quarantine. ${LIST}`,
  waiting: 'Another delivery with its message id is waiting. Try again after that one is processed.',
  'no-identity':
    'It has no message id, so a duplicate could not be detected. Send it again with an id, and discard this one. If identify or decode failed to find its id, correct that and deliver it again unchanged.',
  behind: `It waits for an earlier message with its ordering key. Redrive that one. ${LIST}`,
  mismatch:
    'The consumer has processed other content under its message id, and would quarantine it again. Discard it. Send it with a new id only if it is another event: a changed copy of the first would be applied twice.',
  needsOverride:
    'The consumer processed its message id long ago, and would quarantine it again. Add --override (`override: true`) to apply it a second time.',
}

export const MESSAGE_NEXT: Readonly<Record<`${Box}.${'redrive' | 'discard'}`, string>> = {
  'outbox.redrive': 'Next: a running relay tries to publish it again, under the same id.',
  'inbox.redrive': 'Next: its consumer, if it runs, tries to process it again.',
  'outbox.discard': 'Next: it is never published. A relay publishes the messages that waited for it.',
  'inbox.discard': 'Next: it is never processed, unless the broker delivers it again.',
}

export const KEPT: string = `Its content is kept until the first purge after ${HOURS}. To remove it now, discard it again with --final.`
export const ERASED = 'Its content is removed. This cannot be undone.'

export const REQUARANTINED = 'Next: it stays in quarantine until it is redriven or discarded.'
export const RELISTED = 'Next: the call is listed again, until it is accounted for.'
export const REDO = 'To take the undo back, repeat the act.'

export const OBSTACLES: Readonly<Record<Exclude<UndoAnswer, 'undone'>, string>> = {
  notFound: `There is no such act to undo: it was not made, was final, is undone already, or is older than ${HOURS}. Name it as the act did, with its --effect, --outbox or --inbox.`,
  busy: BUSY,
  outcomeRead:
    'A caller may already have got the outcome, and every retry must get the same one. Correct it with a new operation.',
  attempted: 'A process has worked on the operation since, and may have built on the act. `show` tells when.',
  changed: 'A later act or proof has changed the operation. `show` tells which; an act has to be undone first.',
  callListed: `A call of the operation has been listed as unaccounted since. ${LIST}`,
  relayed: 'A relay has been running since, and may have published the message.',
  overtaken: 'A relay may have published later messages with its ordering key.',
  consumed: 'A consumer has taken the message since.',
  forgotten: 'The consumer has forgotten that it processed this message id, so it could be applied twice.',
}

/** For each act: the command that undoes it, and the event that ends this possibility. */
export const UNDOING: Readonly<Record<UndoableAct, readonly [string, string]>> = {
  'operation.resolve': ['resolve', ', until a caller asks for the outcome'],
  'operation.redrive': ['redrive', ', until the operation runs again'],
  'operation.finish': ['finish', ', until the operation runs again'],
  'effect.resolve': ['resolve', ', until the operation runs again'],
  'effect.account': ['account', ''],
  'outbox.redrive': ['redrive --outbox', ', until a relay runs'],
  'inbox.redrive': ['redrive --inbox', ', until its consumer takes it'],
  'outbox.discard': ['discard --outbox', ', until a relay continues the key that it stopped'],
  'inbox.discard': ['discard --inbox', ', until it is delivered again'],
}

/** `answer` is the one that an undo would get now. */
export function howToUndo(act: UndoableAct, subject: string, answer: UndoAnswer): string {
  if (answer === 'notFound' || answer === 'changed') return 'This cannot be undone.'
  if (answer !== 'undone' && answer !== 'busy') return `This cannot be undone. ${OBSTACLES[answer]}`
  const [verb, until] = UNDOING[act]
  const slash = act === 'effect.resolve' ? subject.indexOf('/') : -1
  const named =
    slash < 0 ? shellWord(subject) : `${subject.slice(0, slash)} --effect ${shellWord(subject.slice(slash + 1))}`
  return `Undo (for ${HOURS}${until}): ${command(`undo ${verb} ${named}`)}`
}

export const CANNOT_BE_CANCELLED = 'It has passed a final step, so no cancel can end it.'

export const NEEDS_OVERRIDE = 'To charge all the same, add --override (`override: true`).'

/** It leaves the reference and the amount out, which not every operator may see. */
export const PAID_ALREADY =
  'Another call has paid its reference, may have paid it, or is about to, and no refund has returned that.'

export const REFERENCES_UNREAD =
  'References are encrypted with a key that this process lacks, so another operation may have paid. Give a command the keys with --config.'
