/**
 * `effectively-once discard`: deletes messages in quarantine. No other command does, however old they are.
 *
 * @module
 */

import type { Command } from 'commander'
import { actOnMessages, actOptions, INBOX, OUTBOX } from '../act.ts'
import { actOnMany, type BulkFlags, bulkOptions, isBulk } from '../bulk.ts'
import { type CliIo, ToldError, UsageError } from '../io.ts'
import { printList } from '../listing.ts'
import { withOnce } from '../load-once.ts'

export function discard(program: Command, io: CliIo): void {
  bulkOptions(
    actOptions(program.command('discard [id...]').description('delete messages in quarantine, or waiting ones')),
    'discard',
  )
    .option(...OUTBOX)
    .option(...INBOX)
    .option('--final', 'remove their content now instead of after 24 hours; cannot be undone')
    .addHelpText(
      'after',
      '\nQuarantined messages never expire by themselves. The audit log keeps their ids, but not their content.',
    )
    .action(async (ids: readonly string[], flags: BulkFlags) => {
      const { outbox = false, inbox = false, final } = flags
      if (outbox === inbox)
        throw new UsageError('discard needs either --outbox or --inbox, as `list` shows the message')
      if (isBulk(ids, flags)) return await actOnMany('discard', ids, flags, io)
      if (flags.dryRun === true) return await preview(ids, inbox ? 'inbox' : 'outbox', flags, io)
      const reference = inbox ? { inbox: ids, final } : { outbox: ids, final }
      await actOnMessages('discarded', flags, io, (admin, act) => admin.discardMessages(reference, act))
    })
}

async function preview(ids: readonly string[], of: 'outbox' | 'inbox', flags: BulkFlags, io: CliIo): Promise<void> {
  const there = await withOnce(flags, io, (once) => once.admin.quarantined({ of, ids, limit: 1_000 }))
  printList({ operations: [], effects: [], ...there }, flags.json === true, io)
  const missing = new Set(ids).size - there[of].length
  if (missing === 0) return
  io.err(`${missing} of the ids ${missing === 1 ? 'is' : 'are'} not in quarantine`)
  throw new ToldError()
}
