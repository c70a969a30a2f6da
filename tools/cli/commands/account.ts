/**
 * `effectively-once account`: closes listed calls, lost commits, or a difference that `compare` has found.
 *
 * @module
 */

import type { Command } from 'commander'
import type { AccountFilter } from '../../../src/admin/bulk/account-for-all.ts'
import type { RefusedOfKind } from '../../../src/admin/bulk/close-refused-jobs.ts'
import { UUID } from '../../../src/admin/reference.ts'
import { type ActFlags, actOnOne, actOptions, IF_VERSION } from '../act.ts'
import { type CliIo, ToldError, UsageError } from '../io.ts'
import { effectTable } from '../list/entries.ts'
import { withOnce } from '../load-once.ts'
import { type RateFlags, rateOptions, withProgress } from '../rate-flags.ts'
import { SCOPE_FILTER } from '../scope-flag.ts'
import { jsonLine, paragraphs, tableText } from '../table.ts'

interface AccountFlags extends ActFlags, RateFlags, Pick<AccountFilter, 'cause' | 'scope'> {
  readonly all?: boolean
  readonly effect?: string
  readonly refused?: boolean
  readonly kind?: string
  readonly rows?: string
  readonly rowId?: string
  readonly rowAmount?: string
  readonly rowCurrency?: string
  readonly lostUntil?: string
}

const USAGE =
  'account takes either a provider key or an operation id, or an operation id with --effect NAME and --rows COUNT, or --all with --effect NAME, or --refused with --kind KIND, or --lost-until TIME'

const NOTES = `
Nothing is sent to the provider, so any refund is up to you. You cannot undo this for a refused job or for lost
commits.`

export function account(program: Command, io: CliIo): void {
  const what = 'mark a listed call, or all those of an operation, as handled: refunded, or accepted'
  rateOptions(actOptions(program.command('account [provider-key-or-id]').description(what)))
    .option('--all', 'with --effect: all listed calls of that name')
    .option('--cause <cause>', 'with --all: the cause that `list` shows')
    .option('--refused', 'with --kind: close all jobs that a provider has refused')
    .option('--kind <kind>', 'the kind of job, for --refused')
    .option(...SCOPE_FILTER)
    .option('--effect <name>', 'the name of the call, for --all or --rows')
    .option(
      '--rows <count>',
      'for a difference of compare: how many rows of the statement are accepted for the call; none undoes that',
    )
    .option('--row-id <id>', "with --rows: the provider's id in that row, by which a search then finds the order")
    .option('--row-amount <amount>', 'with --rows: its amount, such as 12.50')
    .option('--row-currency <code>', 'with --rows: its currency')
    .option('--lost-until <time>', 'accept the lost commits whose window in `list` ends at this time')
    .option(...IF_VERSION)
    .addHelpText('after', NOTES)
    .action((subject: string | undefined, flags: AccountFlags) => {
      if ((flags.rowId ?? flags.rowAmount ?? flags.rowCurrency) !== undefined && !/^0*[1-9]/.test(flags.rows ?? ''))
        throw new UsageError('--row-id, --row-amount and --row-currency need --rows with a number above 0')
      if (flags.lostUntil !== undefined) return acceptLoss(flags.lostUntil, subject, flags, io)
      return subject === undefined ? accountForAll(flags, io) : accountForOne(subject, flags, io)
    })
}

async function acceptLoss(
  lostUntil: string,
  subject: string | undefined,
  flags: AccountFlags,
  io: CliIo,
): Promise<void> {
  const { all, cause, dryRun, limit, rate, refused, kind, scope, effect, rows, ifVersion } = flags
  const others = [subject, all, cause, dryRun, limit, rate, refused, kind, scope, effect, rows, ifVersion]
  if (others.some((given) => given !== undefined))
    throw new UsageError('--lost-until takes no argument, filter, --dry-run or --if-version')
  await actOnOne('accounted', flags, io, (admin, act) => admin.accountFor({ lostUntil }, act))
}

async function accountForOne(subject: string, flags: AccountFlags, io: CliIo): Promise<void> {
  const { effect, rows, all, cause, dryRun, limit, rate } = flags
  if ((all ?? cause ?? dryRun ?? limit ?? rate) !== undefined)
    throw new UsageError(
      '--all, --cause, --dry-run, --limit and --rate are for many at once: remove them, or the argument',
    )
  if ((flags.refused ?? flags.kind ?? flags.scope) !== undefined) throw new UsageError(USAGE)
  if (effect === undefined ? rows !== undefined : !/^(\d+|none)$/.test(rows ?? '')) throw new UsageError(USAGE)
  const row = { id: flags.rowId, amount: flags.rowAmount, currency: flags.rowCurrency }
  await actOnOne('accounted', flags, io, async (admin, act) => {
    if (effect !== undefined)
      return await admin.accountForRows({ id: subject, effect, rows: rows === 'none' ? null : Number(rows), row }, act)
    // A provider key may look like an id.
    const answer = await admin.accountFor({ providerKey: subject }, act)
    return answer === 'notFound' && UUID.test(subject) ? await admin.accountFor({ id: subject }, act) : answer
  })
}

async function accountForAll(flags: AccountFlags, io: CliIo): Promise<void> {
  const { actor, reason } = flags
  if (flags.ifVersion !== undefined) throw new UsageError('--if-version is for one operation, not for a filter')
  const filter = filterOf(flags)
  const report = await withOnce(flags, io, ({ admin }) =>
    withProgress(flags, io, (limits) => admin.accountForAll(filter, { actor, reason, ...limits })),
  )
  const sample = flags.dryRun === true ? tableText({ ...effectTable({ effects: report.sample }), next: [] }) : ''
  io.out(flags.json === true ? jsonLine(report) : paragraphs([sample, report.message]))
  if (report.stopped || 'busy' in report.refused || 'needsVersion' in report.refused) throw new ToldError()
}

function filterOf({ all, effect, cause, rows, refused, kind, scope }: AccountFlags): AccountFilter | RefusedOfKind {
  if (refused === true && kind !== undefined && (effect ?? cause ?? rows) === undefined) return { refused: kind, scope }
  if (all === true && effect !== undefined && (refused ?? kind ?? rows) === undefined) return { effect, cause, scope }
  throw new UsageError(USAGE)
}
