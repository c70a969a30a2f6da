/**
 * Rules for a delivery that was reported as done although its effect is missing.
 *
 * @module
 */

import type { Fault } from '../run/window.ts'
import { type Failure, named, type Rule } from './failure.ts'
import {
  alike,
  hasFailed,
  isAck,
  isInsert,
  isLookUp,
  isPublish,
  isWrite,
  lasted,
  lastedAt,
  samePlace,
  type TakenStep,
  wasRefused,
} from './steps.ts'

export const payloadNotCompared: Rule = ({ fault }) => {
  if (fault !== 'other-payload') return undefined
  return {
    cause: 'key-without-payload-check',
    sentence:
      'Another request under the same key was answered with success and not executed: store a hash of the whole request (method, path, query and body) with the key, and refuse another hash (422).',
  }
}

export const orderMatters: Rule = ({ fault, missing }) => {
  if (fault !== 'reorder') return undefined
  return {
    cause: 'order-of-deliveries',
    sentence: `In another order, a delivery was reported as done without ${missing === undefined ? 'its effect' : named(missing)}: recognize a repeat by its own id, not by the highest id or time so far, and fail a delivery that comes too early.`,
  }
}

export const keyWithoutScope: Rule = ({ steps, run }) => {
  if (run.ended.length < 2 || run.verdict === 'DUPLICATE') return undefined
  for (const second of steps) {
    const first = alike(steps, second).find((step) => step.sentAt < second.sentAt && sameKey(step, second))
    if (first === undefined) continue
    // A poller also finds nothing first and something later, but it looks more often than once for each delivery.
    const wasFound =
      isLookUp(second) && first.rows === 0 && second.rows !== 0 && alike(steps, second).length <= run.ended.length
    const wasTaken = (isInsert(second) || second.kind === 'redis') && lasted(first) && wasRefused(second)
    if (!wasFound && !wasTaken) continue
    const columns = keyColumns(second)
    return {
      cause: 'key-without-scope',
      about: [second],
      sentence: `Two different deliveries had the same key in ${named(second)}${columns.length === 0 ? '' : ` (\`${columns.join(', ')}\`)`}, so the second was taken for a repeat: add to the key what tells them apart, such as the tenant or the consumer.`,
    }
  }
  return undefined
}

const keyColumns = ({ facts }: TakenStep): readonly string[] => facts.conflict ?? Object.keys(facts.where ?? {})

function sameKey(a: TakenStep, b: TakenStep): boolean {
  const valueOf = ({ facts }: TakenStep, column: string): string | undefined => (facts.values ?? facts.where)?.[column]
  return samePlace(a, b) && keyColumns(b).every((column) => valueOf(a, column) === valueOf(b, column))
}

export const nackWithoutRequeue: Rule = ({ steps, struck, fault }) => {
  const nack = steps.find(({ facts }) => facts.requeue === false)
  if (nack === undefined) return undefined
  const failed =
    struck !== undefined && struck.sentAt < nack.sentAt && sawError(struck, fault)
      ? `After ${named(struck)} failed, the`
      : 'The'
  return {
    cause: 'nack-without-requeue',
    sentence: `${failed} message was rejected without requeue, so the broker did not deliver it again: requeue it after an error that can pass, and dead-letter only a message that can never succeed.`,
  }
}

export const ackBeforeCommit: Rule = ({ run, steps, usual, missing }) => {
  if (missing === undefined || !run.events.some(({ kind, actor }) => kind === 'delivery' && actor === 0))
    return undefined
  if (!usual.some(({ kind, label }) => kind === 'amqp' && /^n?ack$/.test(label))) {
    return {
      cause: 'answer-before-commit',
      sentence: `The consumer sends no ack, so the broker forgets the message before ${done(missing)}: consume without \`noAck\`, and ack after that.`,
    }
  }
  const ack = usual.find(isAck)
  // A client buffers its ack, so a statement that the code sends later can reach the wire first.
  const overtook = (step: TakenStep): boolean =>
    step.boundary.answer !== undefined &&
    steps.some(
      (one) => isAck(one) && one.sentAt > step.sentAt && one.sentAt < step.answeredAt && one.actor === step.actor,
    )
  if (ack === undefined || (ack.sentAt > lastedAt(missing) && !alike(steps, missing).some(overtook))) return undefined
  if (isHandedOver(usual, missing, (step) => lastedAt(step) < ack.sentAt)) return undefined
  return {
    cause: 'answer-before-commit',
    sentence: `The message was acknowledged before ${done(missing)}: send the ack after that.`,
  }
}

