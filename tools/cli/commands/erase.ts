/**
 * `effectively-once erase`: empties the stored data of a tenant or a customer. It fails while something is left, so that a
 * script repeats it, and if nothing matches, so that a wrong id does not pass for an erased customer.
 *
 * @module
 */

import type { Command } from 'commander'
import type { EraseReport } from '../../../src/admin/erasure/batches.ts'
import type { MessageMatch } from '../../../src/admin/erasure/customer-match.ts'
import type { EraseReference } from '../../../src/admin/erasure/erase.ts'
import { AUDIT_ID } from '../../../src/admin/erasure/not-erased.ts'
import { quoted } from '../../statement/options.ts'
import { type ActFlags, actOptions } from '../act.ts'
import { type CliIo, NothingMatched, ToldError, UsageError } from '../io.ts'
import { withOnce } from '../load-once.ts'
import { SCOPE_EXAMPLE, scopeOf } from '../scope-flag.ts'
import { jsonLine, tableText } from '../table.ts'
import { wholeNumber } from '../whole-number.ts'

interface EraseFlags extends ActFlags {
  readonly scope?: string
  readonly key?: string
  readonly id?: string
  readonly orderingKey?: readonly string[]
  readonly messageId?: readonly string[]
  readonly header?: readonly string[]
  readonly field?: readonly string[]
  readonly file?: string
  readonly column?: string
  readonly dryRun?: boolean
  readonly batchRows?: number
}

interface Selection {
  /** One for each spelling of an id with accents. */
  readonly references: readonly EraseReference[]
  /** Set for an id of `--file`. */
  readonly source?: { readonly line: number; readonly id: string }
}

/** Stands for each id of `--file`. */
const EACH = '{id}'
const NO_MATCH =
  'No record matches, so nothing was erased. Check the id for typing errors, quotes and invisible characters. ' +
  'If it is right, its records were purged or never stored, or were messages or streams that are erased already'

const repeated = (value: string, earlier: readonly string[] = []): readonly string[] => [...earlier, value]

const NOTES = `
The exit code is 1 if some of the selected data has to stay, and 4 if a selection matches nothing. The file has
one id in each line. A title other than \`id\` or \`customer_id\` needs --column, because it could count as an id.`

export function erase(program: Command, io: CliIo): void {
  actOptions(program.command('erase').description('empty the stored data of a tenant or customer; cannot be undone'))
    .option('--scope <scope>', `operations whose scope begins so: one name, or a list such as ${SCOPE_EXAMPLE}`)
    .option('--key <key>', 'only the operation with this key in that scope')
    .option('--id <id>', 'in place of --scope: one operation or stream that a report has listed, or audit')
    .option('--ordering-key <key>', 'messages with this ordering key; may be repeated, like the next three', repeated)
    .option('--message-id <id>', 'messages with this id', repeated)
    .option('--header <name=value>', 'messages with this header', repeated)
    .option('--field <path=value>', 'messages whose JSON body has this value, for example customer.id=42', repeated)
    .option('--file <file>', `erase each id of this list: as a scope, or in place of ${EACH} in the flags above`)
    .option('--column <title-or-number>', 'the column of that list with the ids')
    .option('--dry-run', 'show what would be erased and left, change nothing')
    .option('--batch-rows <n>', 'rows looked at in one transaction (default: 1000; at most 4000)', wholeNumber)
    .addHelpText('after', NOTES)
    .action(async (flags: EraseFlags) => {
      const { actor, reason, dryRun, batchRows } = flags
      const selections = await selectionsOf(flags, io)
      const options = { actor, reason, dryRun, batchRows, signal: io.signal }
      const counts = { complete: 0, unmatched: 0 }
      await withOnce(flags, io, async ({ admin }) => {
        for (const selection of selections) {
          const all: EraseReport[] = []
          for (const reference of selection.references) all.push(await admin.erase(reference, options))
          const telling = all.filter(({ complete, noMatch }) => !(complete && noMatch))
          for (const report of telling.length === 0 ? all.slice(0, 1) : telling) {
            if (flags.json === true) io.out(jsonLine({ ...selection.source, ...report }))
            else printReport(report, selection, flags, io)
          }
          if (all.every(({ complete }) => complete)) counts[telling.length === 0 ? 'unmatched' : 'complete'] += 1
          if (io.signal.aborted) break
        }
      })
      const { complete, unmatched } = counts
      const incomplete = selections.length - complete - unmatched
      if (flags.file !== undefined)
        io.err(`Ids: ${complete} complete, ${incomplete} incomplete, ${unmatched} without a match`)
      if (selections.some(({ references: [one] }) => (one?.messages ?? one?.id) === undefined) && flags.json !== true)
        io.err('No message was looked at. Name them with --ordering-key, --header or --field')
      if (incomplete > 0) throw new ToldError()
      if (unmatched > 0) throw new NothingMatched()
    })
}

