/**
 * `effectively-once published`: lists events in the history of the outbox.
 *
 * @module
 */

import type { Command } from 'commander'
import type { CliIo } from '../io.ts'
import { eventsText, type HistoryFlags, historyFilter, historyOptions } from '../list/published.ts'
import { type OnceFlags, onceOptions, withOnce } from '../load-once.ts'
import { jsonLine } from '../table.ts'
import { wholeNumber } from '../whole-number.ts'

export function published(program: Command, io: CliIo): void {
  historyOptions(onceOptions(program.command('published [id...]').description('list events in the history')))
    .option('--limit <n>', 'at most this many', wholeNumber, 100)
    .action(async (ids: readonly string[], flags: OnceFlags & HistoryFlags & { readonly limit: number }) => {
      const { limit, json } = flags
      const events = await withOnce(flags, io, ({ admin }) => admin.published({ ...historyFilter(ids, flags), limit }))
      if (json === true) return io.out(jsonLine(events))
      const title = `Published events: ${events.length === limit ? 'the first ' : ''}${events.length}`
      io.out(eventsText(title, events) || 'No event matches. The history needs a relay with history: true.')
    })
}
