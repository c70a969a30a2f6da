/**
 * `effectively-once redrive`: lets parked operations run again and sends messages back from quarantine.
 *
 * @module
 */

import type { Command } from 'commander'
import type { QuarantineReference } from '../../../src/domain/admin/repair/quarantine.ts'
import { type ActFlags, actOnMessages, actOnOne, actOptions, IF_VERSION } from '../act.ts'
import { type CliIo, UsageError } from '../io.ts'

interface RedriveFlags extends ActFlags {
  readonly outbox?: boolean
  readonly inbox?: boolean
  readonly override?: boolean
}

export function redrive(program: Command, io: CliIo): void {
  const what = 'let a parked operation run again, or send messages back from quarantine'
  actOptions(program.command('redrive <id...>').description(what))
    .option('--outbox', 'the ids are messages that could not be published')
    .option('--inbox', 'the ids are messages that a consumer could not process')
    .option('--override', 'with --inbox: also if the consumer may have forgotten whether it processed the message')
    .option(...IF_VERSION)
    .action(async (ids: readonly string[], flags: RedriveFlags) => {
      const reference = quarantineReference(ids, flags)
      if (reference !== undefined) {
        if (flags.ifVersion !== undefined) throw new UsageError('--if-version is for an operation, not for messages')
        await actOnMessages('redriven', flags, io, (admin, act) => admin.redriveMessages(reference, act))
        return
      }
      const [id, another] = ids
      if (id === undefined || another !== undefined) {
        throw new UsageError('redrive takes one operation at a time; for messages add --outbox or --inbox')
      }
      await actOnOne('redriven', flags, io, (admin, act) => admin.redrive({ id }, act))
    })
}

function quarantineReference(ids: readonly string[], flags: RedriveFlags): QuarantineReference | undefined {
  const { outbox = false, inbox = false, override } = flags
  if (outbox && inbox) throw new UsageError('redrive takes --outbox or --inbox, not both')
  if (override === true && !inbox) throw new UsageError('--override needs --inbox')
  if (inbox) return { inbox: ids, override }
  return outbox ? { outbox: ids } : undefined
}
