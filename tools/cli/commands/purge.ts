/**
 * `effectively-once purge`: deletes expired records once. Only an application without a background part needs it.
 *
 * @module
 */

import type { Command } from 'commander'
import type { PurgeReport } from '../../../src/admin/purge/purge.ts'
import type { CliIo } from '../io.ts'
import { type OnceFlags, onceOptions, withOnce } from '../load-once.ts'
import { wholeNumber } from '../whole-number.ts'

interface PurgeFlags extends OnceFlags {
  readonly batchRows?: number
  readonly restMs?: number
  readonly timeMs?: number
  readonly historyMs?: number
}

export function purge(program: Command, io: CliIo): void {
  const what = 'delete expired results, responses and message ids; safe to run on several machines at once'
  onceOptions(program.command('purge').description(what))
    .option('--batch-rows <n>', 'rows deleted in one transaction (default: 1000; at most 4000)', wholeNumber)
    .option('--rest-ms <ms>', 'pause between transactions (default: 10)', wholeNumber)
    .option('--time-ms <ms>', 'stop after this time and leave the rest to the next run (default: 60000)', wholeNumber)
    .option('--history-ms <ms>', 'also delete published messages older than this', wholeNumber)
    .action(async (flags: PurgeFlags) => {
      const { batchRows, restMs, timeMs, historyMs } = flags
      const options = { batchRows, restMs, timeMs, historyMs, signal: io.signal }
      printPurge(await withOnce(flags, io, (once) => once.admin.purge(options)), flags, io)
    })
}

function printPurge(report: PurgeReport, flags: PurgeFlags, io: CliIo): void {
  if (flags.json === true) {
    io.out(JSON.stringify(report))
    return
  }
  const { records, responses, marks, history, lagMs, complete } = report
  const also = flags.historyMs === undefined ? '' : `, ${history} published messages`
  io.out(`deleted ${records} results, ${responses} responses and ${marks} message ids${also}`)
  if (!complete) {
    const lag = Math.max(lagMs.operations, lagMs.marks, lagMs.history)
    io.err(
      `Some expired rows are left for the next run; the oldest expired ${lag} ms ago. Run purge more often if this grows`,
    )
  }
}
