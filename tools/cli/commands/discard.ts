/**
 * `effectively-once discard`: deletes messages in quarantine. No other command does, however old they are.
 *
 * @module
 */

import type { Command } from 'commander'
import { type ActFlags, actOnMessages, actOptions } from '../act.ts'
import { type CliIo, ToldError, UsageError } from '../io.ts'
import { printList } from '../listing.ts'
import { withOnce } from '../with-once.ts'

interface DiscardFlags extends ActFlags {
  readonly outbox?: boolean
  readonly inbox?: boolean
  readonly final?: boolean
  readonly dryRun?: boolean
}

export function discard(program: Command, io: CliIo): void {
  actOptions(program.command('discard <id...>').description('delete messages in quarantine'))
    .option('--outbox', 'the ids are messages that could not be published')
    .option('--inbox', 'the ids are messages that a consumer could not process')
    .option('--final', 'remove their content now instead of after 24 hours; cannot be undone')
    .option('--dry-run', 'show what would be deleted, change nothing')
    .action(async (ids: readonly string[], flags: DiscardFlags) => {
      const { outbox = false, inbox = false, final } = flags
      if (outbox === inbox)
        throw new UsageError('discard needs either --outbox or --inbox, as `list` shows the message')
      if (flags.dryRun === true) return await preview(ids, inbox ? 'inbox' : 'outbox', flags, io)
      const reference = inbox ? { inbox: ids, final } : { outbox: ids, final }
      await actOnMessages('discarded', flags, io, (admin, act) => admin.discardMessages(reference, act))
    })
}

async function preview(ids: readonly string[], of: 'outbox' | 'inbox', flags: DiscardFlags, io: CliIo): Promise<void> {
  const there = await withOnce(flags, io, (once) => once.admin.quarantined({ of, ids, limit: 1_000 }))
  printList({ operations: [], effects: [], ...there }, flags.json === true, io)
  const missing = new Set(ids).size - there[of].length
  if (missing === 0) return
  io.err(`${missing} of the ids ${missing === 1 ? 'is' : 'are'} not in quarantine`)
  throw new ToldError()
}
