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
  readonly from?: number
  readonly to?: number
  readonly skipSequences?: number
  readonly keepSequence?: readonly string[]
  readonly confirm?: boolean
}

const ENDS = {
  planned: 'Nothing was changed. Add --confirm to carry out this plan.',
  inUse:
    'Nothing was changed, because a relay, worker or consumer uses this database. Stop all processes, and try again after the lease (30 seconds by default). If `list` shows this loss as certain, the processes put its calls in doubt: leave out --from and --to, and only the sequences skip.',
  busy: 'The command did not finish, because other transactions held locks. Run it again before you start any process.',
}

const NOTES = `
This is a step of docs/operate/restore.md, and cannot be undone. --confirm needs --skip-sequences, which may be
0.`

export function restored(program: Command, io: CliIo): void {
  const what = 'after a restore to an earlier time: keep jobs from repeating the calls of the lost window'
  const time = (text: string) => instant(text)
  actOptions(program.command('restored').description(what))
    .option('--from <time>', 'the time to which the database was restored, in UTC unless it has an offset', time)
    .option('--to <time>', 'when the last process of the lost database stopped', time)
    .option('--skip-sequences <count>', 'each sequence skips so many numbers; without a window, only that', wholeNumber)
    .option('--keep-sequence <name...>', 'these sequences skip nothing')
    .option('--confirm', 'carry out the plan; without it, nothing is changed')
    .addHelpText('after', NOTES)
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
  const [from, to] = [flags.from, flags.to].map((ms) => new Date(ms ?? 0).toISOString())
  const doubted = [
    `The calls of this work may have been made from ${from} to ${to}, and count as in doubt:`,
    ...operations.map(({ kind, count }) => `  ${count} unfinished: ${flattened(kind ?? 'requests and once.run')}`),
    `  the jobs of ${ticks} ticks of schedules, and of ${messages} messages that wait`,
    '  the jobs that all of these start, such as children and refunds',
    'A keyed call repeats while a key of that age lives. Otherwise reconcile or you decide. An at-least-once call repeats.',
  ]
  const numbers = sequences.map((sequence) => `  ${flattened(sequence.name)} ${skipText(sequence, flags)}`)
  if (numbers.length > 0)
    numbers.unshift('Your sequences would give the numbers of lost rows to new ones, unless they skip them:')
  if (numbers.length > 0 && flags.skipSequences === undefined && answer === 'planned')
    numbers.push('--confirm needs --skip-sequences: more than the window has used, such as 1000000, or 0.')
  const end = answer === 'restored' ? 'Done. Go on with the next step of docs/operate/restore.md.' : ENDS[answer]
  const calls = flags.from === undefined ? ['Without --from and --to, this command puts no call in doubt.'] : doubted
  return paragraphs([calls.join('\n'), numbers.join('\n'), end])
}

function skipText({ name, skips, skipsMax, isDenied }: RestorePlan['sequences'][number], flags: RestoredFlags): string {
  if (flags.skipSequences === 0 || flags.keepSequence?.includes(name) === true) return 'stays as it is'
  if (isDenied === true) return "cannot be skipped by this role: use its owner's, or add --keep-sequence"
  if (flags.skipSequences === undefined) return `could skip up to ${skipsMax} numbers`
  return skips < flags.skipSequences ? `skips only ${skips}, half of its remaining numbers` : `skips ${skips} numbers`
}
