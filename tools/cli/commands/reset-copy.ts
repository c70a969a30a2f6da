/**
 * `effectively-once reset-copy`: deletes the unfinished work that a copy took over from its original.
 *
 * @module
 */

import type { Command } from 'commander'
import type { CopyReset } from '../../../src/contracts/store/admin/after-database-move.ts'
import { type ActFlags, actOptions } from '../act.ts'
import { type CliIo, ToldError } from '../io.ts'
import { withOnce } from '../load-once.ts'

interface ResetFlags extends ActFlags {
  readonly environment: string
  readonly dryRun?: boolean
}

const NOTES = `
It needs PostgreSQL. It refuses while a relay, worker or consumer is at work, but can miss idle ones. Check the address of the
database, and try --dry-run first.`

export function resetCopy(program: Command, io: CliIo): void {
  const what = 'delete the unpublished messages and unfinished jobs in a copy of a database; cannot be undone'
  actOptions(program.command('reset-copy').description(what))
    .requiredOption('--environment <name>', 'the environment that will use the copy, for example staging')
    .option('--dry-run', 'count what would be deleted, change nothing')
    .addHelpText('after', NOTES)
    .action(async (flags: ResetFlags) => {
      const { actor, reason, environment, dryRun } = flags
      const reset = await withOnce(flags, io, (once) => once.admin.resetCopy({ actor, reason, environment, dryRun }), {
        needsPostgres: 'the command reset-copy',
      })
      io.out(flags.json === true ? JSON.stringify(reset) : reset.answer)
      if (flags.json !== true) io.err(noticeOf(reset, environment))
      if (reset.answer === 'inUse' || reset.answer === 'busy') throw new ToldError()
    })
}

function noticeOf({ answer, outbox, inbox, operations, schedules }: CopyReset, environment: string): string {
  const stored = schedules === undefined ? '' : `${schedules} stored schedules, `
  const work = `${stored}${outbox} unpublished messages, ${inbox} messages of consumers and ${operations} unfinished operations`
  switch (answer) {
    case 'reset':
      return `Deleted ${work}. The database now belongs to ${environment}`
    case 'dryRun':
      return `Would delete ${work}; nothing was changed`
    case 'unchanged':
      return `The database already belongs to ${environment}; nothing was deleted`
    case 'inUse':
      return 'A relay, worker or consumer uses this database, so this may be the original; nothing was deleted. If it is the copy, stop its processes and try again after the lease (30 seconds by default)'
    case 'busy':
      return 'Other transactions held locks on the tables, and nothing was changed. Run the command again'
  }
}
