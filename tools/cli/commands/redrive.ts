/**
 * `effectively-once redrive`: lets parked operations run again and sends messages back from quarantine.
 *
 * @module
 */

import { type Command, Option } from 'commander'
import type { QuarantineReference } from '../../../src/admin/repair/quarantine.ts'
import { actOnMessages, actOnOne, actOptions, IF_VERSION, INBOX, OUTBOX } from '../act.ts'
import { actOnMany, type BulkFlags, bulkOptions, isBulk } from '../bulk.ts'
import { type CliIo, UsageError } from '../io.ts'

const NOTES = `
Completed steps stay done. A job becomes due, but a request continues only when its caller retries. A message
keeps its id, and its place if it blocks its key. --override can apply it twice. A filter leaves out operations that are
\`expired\`, \`shared-id\`, \`other-secret\`, \`other-type\` or \`lost-final-step\`, unless --cause names that reason.`

export function redrive(program: Command, io: CliIo): void {
  const what = 'let a parked or refused operation run again, or send messages back from quarantine'
  bulkOptions(actOptions(program.command('redrive [id...]').description(what)), 'redrive')
    .option(...OUTBOX)
    .option(...INBOX)
    .option('--override', 'also if it charges a paid reference, or if a consumer may have forgotten the message')
    .addOption(
      new Option('--refused', 'with --kind: all that a provider has refused; their customers may have paid since')
        .implies({ cause: 'refused' })
        .conflicts(['inbox', 'outbox']),
    )
    .addOption(
      new Option(
        '--accept-changed',
        'continue with the stored calls, although the code has other requests for them',
      ).conflicts(['inbox', 'outbox']),
    )
    .option(...IF_VERSION)
    .addHelpText('after', NOTES)
    .action(async (ids: readonly string[], flags: BulkFlags) => {
      const reference = quarantineReference(ids, flags)
      if (isBulk(ids, flags)) return await actOnMany('redrive', ids, flags, io)
      if (flags.dryRun === true) throw new UsageError('--dry-run is for many at once: remove it, or the id')
      if (reference !== undefined) {
        if (flags.ifVersion !== undefined) throw new UsageError('--if-version is for an operation, not for messages')
        await actOnMessages('redriven', flags, io, (admin, act) => admin.redriveMessages(reference, act))
        return
      }
      const [id, another] = ids
      if (id === undefined || another !== undefined) {
        throw new UsageError('redrive takes one operation at a time; for messages add --outbox or --inbox')
      }
      await actOnOne('redriven', flags, io, (admin, act) =>
        admin.redrive({ id }, { ...act, acceptChanged: flags.acceptChanged, override: flags.override }),
      )
    })
}

function quarantineReference(ids: readonly string[], flags: BulkFlags): QuarantineReference | undefined {
  const { outbox = false, inbox = false, override } = flags
  if (outbox && inbox) throw new UsageError('redrive takes --outbox or --inbox, not both')
  if (override === true && outbox) throw new UsageError('--override is not for --outbox')
  if (inbox) return { inbox: ids, override }
  return outbox ? { outbox: ids } : undefined
}
