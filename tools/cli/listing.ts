/**
 * The output of `list`: one table for each kind of problem, with the command that ends it. Payloads are never shown.
 *
 * @module
 */

import { isKept } from '../../src/admin/operation-advice.ts'
import { isHeldEvent } from '../../src/admin/parked-webhook-advice.ts'
import type { RefusedJob } from '../../src/admin/refused/list.ts'
import type { ProcessRow } from '../../src/contracts/store/process-rows.ts'
import type { Standstills } from '../../src/domain/standstill/standstills.ts'
import type { CliIo } from './io.ts'
import { stepsForEntries } from './list/bulk-commands.ts'
import { ENTRY_LISTS, ENTRY_TABLES, type Entries, type EntryList } from './list/entries.ts'
import { findingTable, heldTable, lossTable, type PausedJobs, pauseTable } from './list/findings.ts'
import { groupTables, isEntryGroup, totalTable } from './list/groups.ts'
import { processesText } from './list/processes.ts'
import { refusedText } from './list/refused.ts'
import { command, flattened, jsonLine, type NextStep, paragraphs, tableText } from './table.ts'

export interface Listed extends Entries, Partial<Standstills> {
  readonly refused?: readonly RefusedJob[] | undefined
  readonly processes?: readonly ProcessRow[] | undefined
}

interface View {
  /** No filter has left anything out. */
  readonly isWhole?: boolean
  /** A list of this length may be cut off. */
  readonly limit?: number
  readonly isOnMongo?: boolean
  readonly pausedJobs?: PausedJobs
}

const NOT_CHECKED_ON_MONGO =
  'Not checked: queues at the broker that no consumer has read lately, free disk space, and open transactions. ' +
  'Read the log of your program too.'
const NOT_CHECKED =
  'Not checked: queues at the broker that no consumer has read lately, free disk space, and, without pg_read_all_stats, ' +
  'transactions of other roles. Read the log of your program too.'

export function printList(listed: Listed, json: boolean, io: CliIo, view: View = {}): void {
  if (json) {
    const operations = listed.operations.map((job) => ({ ...job, fence: String(job.fence) }))
    io.out(jsonLine({ ...listed, operations }))
    return
  }
  const { standstills = [], findings = [], unread = [] } = listed
  const text = paragraphs([
    tableText(lossTable(findings)),
    tableText(pauseTable(findings, view.limit, view.pausedJobs)),
    ...ENTRY_LISTS.map((of) => entriesText(listed, of, view)),
    refusedText(listed.refused ?? [], standstills, listed.money ?? [], view.limit),
    ...groupTables(standstills, listed.advice).map(tableText),
    tableText(findingTable(findings, view.limit, listed.advice)),
    unread
      .map(
        ({ of, source, cause }) => `The list is incomplete. Could not inspect the ${source ?? of}: ${flattened(cause)}`,
      )
      .join('\n'),
  ])
  if (text !== '') io.out(text)
  else if (view.isWhole === true) {
    io.out('Nothing needs attention.')
    io.err(view.isOnMongo === true ? NOT_CHECKED_ON_MONGO : NOT_CHECKED)
  } else io.out(`Nothing matches. To see everything: ${command('list')}`)
  if (listed.held !== undefined) io.out(`\n${tableText(heldTable(listed.held))}`)
  if (listed.processes !== undefined) io.out(`\n${processesText(listed.processes, view.limit)}`)
}

function entriesText(listed: Listed, of: EntryList, { limit }: View): string {
  const table = ENTRY_TABLES[of](listed)
  const { title, rows } = table
  const stopped =
    of === 'operations'
      ? listed.operations.filter((job) => job.state === 'parked' && !isKept(job) && !isHeldEvent(job))
      : rows
  const next = [...(table.next ?? []), ...stepsForEntries(of, stopped.length)]
  if (rows.length !== limit) return tableText({ ...table, title: `${title}: ${rows.length}`, next })
  const page = of === 'operations' || of === 'inbox' ? `--after ${listed[of].at(-1)?.id}` : '--limit 1000'
  const more: NextStep = ['To see more, add these options to list', `--only ${of} ${page}`]
  return paragraphs([
    tableText({ ...table, title: `${title}: the first ${limit}`, next: [...next, more] }),
    tableText(
      totalTable(
        (listed.standstills ?? []).filter(
          (group) => group.of === of && group.state !== 'refused' && isEntryGroup(group),
        ),
      ),
    ),
  ])
}
