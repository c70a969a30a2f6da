/**
 * Sentences: each difference in words, with the command that mends it, and the notes of a report.
 *
 * @module
 */

import { ACT_FLAGS, CLI } from '../../shared/cli-command.ts'
import { shellWord } from '../../shared/shell-word.ts'
import type { ApartReason, ComparedCall, Difference, DifferenceKind } from './options-and-report-types.ts'
import { partsToAccountFor } from './row-parts.ts'
import type { StatementRow } from './statement-row.ts'

export type Finding =
  | {
      readonly is:
        | 'missing'
        | 'amount'
        | 'failed'
        | 'applied'
        | 'appliedAfterAll'
        | 'notApplied'
        | 'otherPeriod'
        | 'older'
        | 'lostWork'
    }
  /** `isRecorded`: the stored result names this row. `isUneven`: this row or an earlier one lacks the call's amount. */
  | { readonly is: 'twice'; readonly firstLine: number; readonly isRecorded: boolean; readonly isUneven: boolean }
  | { readonly is: 'twin'; readonly firstLine: number; readonly other: string }
  | { readonly is: 'unlistedTwin'; readonly other: ComparedCall }

export type Doubt = 'omitted' | 'edge' | 'uncovered' | 'unnamed' | 'similarRow' | 'otherCall'

const PROOF_FLAGS = { found: '--found JSON', notApplied: '--not-applied' }
const AS_JSON = "JSON is the result that the handler expects, with the provider's id."

/** A file may show a fee or a refund like a payment, and a refund may be newer than the file. */
function afterCheck(which: string): string {
  return `First check at the provider that these are two payments, not a payment and its fee or refund, and that neither is refunded. Only then refund or accept ${which}.`
}

const UNKNOWN =
  'No call has the key, id or reference of this row. If it belongs to a listed call in doubt, resolve that call. ' +
  'Otherwise find out at the provider who made it, and refund or book it, unless that customer was erased.'

const LOST = 'The row lies in a window whose commits a restore or a fail-over has lost, perhaps with its order. '

export function unknownRow(row: StatementRow, isLost = false): Difference {
  return { kind: 'unknown', call: null, row, sentence: isLost ? LOST + UNKNOWN : UNKNOWN, command: `${CLI} list` }
}

export function repeatedRow(row: StatementRow, firstLine: number): Difference {
  const sentence =
    `The row in line ${firstLine} has the same reference or key, and the records of both may have expired. ` +
    afterCheck('one of them, if your books show one order')
  return { ...unknownRow(row), kind: 'twice', sentence }
}

export function differenceOf(finding: Finding, call: ComparedCall, row: StatementRow | null): Difference {
  const [kind, sentence, proof, override = ''] = wordsOf(finding, call)
  const named = `${call.id} --effect ${shellWord(call.effect)}`
  const words =
    proof === undefined
      ? `account ${named} --rows ${call.rows}${rowFlags(row)}`
      : `resolve ${named} ${PROOF_FLAGS[proof]}${override}`
  return { kind, call, row, sentence, command: `${CLI} ${words} ${ACT_FLAGS}`, ...(proof && { proof }) }
}

function rowFlags(row: StatementRow | null): string {
  const given = Object.entries((row && partsToAccountFor(row)) ?? {})
  return given.map(([name, text]) => (text === undefined ? '' : ` --row-${name} ${shellWord(text)}`)).join('')
}

/** A call that has its answer keeps it, so a person corrects the money and accounts for that. An open call takes a proof. */
function wordsOf(
  finding: Finding,
  call: ComparedCall,
): [DifferenceKind, sentence: string, proof?: Difference['proof'], override?: string] {
  switch (finding.is) {
    case 'missing':
      return [
        'missing',
        'The call is recorded as done, but no row names it. Look it up at the provider before you repeat it by hand or undo its consequences.',
      ]
    case 'twice': {
      const amounts = finding.isUneven ? ' The amounts differ, so one row may be a fee or a partial refund.' : ''
      const which = finding.isRecorded ? 'the other, because the stored result names this row' : 'this one'
      return ['twice', `The call already has a row in line ${finding.firstLine}.${amounts} ${afterCheck(which)}`]
    }
    case 'twin':
      return [
        'twice',
        `Operation ${finding.other} has the same reference or key, and a row in line ${finding.firstLine}. ${afterCheck('this one')} If both were intended, as with partial refunds, give each its own reference in future.`,
      ]
    case 'unlistedTwin': {
      const at = new Date(finding.other.atMs).toJSON().replace('.000', '')
      return [
        'twice',
        `Operation ${finding.other.id} has the same reference, and its call at ${at} is recorded as done. ` +
          afterCheck('one of them'),
      ]
    }
    case 'otherPeriod':
      return [
        'twice',
        'The call lies outside of the period, and its stored result does not name this row. If the provider has only dated it late, ' +
          `raise the edge. Otherwise another statement may have a row for the call. ${afterCheck('one of them')}`,
      ]
    case 'older':
      return [
        'unknown',
        'The row is older than its call, so the provider may have answered with an earlier payment. After a restore or a fail-over, ' +
          'that can be the payment of a lost order with the same number. Check at the provider who has paid.',
      ]
    case 'lostWork':
      return [
        'unknown',
        'The row lies in a window whose commits were lost, and its operation was started later, so the row comes from lost work. ' +
          'If a new order has got the number of a lost one, it was sold on that payment. Check at the provider who has paid.',
      ]
    case 'amount': {
      const ours = [call.amount, call.currency].join(' ').trim()
      return ['amount', `The call was for ${ours}, and the row says otherwise. Correct or accept the difference.`]
    }
    case 'failed':
      return [
        'failed-but-charged',
        'The call is recorded as failed, but it took effect. If the provider shows a payment that is not refunded, refund or accept it.',
      ]
    case 'appliedAfterAll':
      return [
        'failed-but-charged',
        `The call is recorded as not applied, but it took effect. Resolve it now, or it is made again. ${AS_JSON}`,
        'found',
        // The statement overrules the stored answer.
        ' --against-evidence',
      ]
    case 'applied':
      return [
        'in-doubt',
        `The call has no known result, and the statement shows that it took effect. ${AS_JSON}`,
        'found',
      ]
    case 'notApplied':
      return [
        'in-doubt',
        'The call has no known result, and no row. If the statement is complete, it did not take effect, and the command lets it be made again.',
        'notApplied',
      ]
  }
}

