/**
 * Differences as a CSV file, whose cells a spreadsheet takes neither for formulas nor for numbers or dates.
 *
 * @module
 */

import { open, rename, rm } from 'node:fs/promises'
import type { CompareOptions, Difference } from '../../../src/domain/admin/comparison/report.ts'
import { flattened } from '../table.ts'

const BUFFER_CHARS = 65_536
/** The byte order mark makes Excel read UTF-8. */
const HEADER =
  '\ufeffkind,operation,effect,called_at,our_amount,our_currency,line,id,provider_key,reference,amount,currency,row_at,sentence,command\r\n'
const CONVERTED = /^(?:\P{L}|(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\p{L}*\W*\d|(?:true|false)$)/iu

/** The file appears only after `use` has succeeded, because a part of the differences would pass for all. */
export async function withCsvFile<T>(
  path: string | undefined,
  use: (onDifference: CompareOptions['onDifference']) => Promise<T>,
): Promise<T> {
  if (path === undefined) return await use(undefined)
  const partial = `${path}.${process.pid}.partial`
  const file = await open(partial, 'w')
  let text = HEADER
  const flush = () => {
    const full = text
    text = ''
    return file.appendFile(full)
  }
  try {
    const result = await use((difference) => {
      text += csvLine(difference)
      return text.length > BUFFER_CHARS ? flush() : undefined
    })
    await flush()
    await file.close()
    await rename(partial, path)
    return result
  } finally {
    await file.close()
    await rm(partial, { force: true })
  }
}

function csvLine({ kind, call, row, sentence, command }: Difference): string {
  const time = (atMs?: number) => (atMs === undefined ? '' : new Date(atMs).toJSON())
  const ours = [call?.id, cell(call?.effect), time(call?.atMs), cell(call?.amount), cell(call?.currency)]
  const theirs = [row?.id, row?.providerKey, row?.reference, row?.amount, row?.currency].map(cell)
  return `${[kind, ...ours, row?.line, ...theirs, time(row?.atMs), cell(sentence), cell(command)].join()}\r\n`
}

function cell(text: string | undefined): string {
  if (text === undefined) return ''
  // A spreadsheet that expects semicolons begins a cell after each, even within these quotes.
  const safe = flattened(text).replace(/;(?=[\s"]*[-+=@])/g, ";'")
  return `"${CONVERTED.test(safe) ? "'" : ''}${safe.replaceAll('"', '""')}"`
}
