/**
 * JSON Lines as a table. A nested field is called `metadata.order`, and a number keeps the digits that the file has.
 *
 * @module
 */

import { type Cells, plain, type Table } from './cells.ts'
import { StatementError } from './options.ts'

const DEPTH_MAX = 4
const FIELDS_MAX = 1_000
/** A string may lack its end, so that a broken line is scanned only once. */
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"?|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g
/** Begins the string that stands for a number. */
const NUMBER = '\ue000'

export function jsonTable(top: readonly string[], source: AsyncIterable<string[]>, known: ReadonlySet<string>): Table {
  const header: string[] = []
  const positions = new Map<string, number>()

  function positionOf(name: string): number | undefined {
    // Fields may be named after ids, and so be new in each line.
    if (!positions.has(name) && header.length < (known.has(plain(name)) ? 2 : 1) * FIELDS_MAX) {
      positions.set(name, header.push(name) - 1)
    }
    return positions.get(name)
  }

  function rowOf(text: string, line: number): Cells {
    const row = { cells: [] as string[], line, numbers: [] as number[] }
    const add = (fields: object, prefix: string, depth: number): void => {
      for (const [name, value] of Object.entries(fields) as [string, unknown][]) {
        if (typeof value === 'object' && value !== null && depth < DEPTH_MAX) add(value, `${prefix}${name}.`, depth + 1)
        const at = typeof value === 'string' || typeof value === 'boolean' ? positionOf(prefix + name) : undefined
        if (at === undefined) continue
        const cell = String(value)
        if (cell.startsWith(NUMBER)) row.numbers.push(at)
        row.cells[at] = cell.startsWith(NUMBER) ? cell.slice(1) : cell.trim()
      }
    }
    if (text.trim() !== '') add(objectOf(text, line), '', 1)
    return row
  }

  async function* rows(): AsyncGenerator<Cells[], void> {
    let line = 0
    for await (const lines of source) yield lines.map((text) => rowOf(text, ++line))
  }

  for (const [index, text] of top.entries()) rowOf(text, index + 1)
  return { format: 'JSON Lines', header, rows: rows() }
}

function objectOf(text: string, line: number): object {
  try {
    const exact = text.replace(STRING_OR_NUMBER, (token) => (token.startsWith('"') ? token : `"${NUMBER}${token}"`))
    if (text.trimStart().startsWith('{')) return JSON.parse(exact) as object
  } catch {
    // The parser's message would quote the line.
  }
  throw new StatementError('each line of JSON Lines must be one whole JSON object', { line })
}
