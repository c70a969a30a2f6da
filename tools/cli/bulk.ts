/**
 * The filter of `redrive`, `discard` and `cancel`, and the output of an act on many.
 *
 * @module
 */

import type { Command } from 'commander'
import type { BulkItem, BulkOptions } from '../../src/admin/bulk/bulk.ts'
import type { BulkAct, BulkFilter } from '../../src/admin/bulk/filter.ts'
import { withPlace } from '../../src/domain/stored/failure-text.ts'
import type { ActFlags } from './act.ts'
import { type CliIo, ToldError, UsageError } from './io.ts'
import { withOnce } from './load-once.ts'
import { type PeriodFlags, periodOptions } from './period-flags.ts'
import { type RateFlags, rateOptions, withProgress } from './rate-flags.ts'
import { SCOPE_FILTER } from './scope-flag.ts'
import { jsonLine, paragraphs, tableText } from './table.ts'

export interface BulkFlags
  extends ActFlags,
    RateFlags,
    PeriodFlags,
    Pick<BulkFilter, 'waiting' | 'cause' | 'error' | 'kind' | 'scope' | 'topic' | 'exact' | 'consumer'>,
    Pick<BulkOptions, 'final' | 'override' | 'resend' | 'acceptChanged'> {
  readonly all?: boolean
  readonly outbox?: boolean
  readonly inbox?: boolean
}

const FILTERS = ['all', 'waiting', 'cause', 'error', 'kind', 'scope', 'topic', 'consumer', 'from', 'to'] as const

export function bulkOptions(command: Command, act: BulkAct): Command {
  command
    .option('--all', 'all that are parked or in quarantine; the next options select some')
    .option(
      '--waiting',
      'every unfinished one that needs no person, also a healthy one; needs --all, another filter or message ids',
    )
    .option('--cause <cause>', 'the state or reason that `list` shows; `unknown` work is selected only by this flag')
    .option('--error <text>', 'a part of the last error, or its place: src/tax.ts:12')
  if (act !== 'discard') command.option('--kind <kind>', 'the kind of job').option(...SCOPE_FILTER)
  if (act !== 'cancel') {
    command.option('--topic <topic>', 'the topic or type of the messages')
    command.option('--consumer <name>', 'with --inbox: the consumer, or listener:NAME')
  }
  command.option('--exact', 'only the name that `list` shows; if none is given, those without a name')
  return rateOptions(periodOptions(command))
}

/** Whether the command line has a filter instead of ids. Only waiting messages take both. */
export function isBulk(ids: readonly string[], flags: BulkFlags): boolean {
  // With `--waiting` alone, an empty variable in place of the id would mean every message.
  const isFiltered = FILTERS.some((name) => name !== 'waiting' && flags[name] !== undefined)
  if (ids.length === 0 && !isFiltered) throw new UsageError("missing required argument 'id', or a filter such as --all")
  if (ids.length === 0 || (flags.waiting === true && (flags.inbox ?? flags.outbox) === true)) return true
  const misplaced = ([...FILTERS, 'exact', 'limit', 'rate'] as const).find((name) => flags[name] !== undefined)
  if (misplaced !== undefined) throw new UsageError(`--${misplaced} is for many at once: remove it, or the id`)
  return false
}

export async function actOnMany(act: BulkAct, ids: readonly string[], flags: BulkFlags, io: CliIo): Promise<void> {
  const { actor, reason, final, override, waiting, cause, error, kind, topic, exact, consumer } = flags
  if (flags.ifVersion !== undefined) throw new UsageError('--if-version is for one operation, not for a filter')
  const of = flags.inbox === true ? 'inbox' : flags.outbox === true ? 'outbox' : 'operations'
  if (of === 'operations' && (topic ?? consumer) !== undefined)
    throw new UsageError('For messages add --inbox or --outbox')
  const messageIds = ids.length === 0 ? undefined : ids
  const period = { fromMs: flags.from, toMs: flags.to }
  const filter = given({
    waiting,
    cause,
    error,
    kind,
    topic,
    exact,
    consumer,
    scope: flags.scope,
    messageIds,
    ...period,
  })
  const options = {
    actor,
    reason,
    ...given({ final, override, resend: flags.resend, acceptChanged: flags.acceptChanged }),
  }
  const report = await withOnce(flags, io, ({ admin }) =>
    withProgress(flags, io, (limits) => admin.bulk(act, { ...filter, of }, { ...options, ...limits })),
  )
  const sample = flags.dryRun === true ? [sampleText(report.sample, report.total), placesText(report.places)] : []
  io.out(flags.json === true ? jsonLine(report) : paragraphs([...sample, report.message]))
  if (report.stopped || Object.keys(report.refused).some((answer) => answer !== 'changed')) throw new ToldError()
}

function given<Members extends object>(members: Members): Partial<Members> {
  return Object.fromEntries(Object.entries(members).filter(([, value]) => value !== undefined)) as Partial<Members>
}

function sampleText(sample: readonly BulkItem[], total: number): string {
  return tableText({
    title: `The first ${sample.length} of ${total}`,
    columns: ['SINCE', 'ID', 'CAUSE', 'KIND OR TOPIC', 'CONSUMER', 'MESSAGE ID', 'LAST ERROR'],
    rows: sample.map(({ sinceMs, id, cause, name, consumer, messageId, lastError, place }) => {
      return [new Date(sinceMs).toISOString(), id, cause, name, consumer, messageId, withPlace(lastError, place)]
    }),
  })
}

function placesText(places: Readonly<Record<string, number>> = {}): string {
  return tableText({
    title: 'By the place of the last error; --error PLACE takes one',
    columns: ['PLACE', 'COUNT'],
    rows: Object.entries(places).sort(([, one], [, other]) => other - one),
  })
}
