/**
 * Batch: many messages in one transaction. A batch that fails is split until the failing message is alone. (SC41, SC46)
 *
 * @module
 */

import { weightMax } from '../../../shared/body-weight.ts'
import type { AttemptResult, Attempts, Work } from '../apply/attempt.ts'
import { weightOfAll } from '../apply/heavy-bodies.ts'
import { APPLIED, type Disposition } from '../fallback/disposition.ts'
import { type Fallback, LOSSES_MAX, refused } from '../fallback/fallback.ts'
import type { MessageEvents } from '../fallback/message-events.ts'
import type { Envelope } from '../message/envelope.ts'

export interface BatchHost<Tx> {
  readonly attempts: Attempts<Tx>
  readonly fallback: Fallback<Tx>
  readonly events: MessageEvents
  readonly work: Work<Tx>
}

type Dispositions = Map<Envelope, Disposition>

/** Adds a disposition to `into` for each message that was tried. Either all of them are claimed, or none. */
export async function runBatch<Tx>(host: BatchHost<Tx>, batch: readonly Envelope[], into: Dispositions): Promise<void> {
  const [first] = batch
  if (first === undefined) return
  if (batch.some(isHeld)) {
    const failure = await host.fallback.releaseNew(batch)
    if (failure !== undefined) {
      for (const envelope of batch) into.set(envelope, await host.fallback.settle(envelope, failure))
      return
    }
    for (const envelope of batch.filter(isHeld))
      into.set(envelope, await host.fallback.settle(envelope, { kind: 'expired' }))
    return await runBatch(
      host,
      batch.filter((envelope) => !isHeld(envelope)),
      into,
    )
  }
  if (batch.length > 1 && weightOfAll(batch) > weightMax()) return await runHalves(host, batch, into)
  const startedMs = performance.now()
  const result = await host.attempts.run(batch, host.work)
  if (batch.length > 1 && result.kind === 'failed') return await split(host, batch, result.error, into)
  const answers: Promise<unknown>[] = []
  const durationMs = performance.now() - startedMs
  /** Finishes the message at this place if the transaction has applied it, and returns whether it has. */
  const finishApplied = (envelope: Envelope, index: number): boolean => {
    if (result.kind !== 'committed' || result.verdicts[index] !== 'new') return false
    host.events.applied(envelope, result, durationMs)
    if (!host.fallback.isRequest(envelope)) into.set(envelope, APPLIED)
    else
      answers.push(
        host.fallback
          .answer(envelope, result.results?.get(envelope.mark.id))
          .then((answered) => into.set(envelope, answered)),
      )
    return true
  }
  if (batch.length > 1 && isBlockedByOne(result, first.losses)) {
    const rest = batch.filter((envelope, index) => !finishApplied(envelope, index))
    host.events.stream.split(rest, 'verdicts' in result ? 'busy' : result.kind)
    await Promise.all(answers)
    for (const envelope of rest) envelope.marksFirst = true
    const singles = rest.map((envelope) => [envelope])
    return await runInOrder(host, singles, into)
  }
  if (result.kind !== 'committed' && result.kind !== 'refused') {
    for (const envelope of batch) into.set(envelope, await host.fallback.settle(envelope, result))
    return
  }
  const waitingForKey: Envelope[] = []
  for (const [index, envelope] of batch.entries()) {
    if (finishApplied(envelope, index)) continue
    const verdict = result.verdicts[index] ?? 'busy'
    if (verdict === 'behind') waitingForKey.push(envelope)
    else into.set(envelope, await host.fallback.settle(envelope, refused(verdict)))
  }
  if (answers.length > 0) await Promise.all(answers)
  if (waitingForKey.length > 0) await host.fallback.waitTogether(waitingForKey, into)
}

function isHeld({ expired }: Envelope): boolean {
  return expired?.isHeld === true
}

/** True if one message may block the others: it is busy or claimed elsewhere, the store rejects it, or it keeps ending the session. */
function isBlockedByOne(result: AttemptResult, losses: number): boolean {
  if (result.kind === 'committed' || result.kind === 'refused') return result.verdicts.includes('busy')
  return (
    result.kind === 'unfit' || result.kind === 'fenced' || (result.kind === 'connectionLost' && losses >= LOSSES_MAX)
  )
}

/** Removes messages with unreadable bodies, each after the earlier ones of its key. Otherwise runs the two halves. */
async function split<Tx>(
  host: BatchHost<Tx>,
  batch: readonly Envelope[],
  error: unknown,
  into: Dispositions,
): Promise<void> {
  host.events.split(batch, error)
  const [before, unreadable, after]: [Envelope[], Envelope[], Envelope[]] = [[], [], []]
  const keys = new Set<string | undefined>()
  for (const envelope of batch) {
    const { key, delivery, message } = envelope
    // Only the gate sees a message that an earlier half has stored. (I8)
    envelope.marksFirst ||= key !== undefined && delivery !== undefined
    if (keys.has(key)) after.push(envelope)
    else if (message.undecodable === undefined) before.push(envelope)
    else unreadable.push(envelope)
    if (key !== undefined && message.undecodable !== undefined) keys.add(key)
  }
  if (unreadable.length === 0) return await runHalves(host, batch, into)
  await runBatch(host, before, into)
  for (const envelope of withoutOvertakers(unreadable, before, into))
    into.set(envelope, await host.fallback.settle(envelope, { kind: 'failed', error: envelope.message.undecodable }))
  await runBatch(host, withoutOvertakers(after, unreadable, into), into)
}

async function runHalves<Tx>(host: BatchHost<Tx>, batch: readonly Envelope[], into: Dispositions): Promise<void> {
  const middle = Math.ceil(batch.length / 2)
  await runInOrder(host, [batch.slice(0, middle), batch.slice(middle)], into)
}

async function runInOrder<Tx>(host: BatchHost<Tx>, parts: readonly Envelope[][], into: Dispositions): Promise<void> {
  const earlier: Envelope[] = []
  for (const part of parts) {
    await runBatch(host, withoutOvertakers(part, earlier, into), into)
    earlier.push(...part)
  }
}

/** Skips a message if an earlier one of its key is unfinished. That one is only in memory, so the gate cannot see it. (I8) */
function withoutOvertakers(part: readonly Envelope[], earlier: readonly Envelope[], into: Dispositions): Envelope[] {
  const stoppedKeys = new Set(earlier.filter((envelope) => into.get(envelope)?.kind !== 'done').map(({ key }) => key))
  return part.filter(({ key }) => key === undefined || !stoppedKeys.has(key))
}
