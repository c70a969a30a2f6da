/**
 * Resend: returns events from the history to the outbox. The audit log remembers each event with its reason, so a run that is
 * repeated or started twice sends none twice.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { refuseUnknownOptions } from '../../shared/options.ts'
import { runInBatches } from '../bulk/batch-loop.ts'
import {
  FILTER_NAMES,
  historyOf,
  type Judged,
  type PublishedEvent,
  type PublishedFilter,
  pagesOf,
  questionOf,
  toEvent,
} from './list-published-events.ts'
import { type ResendOptions, type ResendReport, refusalsOf, resendingOf } from './options-and-confirmation.ts'

const WHERE = 'once.admin.resend'
const NONE = 'No event matches. The history has only events that a relay has published with history: true.'
const WITHHELD = 'Without --override the others are not sent either, because they would overtake the older ones.'
const NEXT = 'A relay publishes them to every queue and listener of their topics. This cannot be undone.'

export async function resend(
  engine: Engine<unknown>,
  filter: PublishedFilter,
  options: ResendOptions,
): Promise<ResendReport & { readonly sample: readonly PublishedEvent[] }> {
  refuseUnknownOptions(WHERE, filter, FILTER_NAMES)
  if (Object.values(filter).every((value) => value === undefined)) {
    throw new TypeError(`${WHERE} needs ids, a topic or a period`)
  }
  const asked = questionOf(WHERE, filter)
  const history = await historyOf(WHERE, engine)
  const resending = await resendingOf(WHERE, engine, options)
  const question = { ...asked, reason: options.reason }
  const answerOf = ({ refusal, isResent, createdAtMs }: Judged) =>
    refusal ?? (isResent ? 'alreadySent' : resending.needsOverride(createdAtMs) ? 'needsOverride' : undefined)
  const refused: Record<string, number> = {}
  const refuse = (answer: string, count: number) => {
    if (count > 0) refused[answer] = (refused[answer] ?? 0) + count
  }
  /** Set by the count. Without this end, a busy topic would never be finished. */
  let toMs: number | undefined

  async function* counted() {
    const missing = new Set(question.ids)
    let newestMs = 0
    for await (const page of pagesOf(history, question, engine.ring)) {
      for (const row of page) {
        missing.delete(row.id)
        newestMs = Math.max(newestMs, row.createdAtMs)
        const answer = answerOf(row)
        if (answer !== undefined) refuse(answer, 1)
      }
      yield page.filter((row) => answerOf(row) === undefined)
    }
    refuse('notFound', missing.size)
    toMs = newestMs + 1
  }
  async function* sent(endMs: number) {
    if (refused['needsOverride'] !== undefined) return
    for await (const page of pagesOf(history, { ...question, toMs: endMs }, engine.ring)) {
      yield page.filter(({ refusal, isResent }) => refusal === undefined && !isResent)
    }
  }
  async function act(batch: readonly Judged[]) {
    // A slow run may reach an event after its marks have expired.
    const young = batch.filter(({ createdAtMs }) => !resending.needsOverride(createdAtMs))
    const moved = await history.resend(young, options)
    engine.store.outbox.notifier.notify()
    const answer = (row: Judged) => (moved === 'busy' ? moved : moved.includes(row.place) ? 'resent' : 'notFound')
    return batch.map((row) => (young.includes(row) ? answer(row) : 'needsOverride'))
  }

  const pages = () => (toMs === undefined ? counted() : sent(toMs))
  const report = await runInBatches(resending.limits, { pages, act, done: ['resent'] })
  const isWithheld = refused['needsOverride'] !== undefined
  for (const [answer, count] of Object.entries(report.refused)) refuse(answer, count)
  const notices = [...refusalsOf(resending, { refused }), ...(report.done > 0 ? [NEXT] : [])]
  if (isWithheld && report.total > 0) notices.push(WITHHELD)
  if (notices.length === 0 && report.total === 0 && !report.stopped) notices.push(NONE)
  return { ...report, refused, sample: report.sample.map(toEvent), notices }
}
