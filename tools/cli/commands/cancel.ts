/**
 * `effectively-once cancel`: ends a job or an operation as rejected, after its compensation.
 *
 * @module
 */

import type { Command } from 'commander'
import { actOnOne, actOptions, IF_VERSION } from '../act.ts'
import { actOnMany, type BulkFlags, bulkOptions, isBulk } from '../bulk.ts'
import type { CliIo } from '../io.ts'

const DONE = ['cancelled', 'cancelling', 'needsRetry']

const NOTES = `
A cancel cannot be undone. If a keyed call without \`reconcile\` is in doubt, the job first repeats it, which may
charge the customer. --dry-run names each payout that has been made. After a final step, a cancel is void.`

export function cancel(program: Command, io: CliIo): void {
  const what = 'end a job or an operation as rejected, after its compensation'
  bulkOptions(actOptions(program.command('cancel [id]').description(what)), 'cancel')
    .option('--no-resend', 'do not repeat a call in doubt; the job waits for `resolve`')
    .option(...IF_VERSION)
    .addHelpText('after', NOTES)
    .action(async (id: string | undefined, flags: BulkFlags) => {
      if (isBulk(id === undefined ? [] : [id], flags)) return await actOnMany('cancel', [], flags, io)
      const reference = { id: id as string }
      await actOnOne(DONE, flags, io, (admin, act) =>
        admin.cancel(reference, { ...act, dryRun: flags.dryRun, resend: flags.resend }),
      )
    })
}
