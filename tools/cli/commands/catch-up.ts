/**
 * `effectively-once catch-up`: starts or dismisses the ticks that a schedule has missed.
 *
 * @module
 */

import type { Command } from 'commander'
import { type ActFlags, actOnOne, actOptions } from '../act.ts'
import type { CliIo } from '../io.ts'
import { scopeOf } from '../scope-flag.ts'

type Flags = ActFlags & { readonly scope?: string; readonly dismiss?: boolean; readonly dryRun?: boolean }

export function catchUp(program: Command, io: CliIo): void {
  actOptions(program.command('catch-up <schedule>').description('start the jobs of missed ticks'))
    .option('--scope <scope>', 'only the schedule of this scope, or the stored ones of this tenant')
    .option('--dismiss', 'drop the ticks instead')
    .option('--dry-run', 'show the ticks, change nothing')
    .action((schedule: string, flags: Flags) => {
      const { dismiss, dryRun } = flags
      const scope = flags.scope === undefined ? undefined : scopeOf(flags.scope)
      return actOnOne(['queued', 'dismissed'], flags, io, (admin, act) =>
        admin.catchUp({ schedule, scope }, { ...act, dismiss, dryRun }),
      )
    })
}
