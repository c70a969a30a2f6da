/**
 * The flags that choose events in the history, and their table.
 *
 * @module
 */

import type { Command } from 'commander'
import type { PublishedEvent, PublishedFilter } from '../../../src/admin/resend/list-published-events.ts'
import { type PeriodFlags, periodOptions } from '../period-flags.ts'
import { tableText } from '../table.ts'

export interface HistoryFlags extends PeriodFlags {
  readonly topic?: string
}

export function historyOptions(command: Command): Command {
  return periodOptions(command.option('--topic <topic>', 'only events of this topic'))
}

export function historyFilter(ids: readonly string[], { topic, from, to }: HistoryFlags): PublishedFilter {
  return { ids: ids.length === 0 ? undefined : ids, topic, fromMs: from, toMs: to }
}

export function eventsText(title: string, events: readonly PublishedEvent[]): string {
  const time = (atMs: number) => new Date(atMs).toISOString()
  return tableText({
    title,
    columns: ['ID', 'TOPIC', 'KEY', 'ADDED', 'PUBLISHED', 'NOT SENT AGAIN'],
    rows: events.map((one) => [
      one.id,
      one.topic,
      one.orderingKey,
      time(one.createdAtMs),
      time(one.publishedAtMs),
      one.refusal,
    ]),
  })
}
