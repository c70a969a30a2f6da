/**
 * `effectively-once cancel`: ends a job or an operation as rejected, after its compensation.
 *
 * @module
 */

import type { Command } from 'commander'
import { type ActFlags, actOnOne, actOptions, IF_VERSION } from '../act.ts'
import type { CliIo } from '../io.ts'

interface CancelFlags extends ActFlags {
  readonly dryRun?: boolean
}

const DONE = ['cancelled', 'cancelling', 'needsRetry']

export function cancel(program: Command, io: CliIo): void {
  actOptions(
    program.command('cancel <id>').description('end a job or an operation as rejected, after its compensation'),
  )
    .option('--dry-run', 'show what would happen, change nothing')
    .option(...IF_VERSION)
    .action(async (id: string, flags: CancelFlags) => {
      await actOnOne(DONE, flags, io, (admin, act) => admin.cancel({ id }, { ...act, dryRun: flags.dryRun }))
    })
}