async function selectionsOf(flags: EraseFlags, io: CliIo): Promise<Selection[]> {
  const { file, scope, key = '', orderingKey = [], messageId = [], header = [], field = [] } = flags
  if (file === undefined && flags.column !== undefined) throw new UsageError('--column needs --file')
  if (file === undefined) return [{ references: [referenceOf(flags)] }]
  const selectors = [scope && scope + key, flags.id, ...orderingKey, ...messageId, ...header, ...field]
  const given = selectors.filter((one) => one !== undefined)
  // A flag without the id would erase the data of customers who are not in the file.
  if (given.some((one) => !one.includes(EACH))) {
    throw new UsageError(`with --file, each flag that selects needs ${EACH}, as in --scope '["acme","${EACH}"]'`)
  }
  const pattern = referenceOf(given.length === 0 ? { ...flags, scope: EACH } : flags)
  // Other commands start without the CSV parser.
  const { readIds } = await import('../id-file.ts')
  return Array.from(await readIds(file, flags.column, io), ([id, line]) => {
    // Some programs save ë as one character, and others as e with an accent.
    const spellings = [...new Set([id, id.normalize('NFC'), id.normalize('NFD')])]
    return { references: spellings.map((one) => withId(pattern, one)), source: { line, id } }
  })
}

function withId(pattern: EraseReference, id: string): EraseReference {
  const replaced = (_name: string, value: unknown) => (typeof value === 'string' ? value.split(EACH).join(id) : value)
  return JSON.parse(JSON.stringify(pattern), replaced) as EraseReference
}

function referenceOf({
  scope,
  key,
  id,
  orderingKey = [],
  messageId = [],
  header = [],
  field = [],
}: EraseFlags): EraseReference {
  for (const text of [scope, key, ...orderingKey, ...messageId, ...header, ...field]) refusePadded(text)
  const matches: MessageMatch[] = [
    ...orderingKey.map((one) => ({ orderingKey: one })),
    ...messageId.map((one) => ({ messageId: one })),
    ...header.map((one) => pairOf('--header', one)).map(([name, value]) => ({ header: name, value })),
    ...field.map((one) => pairOf('--field', one)).map(([path, value]) => ({ field: path, value })),
  ]
  if (scope === undefined && ((matches.length === 0 && id === undefined) || key !== undefined)) {
    throw new UsageError(
      'erase needs --scope, or one of --file, --id, --ordering-key, --message-id, --header, --field; --key needs --scope',
    )
  }
  return {
    scope: scope === undefined ? undefined : scopeOf(scope),
    id,
    messages: matches.length === 0 ? undefined : matches,
    ...(key === undefined ? {} : { key }),
  }
}

/** Such an id would match nothing, which another flag's matches would hide. */
function refusePadded(text = ''): void {
  if (text !== text.trim()) throw new UsageError('a value begins or ends with white space. Remove it')
}

function pairOf(flag: string, text: string): readonly [string, string] {
  const at = text.indexOf('=')
  if (at < 1 || at === text.length - 1) throw new UsageError(`${flag} takes a name, an equals sign and a value`)
  return [text.slice(0, at), text.slice(at + 1)]
}

function printReport(report: EraseReport, { references, source }: Selection, { dryRun }: EraseFlags, io: CliIo): void {
  const { left, leftCount, complete, noMatch } = report
  const place = source === undefined ? '' : `line ${source.line}, ${quoted(source.id)}: `
  if (complete && noMatch) return io.out(place + NO_MATCH)
  const audit = references[0]?.id === AUDIT_ID ? 'the error texts of the audit, ' : ''
  const schedules = report.schedules === undefined ? '' : `${report.schedules} schedules, `
  const counts = `${schedules}${report.operations} operations and ${report.messages} messages`
  io.out(`${place}${dryRun === true ? 'would erase' : 'erased'} ${audit}${counts}`)
  if (leftCount > 0) {
    const rows = left.map(({ of, id, reason, next = null }) => [of, id, reason, next])
    const title = `Left with their data: ${leftCount}${leftCount > left.length ? `, of which these are the first` : ''}`
    io.out(
      tableText({
        title,
        columns: ['OF', 'ID', 'REASON', 'NEXT'],
        rows,
        uncut: 'NEXT',
        next: [['Then run erase again']],
      }),
    )
  } else if (!complete) {
    io.err('Stopped before everything was looked at. Run erase again')
  }
}