export const answerBeforeCommit: Rule = (failure) => {
  const { run, usual, missing, fault } = failure
  const answers = run.events.filter(({ outcome }) => outcome !== undefined)
  if (missing === undefined || answers.length === 0 || answers.some(({ outcome }) => outcome !== 'done'))
    return undefined
  const deliveries = new Set(run.ended.map(({ delivery }) => delivery)).size
  const isBeforeAnswer = ({ transaction }: TakenStep): boolean =>
    (transaction.steps.at(-1)?.boundary.toldAfter ?? 0) < deliveries
  // A process that was killed can only have answered earlier.
  if (fault !== 'kill' && alike(usual, missing).every(isBeforeAnswer)) return undefined
  if (isHandedOver(usual, missing, isBeforeAnswer)) return undefined
  return {
    cause: 'answer-before-commit',
    sentence: `The sender was told "done" before ${done(missing)}: wait for that before you report success, or first commit a job that any process can take up after a crash.`,
  }
}

/** Whether the handler commits something before its answer, and a poller reads it and does the work afterwards. */
function isHandedOver(
  usual: readonly TakenStep[],
  work: TakenStep,
  isBeforeAnswer: (step: TakenStep) => boolean,
): boolean {
  const stored = usual.filter(
    (step) => isWrite(step) && lasted(step) && isBeforeAnswer(step) && lastedAt(step) < work.sentAt,
  )
  return stored.some((row) =>
    usual.some((step) => step.table === row.table && step.sentAt > lastedAt(row) && step.sentAt < work.sentAt),
  )
}

function done(step: TakenStep): string {
  return `${named(step)} ${isWrite(step) ? 'was committed' : isPublish(step) ? 'was confirmed' : 'was done'}`
}

/** A step whose answer is lost has succeeded, but the handler gets an error. */
const sawError = (struck: TakenStep, fault: Fault): boolean =>
  hasFailed(struck) || fault === 'lost' || fault === 'timeout'

/** The steps that the process took after a failed one, up to its report of success. Undefined if it reported a failure. */
function stepsUntilSuccess({ run, steps, struck, fault }: Failure): readonly TakenStep[] | undefined {
  if (
    struck === undefined ||
    !sawError(struck, fault) ||
    fault === 'kill' ||
    struck.boundary.toldBefore >= run.ended.length
  )
    return undefined
  const later = steps.filter(({ actor, sentAt }) => actor === struck.actor && sentAt > struck.sentAt)
  const answerAt = run.events.findIndex(
    ({ actor, outcome }, at) => at > struck.sentAt && actor === struck.actor && outcome !== undefined,
  )
  const settling = later.find(({ kind, label }) => kind === 'amqp' && /^n?ack$/.test(label))
  const succeeded = settling === undefined ? run.events[answerAt]?.outcome === 'done' : isAck(settling)
  return succeeded ? later.filter(({ sentAt }) => sentAt < (settling?.sentAt ?? answerAt)) : undefined
}

export const partialRetry: Rule = (failure) => {
  const { struck, missing } = failure
  const later = stepsUntilSuccess(failure)
  if (struck === undefined || missing === undefined || later === undefined || !alike(later, struck).some(lasted))
    return undefined
  const undone = alike(struck.transaction.steps, missing).some((step) => step.changes && !lasted(step))
  if (!undone || alike(later, missing).length > 0) return undefined
  return {
    cause: 'partial-retry',
    sentence: `After ${named(struck)} failed, it was repeated without ${named(missing)}, which was rolled back: repeat the whole transaction from its BEGIN.`,
  }
}

export const swallowedError: Rule = (failure) => {
  const { struck } = failure
  const later = stepsUntilSuccess(failure)
  if (struck === undefined || later === undefined || alike(later, struck).length > 0) return undefined
  // A publish without a confirm fails without an error.
  if (isPublish(struck)) return undefined
  const rolledBack = later.some(({ label, boundary }) => label === 'COMMIT' && boundary.answer?.text === 'ROLLBACK')
  const cure = rolledBack
    ? 'an error turns the COMMIT into a ROLLBACK, so pass the error on, or put an optional statement in a savepoint'
    : `pass the error on, so that the delivery comes again${isInsert(struck) ? ', and take only a unique violation (23505) for a repeat' : ''}`
  return {
    cause: 'swallowed-error',
    sentence: `${named(struck)} failed, and the handler reported success all the same: ${cure}.`,
  }
}
