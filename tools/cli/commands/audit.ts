/**
 * `effectively-once audit`: lists the acts of operators and scripts.
 *
 * @module
 */

import type { Command } from 'commander'
import type { AuditFilter } from '../../../src/admin/audit/audit.ts'
import type { CliIo } from '../io.ts'
import { type OnceFlags, onceOptions, withOnce } from '../load-once.ts'
import { type PeriodFlags, periodOptions } from '../period-flags.ts'
import { jsonLine, type NextStep, tableText } from '../table.ts'
import { wholeNumber } from '../whole-number.ts'

type AuditFlags = OnceFlags & PeriodFlags & Omit<AuditFilter, 'fromMs' | 'toMs'>

export function audit(program: Command, io: CliIo): void {
  periodOptions(onceOptions(program.command('audit').description('list who did what and why, newest first')))
    .option('--actor <who>', 'only acts of this actor')
    .option('--act <name>', 'only this act, such as redrive or inbox.discard')
    .option('--subject <id>', 'only acts on this operation, event or message, or on messages of this consumer')
    .option('--limit <n>', 'entries (default: 100; at most 1000)', wholeNumber)
    .option('--after <entry>', 'continue after this entry')
    .action(async (flags: AuditFlags) => {
      const { from: fromMs, to: toMs, actor, act, subject, after, limit = 100 } = flags
      const filter = { fromMs, toMs, actor, act, subject, after, limit }
      const entries = await withOnce(flags, io, ({ admin }) => admin.audit(filter))
      if (flags.json === true) return io.out(jsonLine({ entries }))
      const more: NextStep = ['To see more, add this option', `--after ${entries.at(-1)?.id}`]
      const table = tableText({
        title: 'Acts, newest first',
        columns: ['AT', 'ROLE', 'SUBJECT', 'WHAT HAPPENED'],
        rows: entries.map(({ atMs, role, subject, text }) => [new Date(atMs).toISOString(), role, subject, text]),
        next: entries.length >= limit ? [more] : [],
      })
      io.out(table || 'No act matches.')
    })
}
