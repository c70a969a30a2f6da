/**
 * Differences for a person: the first of each kind, and CSV in which a spreadsheet takes no text for a formula, a number
 * or a date. Amounts are checked decimals, and stay numbers.
 *
 * @module
 */

import type { Difference, DifferenceKind } from '../../src/admin/comparison/options-and-report-types.ts'
import { flattened } from '../text/printable.ts'

/** The byte order mark makes Excel read UTF-8. */
export const CSV_HEADER =
  '\ufeffkind,operation,effect,called_at,our_amount,our_currency,line,id,provider_key,reference,amount,currency,row_at,sentence,command,our_reference,our_id,our_provider_key\r\n'
const CONVERTED = /^(?:\P{L}|(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\p{L}*\W*\d|(?:true|false)$)/iu

/** By kind, because a flood of one kind must not hide the only double charge. Nor must rows without a call hide one that has a call. */
export function keepFirst(kept: Map<DifferenceKind, Difference[]>, difference: Difference, eachMax: number): void {
  const alike = kept.get(difference.kind) ?? []
  const count = alike.filter(({ call }) => (call === null) === (difference.call === null)).length
  if (count < eachMax) kept.set(difference.kind, [...alike, difference])
}

export function csvLine({ kind, call, row, sentence, command }: Difference): string {
  const time = (atMs?: number) => (atMs === undefined ? '' : new Date(atMs).toJSON())
  const ours = [call?.id, cell(call?.effect), time(call?.atMs), call?.amount, cell(call?.currency)]
  const theirs = [cell(row?.id), cell(row?.providerKey), cell(row?.reference), row?.amount, cell(row?.currency)]
  const names = [call?.reference, call?.providerId, call?.providerKey].map(cell)
  return `${[kind, ...ours, row?.line, ...theirs, time(row?.atMs), cell(sentence), cell(command), ...names].join()}\r\n`
}

function cell(text: string | undefined): string {
  if (text === undefined) return ''
  // A spreadsheet that expects semicolons begins a cell after each, even within these quotes.
  const safe = flattened(text).replace(/;(?=[\s"]*[-+=@])/g, ";'")
  return `"${CONVERTED.test(safe) ? "'" : ''}${safe.replaceAll('"', '""')}"`
}
