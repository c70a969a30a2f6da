/**
 * `effectively-once restored`: prepares a database that was restored to an earlier time.
 *
 * @module
 */

import type { Command } from 'commander'
import type { RestorePlan } from '../../../src/contracts/store/admin/after-database-move.ts'
import { type ActFlags, actOptions } from '../act.ts'
import { type CliIo, ToldError } from '../io.ts'
import { withOnce } from '../load-once.ts'
import { instant } from '../period-flags.ts'
import { flattened, paragraphs } from '../table.ts'
import { wholeNumber } from '../whole-number.ts'

interface RestoredFlags extends ActFlags {
  readonly from: number
  readonly to: number
  readonly skipSequences?: number
  readonly keepSequence?: readonly string[]
  readonly confirm?: boolean
}

const ENDS = {
  planned: 'Nothing was changed. Add --confirm to carry out this plan.',
  inUse:
    'Nothing was changed, because a relay, worker or consumer uses this database. Stop all processes, and try again after the lease (30 seconds by default).',
  busy: 'The command did not finish, because other transactions held locks. Run it again before you start any process.',
}

export function restored(program: Command, io: CliIo): void {
  const what = 'after a restore to an earlier time: keep jobs from repeating the calls of the lost window'
  const time = (text: string) => instant(text)
  actOptions(program.command('restored').description(what))
    .requiredOption(
      '--from <time>',
      'the time to which the database was restored, in UTC unless it has an offset',
      time,
    )
    .requiredOption('--to <time>', 'when the last process of the lost database stopped', time)
    .option('--skip-sequences <count>', 'each of your sequences skips so many numbers', wholeNumber)
    .option('--keep-sequence <name...>', 'these sequences skip nothing')
    .option('--confirm', 'carry out the plan; without it, nothing is changed')
    .action(async (flags: RestoredFlags) => {
      const { actor, reason, from: fromMs, to: toMs, skipSequences, keepSequence: keepSequences, confirm } = flags
      const options = { actor, reason, fromMs, toMs, skipSequences, keepSequences, confirm }
      const plan = await withOnce(flags, io, ({ admin }) => admin.restored(options))
      io.out(flags.json === true ? JSON.stringify(plan) : textOf(plan, flags))
      if (plan.answer === 'inUse' || plan.answer === 'busy') throw new ToldError()
    })
}

function textOf({ answer, operations, messages, ticks, sequences }: RestorePlan, flags: RestoredFlags): string {
  if (answer === 'busy') return ENDS.busy
  const [from, to] = [flags.from, flags.to].map((ms) => new Date(ms).toISOString())
  const doubted = [
    `The calls of this work may have been made from ${from} to ${to}, and count as in doubt:`,
    ...operations.map(({ kind, count }) => `  ${count} unfinished: ${flattened(kind ?? 'requests and once.run')}`),
    `  the jobs of ${ticks} ticks of schedules, and of ${messages} messages that wait`,
    '  the jobs that all of these start, such as children and refunds',
    'A keyed call repeats while a key of that age lives. Otherwise reconcile or you decide. An at-least-once call repeats.',
    'Processes of release 0.5.0 or earlier cannot run this work: they fail it with SECRET_MISSING, and call nothing.',
  ]
  const numbers = sequences.map(({ name, skips, skipsMax }) => {
    const isCut = skips > 0 && skips < (flags.skipSequences ?? 0)
    return `  ${flattened(name)} ${isCut ? `skips only ${skips}, half of its remaining numbers` : `skips ${skips} of at most ${skipsMax}`}`
  })
  if (numbers.length > 0)
    numbers.unshift('Your sequences would give the numbers of lost rows to new ones, unless they skip them:')
  if (numbers.length > 0 && flags.skipSequences === undefined)
    numbers.push('To skip them, add --skip-sequences with more than the window has used, such as 1000000.')
  const remaining = [
    'Done. These steps remain (docs/operate/restore.md):',
    '  1. If webhooks or messages of the window are to be sent again, pause your kinds, take them in, and run this command again.',
    '  2. Start the processes soon, because providers forget their keys.',
    '  3. Run `effectively-once list`. Look up each unknown call at its provider, and `resolve` it.',
    `  4. Export each provider's statement, and run \`effectively-once compare FILE --effect NAME --from ${from} --to now\`.`,
    '     It lists the calls of lost work, those that were made twice, and new orders that have got the payment of a lost one.',
  ]
  const parts = [doubted, numbers, answer === 'restored' ? remaining : [ENDS[answer]]]
  return paragraphs(parts.map((lines) => lines.join('\n')))
}
