/**
 * Dead letters: puts the messages that a broker has given up back into their queue.
 *
 * @module
 */

import type { Broker, DeadLetterQueue, Delivery } from '../../contracts/broker/contract.ts'
import { normalisedId } from '../../domain/inbox/message/identity.ts'
import { madeAtMs } from '../../domain/inbox/message/time.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { refuseUnknownOptions } from '../../shared/options.ts'
import { runInBatches } from '../bulk/batch-loop.ts'
import { UUID } from '../reference.ts'
import { pagesOf, questionOf } from './list-published-events.ts'
import { type ResendOptions, type ResendReport, refusalsOf, resendingOf } from './options-and-confirmation.ts'

export interface DeadLetterReference {
  /** As for a relay. */
  readonly broker: Broker
  /** The queue that the consumer reads, not that of its dead letters. */
  readonly queue: string
}

const WHERE = 'once.admin.resendDeadLetters'
const OWN_MEANS =
  'On SQS use `aws sqs start-message-move-task`, and on Service Bus its Explorer. Kafka has no dead letters'
const UNSEEN =
  'A dry run only counts, because a look at a dead letter is a delivery. The run leaves those that it must not send.'
const PAGE = 1_000

export async function resendDeadLetters(
  engine: Engine<unknown>,
  reference: DeadLetterReference,
  options: ResendOptions,
): Promise<ResendReport> {
  refuseUnknownOptions(WHERE, reference, ['broker', 'queue'])
  const { broker, queue } = reference
  if (typeof queue !== 'string' || queue === '') throw new TypeError(`${WHERE} needs the name of a queue`)
  if (broker?.openDeadLetters === undefined)
    throw new TypeError(`${WHERE} needs rabbitmq() as its broker. ${OWN_MEANS}`)
  const resending = await resendingOf(WHERE, engine, options)
  const contents = await engine.store.contents?.()
  if (contents === undefined) {
    throw new TypeError(`${WHERE} needs a store that can audit it, and "${engine.store.name}" cannot. Use a shovel`)
  }
  const letters = await broker.openDeadLetters(queue)
  const { actor, reason } = options

  async function act(batch: readonly unknown[]): Promise<string[]> {
    const taken = await take(letters, batch.length)
    const refusals = await refusalsInHistory(engine, taken)
    const answers = taken.map((letter) => {
      const isOld = resending.needsOverride(madeAtMs(letter, undefined, idOf(letter), true))
      return refusals.get(idOf(letter)) ?? (isOld ? 'needsOverride' : 'resent')
    })
    const sent = taken.filter((_, index) => answers[index] === 'resent')
    // First, because the broker and the store share no transaction, and no act may lack its entry. (I16)
    const entry = { act: 'dead-letter.resend', actor, reason, detail: JSON.stringify({ queue }) }
    if (sent.length > 0) await contents?.audit({ ...entry, subjects: sent.map(idOf) })
    for (const letter of sent) await letters.putBack(letter)
    return batch.map((_, index) => answers[index] ?? 'notFound')
  }

  try {
    const isWithheld = resending.retentionMs === undefined && letters.count > 0
    // A message that dies again joins the end of the queue, so the count at the start ends the run.
    const pages = () => turns(isWithheld ? 0 : letters.count)
    const { sample: _, ...report } = await runInBatches(resending.limits, { pages, act, done: ['resent'] })
    const refused = isWithheld ? { needsOverride: letters.count } : report.refused
    const unseen = resending.limits.dryRun && report.total > 0 ? [UNSEEN] : []
    return { ...report, refused, notices: [...refusalsOf(resending, { refused }), ...unseen] }
  } finally {
    await letters.close()
  }
}

async function* turns(count: number): AsyncGenerator<readonly unknown[]> {
  for (let left = count; left > 0; left -= PAGE) yield Array.from({ length: Math.min(left, PAGE) })
}

async function take(letters: DeadLetterQueue, count: number): Promise<Delivery[]> {
  const taken: Delivery[] = []
  while (taken.length < count) {
    const letter = await letters.take()
    if (letter === undefined) break
    taken.push(letter)
  }
  return taken
}

/** A delivery does not show that its event was erased or is sent at most once. */
async function refusalsInHistory(engine: Engine<unknown>, letters: readonly Delivery[]): Promise<Map<string, string>> {
  const refusals = new Map<string, string>()
  const ids = letters.map(idOf).filter((id) => UUID.test(id))
  const history = await engine.store.history?.()
  if (history === undefined || ids.length === 0) return refusals
  for await (const page of pagesOf(history, questionOf(WHERE, { ids }), engine.ring)) {
    for (const { id, refusal } of page) if (refusal !== undefined) refusals.set(id, refusal)
  }
  return refusals
}

function idOf({ messageId }: Delivery): string {
  return normalisedId(messageId) ?? 'no id'
}
