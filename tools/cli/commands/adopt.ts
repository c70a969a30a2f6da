/**
 * `effectively-once adopt`: confirms that a moved database replaces the original.
 *
 * @module
 */

import type { Command } from 'commander'
import { type ActFlags, actOptions } from '../act.ts'
import { type CliIo, ToldError } from '../io.ts'
import { withOnce } from '../load-once.ts'

export function adopt(program: Command, io: CliIo): void {
  const what =
    'confirm that this database has every commit of the original and replaces it; for an older backup, use restored'
  actOptions(program.command('adopt').description(what))
    .option('--environment <name>', 'give the database to this environment')
    .action(async (flags: ActFlags & { readonly environment?: string }) => {
      const { actor, reason, environment } = flags
      const adoption = await withOnce(flags, io, (once) => once.admin.adopt({ actor, reason, environment }), {
        needsPostgres: environment === undefined ? undefined : 'adopt --environment',
      })
      const { answer, lifted, renumbered } = adoption
      io.out(flags.json === true ? JSON.stringify(adoption) : answer)
      if (lifted.length > 0) io.err(`Lifted the sequences of ${lifted.join(', ')}`)
      if (renumbered > 0) io.err(`Restored the order of ${renumbered} rows that were written after the move`)
      if (answer !== 'busy') return
      io.err('Other transactions held locks on the tables, and nothing was changed. Run the command again')
      throw new ToldError()
    })
}
