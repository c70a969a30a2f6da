/**
 * `effectively-once unschedule`: removes stored schedules.
 *
 * @module
 */

import type { Command } from 'commander'
import { type ActFlags, actOptions } from '../act.ts'
import { type CliIo, ToldError, UsageError } from '../io.ts'
import { withOnce } from '../load-once.ts'

type Flags = ActFlags & { readonly kind?: string; readonly dryRun?: boolean }

export function unschedule(program: Command, io: CliIo): void {
  actOptions(program.command('unschedule [id]').description('remove a stored schedule; cannot be undone'))
    .option('--kind <kind>', 'in place of the id: all schedules of this kind')
    .option('--dry-run', 'count them, change nothing')
    .action(async (id: string | undefined, flags: Flags) => {
      const { kind, actor, reason, dryRun } = flags
      if ((id === undefined) === (kind === undefined)) throw new UsageError('unschedule takes either an id or --kind')
      const reference = id === undefined ? { kind: String(kind) } : { id }
      const { removed } = await withOnce(flags, io, ({ admin }) =>
        admin.unschedule(reference, { actor, reason, dryRun }),
      )
      io.out(flags.json === true ? JSON.stringify({ removed }) : `${dryRun ? 'would remove' : 'removed'} ${removed}`)
      if (removed > 0) return
      io.err('No such schedule is stored. The command `schedules` lists them')
      throw new ToldError()
    })
}
