/**
 * `effectively-once schedules`: lists the schedules of `kind.schedule`.
 *
 * @module
 */

import type { Command } from 'commander'
import type { SchedulesFilter } from '../../../src/admin/repair/stored-schedules.ts'
import type { CliIo } from '../io.ts'
import { schedulesText } from '../list/schedules.ts'
import { withSameTarget } from '../list/target-flags.ts'
import { type OnceFlags, onceOptions, withOnce } from '../load-once.ts'
import { SCOPE_FILTER } from '../scope-flag.ts'
import { jsonLine } from '../table.ts'
import { wholeNumber } from '../whole-number.ts'

export function schedules(program: Command, io: CliIo): void {
  onceOptions(program.command('schedules').description('list stored schedules, with their next tick'))
    .option('--kind <kind>', 'the kind of job')
    .option(...SCOPE_FILTER)
    .option('--limit <n>', 'schedules (default: 100; at most 1000)', wholeNumber)
    .option('--after <position>', 'continue after the page before')
    .action(async (flags: OnceFlags & SchedulesFilter) => {
      const { kind, scope, limit, after } = flags
      const page = await withOnce(flags, io, ({ admin }) => admin.schedules({ kind, scope, limit, after }))
      if (flags.json === true) io.out(jsonLine(page))
      else withSameTarget(io, flags).out(schedulesText(page) || 'No stored schedule matches.')
    })
}
