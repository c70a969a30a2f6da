/**
 * `effectively-once compare`: holds the calls of an effect against the file of a provider's statement.
 *
 * @module
 */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { DATE_ORDERS, DECIMALS, ROLES, type StatementOptions } from '../../statement/options.ts'
import type { CompareFlags } from '../compare/file.ts'
import type { CliIo } from '../io.ts'
import { onceOptions } from '../load-once.ts'
import { zonedPeriodOptions } from '../period-flags.ts'
import { wholeNumber } from '../whole-number.ts'

export function compare(program: Command, io: CliIo): void {
  const command = program
    .command('compare <file>')
    .description("compare the calls of a period with a provider's statement: CSV, TSV or JSON Lines")
    .requiredOption('--effect <name>', 'the name in op.effect; may be repeated', withName)
  onceOptions(zonedPeriodOptions(command))
    .option('--result-field <path>', "the field of the stored result with the provider's id (default: id)")
    .addOption(new Option('--sign <sign>', 'negative compares the refunds').choices(['positive', 'negative']))
    .option('--edge-ms <ms>', "how far the provider's time can be from ours (default: 600000)", wholeNumber)
    .option('--accept-failed', 'a row that shows a payment as failed settles the call with its id')
    .option('--csv <file>', 'write all differences to this file; the output has 20 of each kind')
    .optionsGroup('Reading the file:')
    .option('--column <role=name>', `the column for ${ROLES.join(', ')}; may be repeated`, withColumn)
    .option('--where <column=value>', 'compare only such rows; * is any value; may be repeated', withCondition)
    .addOption(new Option('--decimal <separator>', 'if amounts such as 1,234 leave it open').choices(DECIMALS))
    .addOption(new Option('--date-order <order>', 'if dates such as 03/04/2026 leave it open').choices(DATE_ORDERS))
    .option('--zone <zone>', 'of the period and of times without one, such as Europe/Berlin (default: UTC)')
    .option('--encoding <name>', 'such as windows-1250 (default: UTF-8 or UTF-16, or else windows-1252)')
    .option('--currency <code>', 'of rows without one')
    .option('--minor-units', 'amounts are in cents, or the smallest unit of their currency')
    .addHelpText(
      'after',
      '\n--from and --to are required.\n' +
        'Exit code 3 means that there are differences, and 1 that the comparison has failed, is incomplete, or has probably misread the file.',
    )
    .action(async (file: string, flags: CompareFlags) => {
      // Other commands start without the CSV parser.
      const { compareFile } = await import('../compare/file.ts')
      await compareFile(file, flags, io)
    })
}

const withName = (name: string, names: readonly string[] = []) => [...names, name]

function withColumn(text: string, columns: StatementOptions['column']): StatementOptions['column'] {
  const [role, name] = pair(text)
  if (ROLES.some((one) => one === role)) return { ...columns, [role]: name }
  throw new InvalidArgumentError(`Before the = stands one of ${ROLES.join(', ')}.`)
}

function withCondition(text: string, conditions: StatementOptions['where'] = []): StatementOptions['where'] {
  return [...conditions, pair(text)]
}

function pair(text: string): [string, string] {
  const at = text.indexOf('=')
  if (at < 1) throw new InvalidArgumentError('It needs a name, an = and a value.')
  return [text.slice(0, at), text.slice(at + 1)]
}
