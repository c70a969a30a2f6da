/**
 * `effectively-once erase`: empties the stored data of a tenant or a customer. It fails while something is left, so that a
 * script repeats it.
 *
 * @module
 */

import type { Command } from 'commander'
import type { EraseReference, EraseReport, NotErased } from '../../../src/domain/admin/erasure/erase.ts'
import type { MessageMatch } from '../../../src/domain/admin/erasure/match.ts'
import { type ActFlags, actOptions } from '../act.ts'
import { type CliIo, ToldError, UsageError } from '../io.ts'
import { SCOPE_EXAMPLE, scopeOf } from '../scope-flag.ts'
import { jsonLine, tableText } from '../table.ts'
import { wholeNumber } from '../whole-number.ts'
import { withOnce } from '../with-once.ts'

interface EraseFlags extends ActFlags {
  readonly scope?: string
  readonly key?: string
  readonly orderingKey?: readonly string[]
  readonly messageId?: readonly string[]
  readonly header?: readonly string[]
  readonly field?: readonly string[]
  readonly dryRun?: boolean
  readonly batchRows?: number
}

const NEXT: Readonly<Record<NotErased['reason'], string>> = {
  processing: 'wait until it has finished; list shows whether it is stuck',
  unknown: 'check its call at the provider, then resolve it',
  parked: 'redrive or resolve it',
  provisional: 'its resolve can still be undone; it becomes final with the first purge after 24 hours',
  unaccounted: 'handle its extra call, then run account',
  busy: 'another transaction held it',
  unpublished: 'wait until a relay has published it',
  waiting: 'wait until its consumer has processed it',
  quarantined: 'redrive or discard it',
  unreadable: 'it cannot be decrypted; name it with --message-id',
}

const repeated = (value: string, earlier: readonly string[] = []): readonly string[] => [...earlier, value]

export function erase(program: Command, io: CliIo): void {
  actOptions(program.command('erase').description('empty the stored data of a tenant or customer; cannot be undone'))
    .option('--scope <scope>', `operations whose scope begins so: one name, or a list such as ${SCOPE_EXAMPLE}`)
    .option('--key <key>', 'only the operation with this key, in exactly that scope')
    .option('--ordering-key <key>', 'messages with this ordering key; may be repeated, like the next three', repeated)
    .option('--message-id <id>', 'messages with this id', repeated)
    .option('--header <name=value>', 'messages with this header', repeated)
    .option('--field <path=value>', 'messages whose JSON body has this value, for example customer.id=42', repeated)
    .option('--dry-run', 'show what would be erased and left, change nothing')
    .option('--batch-rows <n>', 'rows looked at in one transaction (default: 1000; at most 4000)', wholeNumber)
    .action(async (flags: EraseFlags) => {
      const { actor, reason, dryRun, batchRows } = flags
      const reference = referenceOf(flags)
      const options = { actor, reason, dryRun, batchRows, signal: io.signal }
      const report = await withOnce(flags, io, ({ admin }) => admin.erase(reference, options))
      if (flags.json === true) io.out(jsonLine(report))
      else printReport(report, reference, flags, io)
      if (!report.complete) throw new ToldError()
    })
}

function referenceOf({
  scope,
  key,
  orderingKey = [],
  messageId = [],
  header = [],
  field = [],
}: EraseFlags): EraseReference {
  const matches: MessageMatch[] = [
    ...orderingKey.map((one) => ({ orderingKey: one })),
    ...messageId.map((one) => ({ messageId: one })),
    ...header.map((one) => pairOf('--header', one)).map(([name, value]) => ({ header: name, value })),
    ...field.map((one) => pairOf('--field', one)).map(([path, value]) => ({ field: path, value })),
  ]
  if (scope === undefined && (matches.length === 0 || key !== undefined)) {
    throw new UsageError(
      'erase needs --scope, or one of --ordering-key, --message-id, --header, --field; --key needs --scope',
    )
  }
  return {
    scope: scope === undefined ? undefined : scopeOf(scope),
    messages: matches.length === 0 ? undefined : matches,
    ...(key === undefined ? {} : { key }),
  }
}

function pairOf(flag: string, text: string): readonly [string, string] {
  const at = text.indexOf('=')
  if (at < 1 || at === text.length - 1) throw new UsageError(`${flag} takes a name, an equals sign and a value`)
  return [text.slice(0, at), text.slice(at + 1)]
}

function printReport(report: EraseReport, { messages }: EraseReference, { dryRun }: EraseFlags, io: CliIo): void {
  io.out(
    `${dryRun === true ? 'would erase' : 'erased'} ${report.operations} operations and ${report.messages} messages`,
  )
  if (messages === undefined) io.err('No message was looked at. Name them with --ordering-key, --header or --field')
  const { left, leftCount, complete } = report
  if (leftCount > 0) {
    const rows = left.map(({ of, id, reason }) => [of, id, reason, NEXT[reason]])
    const title = `Left with their data: ${leftCount}${leftCount > left.length ? `, of which these are the first` : ''}`
    io.out(tableText({ title, columns: ['OF', 'ID', 'REASON', 'NEXT'], rows, next: [['Then run erase again']] }))
  } else if (!complete) {
    io.err('Stopped before everything was looked at. Run erase again')
  }
}
