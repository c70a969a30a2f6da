/**
 * Rules for effects outside of the database: calls to other services, and published messages.
 *
 * @module
 */

import { named, type Rule } from './failure.ts'
import {
  alike,
  isAck,
  isInsert,
  isPublish,
  isRelease,
  isWrite,
  keysOf,
  lasted,
  lastedAt,
  samePlace,
  type TakenStep,
  timesLasted,
} from './steps.ts'

/** An insert whose transaction is open during `step`. */
const uncommittedAt = (usual: readonly TakenStep[], { sentAt }: TakenStep): TakenStep | undefined =>
  usual.find(
    (write) =>
      isInsert(write) && lasted(write) && write.facts.own !== true && write.sentAt < sentAt && lastedAt(write) > sentAt,
  )

export const callWithoutKey: Rule = (failure) => {
  const { doubled } = failure
  if (doubled?.kind !== 'http' || keysOf(failure.steps, failure.usual, doubled) !== 'none') return undefined
  return {
    cause: 'call-without-a-key',
    about: [doubled],
    sentence: `${named(doubled)} was sent again without an Idempotency-Key header: send a key that is the same on every try, such as the id of the order.`,
  }
}

export const callWithNewKey: Rule = (failure) => {
  const { doubled, usual } = failure
  if (doubled?.kind !== 'http' || keysOf(failure.steps, failure.usual, doubled) !== 'new') return undefined
  const open = uncommittedAt(usual, doubled)
  const source =
    open === undefined
      ? 'a counter, a random value or the time'
      : `a random value or the row of ${named(open)}, which is not committed yet`
  return {
    cause: 'call-with-a-new-key',
    about: [doubled],
    sentence: `${named(doubled)} had a new Idempotency-Key on each try: make the key from the delivery alone, not from ${source}.`,
  }
}

export const callThatCannotBeRepeated: Rule = ({ doubled }) => {
  if (doubled?.kind !== 'http' && doubled?.kind !== 'socket') return undefined
  return {
    cause: 'call-that-cannot-be-repeated',
    about: [doubled],
    sentence: `${named(doubled)} was sent again${doubled.kind === 'http' ? ' with the same key' : ''}, and the effect doubled: send an idempotency key that the receiver honours, or record the attempt and check its result before retrying.`,
  }
}

export const publishBeforeCommit: Rule = ({ doubled, usual, steps }) => {
  const open = doubled !== undefined && isPublish(doubled) ? uncommittedAt(usual, doubled) : undefined
  if (doubled === undefined || open === undefined) return undefined
  if (!alike(steps, open).some((step) => step.changes && !lasted(step))) return undefined
  return {
    cause: 'publish-outside-the-transaction',
    about: [doubled],
    sentence: `${named(doubled)} went out before ${named(open)} was committed, and a rollback cannot take it back: write the message to an outbox table in that transaction, and let a relay publish it.`,
  }
}

export const messageWithoutStableId: Rule = (failure) => {
  const { doubled } = failure
  if (doubled === undefined || !isPublish(doubled)) return undefined
  const keys = keysOf(failure.steps, failure.usual, doubled)
  if (keys === 'same') return undefined
  return {
    cause: 'message-without-a-stable-id',
    about: [doubled],
    sentence: `${named(doubled)} was sent again ${keys === 'none' ? 'without a' : 'with a new'} \`messageId\`, so consumers cannot recognize the copy: give the message an id that is the same on every try, or, if it has one elsewhere, name that place in \`effects\`, as in \`{ queue, id: 'body.ref' }\`.`,
  }
}

export const publishWithoutConfirm: Rule = ({ missing, steps, usual }) => {
  if (missing === undefined || !isPublish(missing) || alike(steps, missing).some(isConfirmed)) return undefined
  const publish = alike(steps, missing).at(-1)
  const writes = steps.filter((step) => isWrite(step) && lasted(step))
  const isLater = (step: TakenStep): boolean => step.actor === publish?.actor && step.answeredAt > publish.sentAt
  // A client buffers a publish, so the relay's sent flag can reach the wire first although the code sends it second.
  const isSentFlagOfRelay = (step: TakenStep): boolean =>
    !isConfirmed(missing) &&
    !isInsert(step) &&
    (isRelease(step) ||
      step.boundary.toldBefore > 0 ||
      writes.some((row) => isInsert(row) && samePlace(row, step) && lastedAt(row) < step.sentAt)) &&
    steps.some((read) => samePlace(read, step) && (read.rows ?? 0) > 0 && read.sentAt < step.sentAt)
  const sentFlag = writes.find((step) => alike(usual, step).length > 0 && (isLater(step) || isSentFlagOfRelay(step)))
  // After an earlier COMMIT a confirm would not help, because the retry skips the publish.
  if (sentFlag === undefined && (publish === undefined || writes.length > 0)) return undefined
  const next = sentFlag ?? steps.find((step) => isAck(step) && isLater(step))
  if (next === undefined && isConfirmed(missing)) return undefined
  return {
    cause: 'publish-without-confirm',
    about: [missing],
    sentence: `The broker never confirmed ${named(missing)}, and the message is gone: publish on a confirm channel, and wait for the confirm before ${next === undefined ? 'the answer' : named(next)}.`,
  }
}

const isConfirmed = ({ boundary }: TakenStep): boolean => boundary.answer?.text === 'confirm'

export const publishAfterCommit: Rule = ({ missing, steps, usual }) => {
  if (missing === undefined || !isPublish(missing) || alike(steps, missing).some(isConfirmed)) return undefined
  const last = usual.findLast((step) => isWrite(step) && lasted(step) && lastedAt(step) < missing.sentAt)
  if (last === undefined || timesLasted(steps, last) === 0) return undefined
  // A relay reads the row and has yet to mark it, so the message is in an outbox already.
  const isRelayed = usual.some((step) => isWrite(step) && samePlace(step, last) && step.sentAt > missing.sentAt)
  if (
    isRelayed &&
    usual.some((step) => samePlace(step, last) && step.sentAt > lastedAt(last) && step.sentAt < missing.sentAt)
  )
    return undefined
  const write = last.transaction.steps.find(isWrite) ?? last
  const cure = last.transaction.steps.some(isInsert)
    ? 'write the message to an outbox table in that transaction, and let a relay publish it'
    : 'keep the message in an outbox table, and mark it as sent only after the broker has confirmed it'
  return {
    cause: 'publish-outside-the-transaction',
    about: [missing],
    sentence: `${named(write)} was committed before ${named(missing)}, and no retry made up for the lost message: ${cure}.`,
  }
}

export const messageNotPersistent: Rule = ({ missing, fault, steps }) => {
  if (fault !== 'broker-restart' || missing === undefined || !isPublish(missing)) return undefined
  if (!alike(steps, missing).some((step) => lasted(step) && step.facts.persistent === false)) return undefined
  return {
    cause: 'publish-without-confirm',
    about: [missing, 'persistent'],
    sentence: `The message of ${named(missing)} did not survive a restart of the broker: publish it with \`persistent: true\`, to a durable queue.`,
  }
}
