/**
 * `effectively-once retire`: ends the reports about a schedule that was removed on purpose.
 *
 * @module
 */

import type { Command } from 'commander'
import { type CliIo, ToldError } from '../io.ts'
import { type OnceFlags, onceOptions, withOnce } from '../load-once.ts'
import { scopeOf } from '../scope-flag.ts'

export function retire(program: Command, io: CliIo): void {
  onceOptions(program.command('retire <schedule>').description('stop reporting a removed schedule as late'))
    .option('--scope <scope>', 'only the schedule of this scope, late or not (default: the late ones of every scope)')
    .action(async (schedule: string, flags: OnceFlags & { readonly scope?: string }) => {
      const scope = flags.scope === undefined ? undefined : scopeOf(flags.scope)
      const retired = await withOnce(flags, io, (once) => once.admin.retire({ schedule, scope }))
      io.out(flags.json === true ? JSON.stringify({ retired }) : `retired ${retired}`)
      if (retired > 0) return
      io.err('No such schedule is late. The column NAME of `list` has the name')
      throw new ToldError()
    })
}
