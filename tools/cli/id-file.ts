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

/** Taken for an id, `customer` would select every scope that begins with this word. */
const TITLE = /^(?=.)(?:(?:customer|client|tenant|user|account|member|scope)s?)?(?:(?:uu)?ids?|keys?|number|no)?$/
const INVISIBLE_ENDS = /^[\p{Cf}\s]+|(?<![\p{Cf}\s])[\p{Cf}\s]+$/gu

/** Each id with its first line. The whole file is checked before the caller acts on any. */
export async function readIds(name: string, io: CliIo): Promise<Map<string, number>> {
  const path = resolve(io.cwd, name)
  const file = await stat(path).catch(() => undefined)
  if (file === undefined || file.isDirectory()) throw new UsageError(`${name} is not a file that can be read`)
  const lines = await Array.fromAsync(linesOf(createReadStream(path), false))
  const ids = new Map<string, number>()
  for (const [index, text] of lines.flat().entries()) {
    const id = idOf(text, index + 1)
    if (id === undefined || ids.has(id)) continue
    if (ids.size === 0 && TITLE.test(plain(id))) io.err(`Skipped ${quoted(id)}, the title of the column`)
    else ids.set(id, index + 1)
  }
  if (ids.size === 0) throw new UsageError(`${name} has no id`)
  return ids
}

function idOf(text: string, line: number): string | undefined {
  if (text.trim() === '') return undefined
  const cells = cellsOf(text, [',', ';', '\t'])
  if (cells.length === 0) throw new StatementError('a quote is not closed', { line })
  const [id, second] = cells.map((_, at) => textAt({ cells, line }, at).replace(INVISIBLE_ENDS, '')).filter(Boolean)
  if (second === undefined) return id && idIn(id)
  throw new StatementError('there are several values. Keep one column, and quote an id with a separator', { line })
}