export function refundedInFull(refunds: string): string {
  return `This extra charge was refunded: a stored call has given back ${refunds}. Do not refund it again. Account for it.`
}

export const REFUND_HINTS = {
  ofCharge: (refunds: string): string => `A stored call has refunded ${refunds} of this charge.`,
  ofOrder: (refunds: string): string => `The order has a stored refund of ${refunds}, which may have settled this.`,
  ofRow: (line: number): string =>
    `Line ${line} gives back the same amount for this id or reference, so this charge may be refunded already.`,
  cut: (count: number): string => `Stored refunds were looked for only for the first ${count} extra charges.`,
} as const

export const DOUBTS: Readonly<Record<Doubt, string>> = {
  edge: 'The call is near an end of the period, so the next or previous statement may list it. A statement across that end decides it.',
  uncovered:
    'The rows do not show that the statement covers the time, currency and effect of this call. Check the period and its zone, or export a longer statement.',
  omitted:
    'Its row may have a value of unknown meaning, or be of a kind that this export leaves out. See the notes on the file.',
  unnamed: 'A row without a call may be its own, because the two have no kind of key, id or reference in common.',
  similarRow:
    'A row without a call may be its own, by its amount and day or by its reference. Look the call up at the provider.',
  otherCall:
    'Another call has the same reference or key, so repeating this one could pay twice. Look both up at the provider.',
}

export function remarksOf(driftMs: number | undefined, uncheckedAmounts: number): string[] {
  const remarks: string[] = []
  if (driftMs !== undefined) {
    const minutes = Math.ceil(driftMs / 60_000)
    remarks.push(
      `Rows lie up to ${minutes} min from their calls, which is more than the edge. Check the time zone, or raise the edge.`,
    )
  }
  if (uncheckedAmounts > 0)
    remarks.push(`Amounts that were not compared, because their calls have none in facts: ${uncheckedAmounts}.`)
  return remarks
}

export function failedRowsNote(calls: number, areAccepted: boolean): string {
  const next = areAccepted
    ? 'They count as settled.'
    : 'If your application has booked none of them as paid, add --accept-failed to the command.'
  return `Calls that are recorded as done, and whose row says that the payment failed: ${calls}. ${next}`
}

export const NOTES: Readonly<Record<ApartReason | 'unreadable', string>> = {
  edgeRows: 'Rows without a call, outside of the period',
  edgeCalls: 'Calls without a row, near an end of the period, which the next or previous statement may list',
  expiredRows: 'Rows without a call, whose records may have expired',
  otherSignRows: 'Rows with the other sign, such as refunds, which were not compared',
  unmatchableCalls: 'Calls without a row, which this statement cannot decide',
  accounted: 'Differences that a person has accounted for',
  unreadable: 'Results and facts that were not compared, because they cannot be decrypted',
}

export const MISREAD = {
  names:
    'The file was probably misread, because nothing in it matches. Check the effect, the period, and the columns of ids and references.',
  amounts:
    'The file was probably misread, because most amounts differ from their calls. Check the columns of amounts and currencies, and whether amounts are in cents.',
  advice:
    'The file was probably misread, so this may be no difference. Move no money, and account for nothing, before you have checked how it was read.',
} as const

export const MORE_OLDER_ROWS = 'Further rows that are older than their call, and are not listed'
export const NO_TIMES =
  'Commits were lost in this period. Rows without a time of day cannot show that a new order has got the payment of a lost one.'
export const NO_AUDIT = 'The payments of lost work were not looked for, because this role may not read the audit log.'
export const NO_AMOUNTS = 'Amounts that were not compared, because their rows have none'
export const NO_CALLS = 'No stored call has this name of an effect. Check the name; otherwise all records have expired.'
export const NO_MATCH = 'No row names a call. Check that the rows and the stored results have the same kind of id.'
export const INCONCLUSIVE = 'No row could be compared. Check the effect, the period and the sign.'
export const PARTLY = 'The comparison is incomplete, so there may be differences that it has not found.'
export const KEEP_LONGER =
  'A monthly statement needs more than the default retention of 30 days. Raise retentionMs, or compare shorter periods sooner.'
export const ROWS_UNDONE = 'Next: a comparison reports the differences of this call again.'
export const ROWS_ACCOUNTED =
  'Next: a comparison reports only other rows of this call. Nothing is sent to the provider. To undo this, repeat it with --rows none.'
export const NO_SUCH_CALL = 'No stored operation has this id and a call of this name.'
