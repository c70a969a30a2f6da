/**
 * A file with one id in each line, as an editor or a spreadsheet has saved it.
 *
 * @module
 */

import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { idIn, plain, textAt } from '../statement/cells.ts'
import { linesOf } from '../statement/lines.ts'
import { quoted, StatementError } from '../statement/options.ts'
import { cellsOf } from '../statement/table.ts'
import { type CliIo, UsageError } from './io.ts'

interface IdTable {
  readonly separator: string
  readonly width: number
  /** The column of the ids. */
  readonly at: number
  readonly title?: string
}

/** Taken for an id, `customer` would select every scope that begins with this word. */
const TITLE = /^(?=.)(?:(?:customer|client|tenant|user|account|member|scope)s?)?(?:(?:uu)?ids?|keys?|number|no)?$/
/** Beside other columns, such a one may repeat the tenant of each customer. */
const WIDE_TITLE = /^(?:tenant|account|scope|key|number|no$)/
const SEPARATORS = [',', ';', '\t']
const INVISIBLE_ENDS = /^[\p{Cf}\s]+|(?<![\p{Cf}\s])[\p{Cf}\s]+$/gu

/** Each id with its first line. The whole file is checked before the caller acts on any. */
export async function readIds(name: string, column: string | undefined, io: CliIo): Promise<Map<string, number>> {
  const path = resolve(io.cwd, name)
  const file = await stat(path).catch(() => undefined)
  if (file === undefined || file.isDirectory()) throw new UsageError(`${name} is not a file that can be read`)
  const lines = (await Array.fromAsync(linesOf(createReadStream(path), false))).flat()
  const first = lines.findIndex((text) => /[^\s,;]/.test(text))
  const table = tableIn(lines[first] ?? '', first + 1, column)
  const ids = new Map<string, number>()
  for (const [index, text] of lines.entries()) {
    const id = table === undefined ? onlyId(text, index + 1) : idInTable(text, index + 1, table)
    if (id === undefined || ids.has(id)) continue
    const isTitle = ids.size === 0 && (TITLE.test(plain(id)) || id === table?.title)
    if (isTitle) io.err(`Skipped ${quoted(id)}, the title of the column`)
    else ids.set(id, index + 1)
  }
  if (ids.size === 0) throw new UsageError(`${name} has no id`)
  return ids
}

/** Undefined if the file has one column. Without a title or `column`, the first column could name whole tenants. */
function tableIn(text: string, line: number, column: string | undefined): IdTable | undefined {
  const [separator = ','] = SEPARATORS.toSorted((a, b) => cellsOf(text, b).length - cellsOf(text, a).length)
  const cells = valuesOf(text, line, separator)
  if (column === undefined && cells.filter(Boolean).length < 2) return undefined
  const table = { separator, width: cells.length }
  if (/^[1-9]\d*$/.test(column ?? '') && Number(column) <= cells.length) return { ...table, at: Number(column) - 1 }
  const isWanted = (cell: string) => (column === undefined ? TITLE.test(plain(cell)) : plain(cell) === plain(column))
  const [title, second] = cells.filter(isWanted)
  if (title !== undefined && second === undefined && (column !== undefined || !WIDE_TITLE.test(plain(title))))
    return { ...table, at: cells.indexOf(title), title }
  const problem = column === undefined ? 'there are several values' : `${quoted(column)} does not name one column`
  throw new StatementError(`${problem}. Give the title or the number of the ids' column with --column`, { line })
}

function idInTable(text: string, line: number, { separator, width, at }: IdTable): string | undefined {
  const cells = valuesOf(text, line, separator)
  if (!cells.some(Boolean)) return undefined
  // A separator without quotes would move another cell into the column.
  if (cells.length > width) throw new StatementError('there are more cells than in the first line', { line })
  if (!cells[at]) throw new StatementError('the row has no id', { line })
  return idIn(cells[at])
}

function onlyId(text: string, line: number): string | undefined {
  const [id, second] = valuesOf(text, line, SEPARATORS).filter(Boolean)
  if (second === undefined) return id && idIn(id)
  throw new StatementError('there are several values. Keep one column, and quote an id with a separator', { line })
}

function valuesOf(text: string, line: number, separator: string | string[]): string[] {
  if (text.trim() === '') return []
  const cells = cellsOf(text, separator)
  if (cells.length === 0) throw new StatementError('a quote is not closed', { line })
  return cells.map((_, at) => textAt({ cells, line }, at).replace(INVISIBLE_ENDS, ''))
}
