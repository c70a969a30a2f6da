/**
 * `effectively-once account`: closes a provider call that took effect in addition to the recorded one.
 *
 * @module
 */

import type { Command } from 'commander'
import { type ActFlags, actOptions, printAct } from '../act.ts'
import type { CliIo } from '../io.ts'
import { withOnce } from '../with-once.ts'

export function account(program: Command, io: CliIo): void {
  const what = 'mark an unexpected provider call as handled: refunded, or accepted'
  actOptions(program.command('account <provider-key>').description(what)).action(
    async (providerKey: string, flags: ActFlags) => {
      const { actor, reason } = flags
      printAct(
        await withOnce(flags, io, (once) => once.admin.accountFor({ providerKey }, { actor, reason })),
        flags,
        io,
      )
    },
  )
}
