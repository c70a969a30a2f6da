/**
 * `effectively-once jobs`: lists jobs by kind and state, also healthy and finished ones.
 *
 * @module
 */

import { type Command, Option } from 'commander'
import { JOB_STATES, type JobsFilter, type JobsPage } from '../../../src/admin/search/list-jobs.ts'
import { waitWords } from '../../../src/domain/job/step/suspend-for-wait.ts'
import type { CliIo } from '../io.ts'
import { withSameTarget } from '../list/target-flags.ts'
import { type OnceFlags, onceOptions, withOnce } from '../load-once.ts'
import { SCOPE_FILTER } from '../scope-flag.ts'
import { actCommand, flattened, jsonLine, type NextStep, tableText } from '../table.ts'
import { wholeNumber } from '../whole-number.ts'

export function jobs(program: Command, io: CliIo): void {
  onceOptions(program.command('jobs').description('list jobs by kind and state, with key and due time'))
    .addOption(new Option('--state <state>', 'the default, processing, stands for the next five').choices(JOB_STATES))
    .option('--kind <kind>', 'the kind of job')
    .option(...SCOPE_FILTER)
    .option('--limit <n>', 'jobs (default: 100; at most 1000)', wholeNumber)
    .option('--after <position>', 'continue after the page before')
    .action(async (flags: OnceFlags & JobsFilter) => {
      const { state, kind, scope, limit } = flags
      const page = await withOnce(flags, io, async ({ admin }) => {
        for (let { after } = flags; ; io.signal.throwIfAborted()) {
          const next = await admin.jobs({ state, kind, scope, limit, after })
          if (next.jobs.length > 0 || next.after === undefined) return next
          after = next.after
        }
      })
      if (flags.json === true) io.out(jsonLine(page))
      else withSameTarget(io, flags).out(jobsText(page) || 'No job matches.')
    })
}

function jobsText(page: JobsPage): string {
  const time = (atMs: number | null) => (atMs === null ? null : new Date(atMs).toISOString())
  const whys = new Map(page.jobs.flatMap(({ why }) => (why === undefined ? [] : [[why.cause, why.text] as const])))
  const next = [...whys].map(([cause, text]): NextStep => [`${cause}: ${flattened(text)}`])
  if (page.jobs.some(({ state }) => state === 'delayed'))
    next.push(['To run a delayed job now', actCommand('redrive ID')])
  if (page.jobs.some(({ wait }) => wait?.for === 'signal'))
    next.push(['To send a signal that was lost', actCommand('signal ID NAME --value JSON')])
  if (page.after !== undefined) next.push(['To see more, add this option', `--after ${page.after}`])
  return tableText({
    title: 'Jobs',
    columns: ['ID', 'STATE', 'KIND', 'SCOPE', 'KEY', 'REFERENCE', 'CREATED', 'DUE'],
    rows: page.jobs.map(({ id, state, cancelled, kind, scope, key, reference, createdAtMs, dueAtMs, wait, why }) => {
      const words = (wait === undefined ? state : waitWords(wait)) + (why ? ` (${why.cause})` : '')
      return [
        id,
        cancelled ? `${words}, cancelled` : words,
        kind,
        scope,
        key,
        reference,
        time(createdAtMs),
        time(dueAtMs),
      ]
    }),
    next,
  })
}
