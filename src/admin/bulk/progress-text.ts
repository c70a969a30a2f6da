/**
 * The sentences that say how far `once.admin.bulk` came, and what is left to do.
 *
 * @module
 */

import { heldLines } from '../parked-webhook-advice.ts'
import { LEFT_OUT, MAY_HAVE_PAID, NOT_RERUN, OWN_KEY_STAYS, SKIPPED } from '../refused/notices.ts'
import {
  AFTER_COMPENSATION,
  CANCEL_IS_FINAL,
  CANNOT_BE_CANCELLED,
  CHANGE_ACCEPTED,
  callsAfterCancel,
  MESSAGE_REFUSED,
  NEEDS_OVERRIDE,
  PAID_ALREADY,
  REFERENCES_UNREAD,
} from '../repair/notices.ts'
import type { PaidReferences } from '../repair/paid-references.ts'
import type { PacedReport } from './batch-loop.ts'
import type { BulkAct, BulkFilter } from './filter.ts'

interface Run {
  readonly act: BulkAct
  readonly of: BulkFilter['of']
  readonly cause?: string | undefined
  readonly isWaiting: boolean
  readonly isRefused: boolean
  readonly sawRefused: boolean
  /** A matching operation has changed something after the failure of a step. */
  readonly hasCompensated: boolean
  /** Of the dry run of a cancel. */
  readonly payouts?: readonly string[] | undefined
  readonly paid?: Pick<PaidReferences, 'count' | 'names' | 'lacksKeys'> | undefined
  readonly override?: boolean | undefined
  readonly resend?: boolean | undefined
  readonly acceptChanged?: boolean | undefined
  readonly canUndo: boolean
  readonly dryRun: boolean
}

const PAST = { redrive: 'redriven', discard: 'discarded', cancel: 'cancelled' }

const REFUSALS: Readonly<Record<string, string>> = {
  ...MESSAGE_REFUSED,
  ...NOT_RERUN,
  needsRetry: 'It is a request or once.run, which only a retry of its caller or `finish` continues.',
  paid: `${PAID_ALREADY} ${NEEDS_OVERRIDE}`,
  final: CANNOT_BE_CANCELLED,
  changed: 'Another process has taken or changed it meanwhile.',
  held: 'A consumer or relay holds it, or has taken it meanwhile. Run this again; if it is still held, stop that process first.',
}

export function bulkNotice(report: PacedReport<unknown> & { readonly redrivenBefore: number }, run: Run): string {
  const { total, done, refused, stopped, redrivenBefore } = report
  const lines = [summary(report, run)]
  for (const [answer, count] of Object.entries(refused)) lines.push(`${count} ${answer}: ${REFUSALS[answer] ?? ''}`)
  if (run.paid?.count) {
    const { count, names, lacksKeys } = run.paid
    if (lacksKeys) lines.push(REFERENCES_UNREAD)
    const what = `${count} would charge a reference that another operation ${lacksKeys ? 'may pay' : 'pays'}: ${names}.`
    lines.push(
      run.override === true ? `${what} The override includes them.` : `${what} They are left out. ${NEEDS_OVERRIDE}`,
    )
  }
  if (redrivenBefore > 0) {
    lines.push(
      `${redrivenBefore} were redriven with this reason before, and are left out. Give another reason to redrive them again.`,
    )
  } else if (total === 0 && !stopped && !run.isWaiting && !run.isRefused) {
    lines.push('For those that wait for their next attempt, add --waiting (`waiting: true`).')
  }
  if (run.act === 'cancel' && total > 0) lines.push(callsAfterCancel(run.resend), ...(run.payouts ?? []))
  if (run.acceptChanged === true && total > 0) lines.push(CHANGE_ACCEPTED)
  if (run.act === 'redrive' && run.hasCompensated) lines.push(AFTER_COMPENSATION)
  if (run.act === 'redrive' && run.sawRefused && !run.isRefused) lines.push(LEFT_OUT)
  if (run.isRefused && total > 0) lines.push(MAY_HAVE_PAID, OWN_KEY_STAYS, ...(run.dryRun ? [SKIPPED] : []))
  if (run.dryRun && total > 0) lines.push(...heldLines(run.cause))
  if (done > 0 || (run.dryRun && total > 0)) lines.push(undoing(run))
  return lines.join('\n')
}

function summary({ total, done, stopped }: PacedReport<unknown>, { act, of, dryRun }: Run): string {
  const all = `${total} ${of === 'operations' ? 'operation' : 'message'}${total === 1 ? '' : 's'}`
  if (stopped)
    return done === 0
      ? 'Stopped. Nothing was changed.'
      : `Stopped after ${done} of ${all}. Run it again with the same reason to continue.`
  if (total === 0) return 'Nothing matches.'
  return dryRun ? `Would ${act} ${all}. Nothing was changed.` : `${done} of ${all} ${PAST[act]}.`
}

function undoing({ act, of, isWaiting, canUndo }: Run): string {
  if (act === 'cancel' || !canUndo || (act === 'redrive' && isWaiting && of !== 'operations')) return CANCEL_IS_FINAL
  return `\`undo\` takes back each one, unless later work depends on it. \`audit --act ${act}\` lists their ids.`
}
