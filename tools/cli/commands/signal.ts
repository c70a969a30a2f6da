/**
 * `effectively-once signal`: gives a job the signal that it waits for, as after a lost webhook.
 *
 * @module
 */

import type { Command } from 'commander'
import { type ActFlags, actOnOne, actOptions, IF_VERSION } from '../act.ts'
import type { CliIo } from '../io.ts'
import { jsonFlag } from '../json-flag.ts'

export function signal(program: Command, io: CliIo): void {
  actOptions(
    program.command('signal <id> <name>').description('give a job the signal that it waits for; cannot be undone'),
  )
    .requiredOption('--value <json>', 'the value for op.waitFor, as its usual sender would give it')
    .option(...IF_VERSION)
    .action(async (id: string, name: string, flags: ActFlags & { readonly value: string }) => {
      const value = jsonFlag('--value', flags.value)
      await actOnOne(['delivered', 'early'], flags, io, (admin, act) => admin.signal({ id }, name, value, act))
    })
}
