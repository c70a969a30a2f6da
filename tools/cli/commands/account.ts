/**
 * `effectively-once account`: closes a provider call that took effect in addition to the recorded one.
 *
 * @module
 */

import type { Command } from 'commander'
import { type ActFlags, actOnOne, actOptions } from '../act.ts'
import type { CliIo } from '../io.ts'

export function account(program: Command, io: CliIo): void {
  const what = 'mark an unexpected provider call as handled: refunded, or accepted'
  actOptions(program.command('account <provider-key>').description(what)).action(
    async (providerKey: string, flags: ActFlags) => {
      await actOnOne('accounted', flags, io, (admin, act) => admin.accountFor({ providerKey }, act))
    },
  )
}
