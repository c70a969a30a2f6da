/**
 * `effectively-once account`: closes a provider call that took effect in addition to the recorded one, or a
 * difference that `compare` has found.
 *
 * @module
 */

import type { Command } from 'commander'
import { type ActFlags, actOnOne, actOptions } from '../act.ts'
import { type CliIo, UsageError } from '../io.ts'

interface AccountFlags extends ActFlags {
  readonly effect?: string
  readonly rows?: string
}

export function account(program: Command, io: CliIo): void {
  const what = 'mark an unexpected provider call as handled: refunded, or accepted'
  actOptions(program.command('account <provider-key>').description(what))
    .option('--effect <name>', 'for a difference of compare: its call; the argument is then the operation id')
    .option('--rows <count>', 'with --effect: how many rows of the statement are accepted for the call')
    .action(async (subject: string, flags: AccountFlags) => {
      const { effect, rows } = flags
      if (effect === undefined ? rows !== undefined : !/^\d+$/.test(rows ?? '')) {
        throw new UsageError(
          'account takes either a provider key, or an operation id with --effect NAME and --rows COUNT',
        )
      }
      await actOnOne('accounted', flags, io, (admin, act) =>
        effect === undefined
          ? admin.accountFor({ providerKey: subject }, act)
          : admin.accountForRows({ id: subject, effect, rows: Number(rows) }, act),
      )
    })
}
