/**
 * From lines to a header and rows of cells, for separated values and for JSON Lines.
 *
 * @module
 */

import { CsvError, Parser } from 'csv-parse'
import { parse } from 'csv-parse/sync'
import { isError } from '../../src/shared/unknown-values.ts'
import { type Cells, plain, type Table } from './cells.ts'
import { jsonTable } from './json-lines.ts'
import { LINE_BYTES_MAX, lineTooLong } from './lines.ts'
import { StatementError } from './options.ts'

/** The header stands in these first lines. */
const HEAD_LINES_MAX = 50
const FORMATS = new Map([
  [',', 'CSV'],
  [';', 'CSV with semicolons'],
  ['\t', 'TSV'],
  ['|', 'CSV with bars'],
])
const DIALECT = { record_delimiter: '\n', relax_column_count: true, relax_quotes: true, trim: true } as const

export async function tableOf(
  source: AsyncGenerator<string[], void>,
  known: ReadonlySet<string>,
  isCut: boolean,
): Promise<Table> {
  let head: string[] = []
  while (head.length < HEAD_LINES_MAX) {
    const next = await source.next()
    if (next.done === true) break
    head = head.concat(next.value)
  }
  async function* linesFrom(start: number): AsyncGenerator<string[], void> {
    yield head.slice(start)
    yield* source
  }
  const top = head.slice(0, HEAD_LINES_MAX)
  const text = top.join('\n').trim()
  if (text === '') throw new StatementError('The file is empty')
  if (/^\[\s*[{\]]/.test(text))
    throw new StatementError("The file is one JSON array. Make JSON Lines of it: jq -c '.[]'")
  if (/^\{\s*"/.test(text)) return jsonTable(top, linesFrom(0), known)
  const { header, line, delimiter } = headerIn(top, known)
  return { format: FORMATS.get(delimiter) ?? 'CSV', header, rows: csvRows(linesFrom(line), line, delimiter, isCut) }
}

/** The line with the most known names, or else with the most cells: a title may hold a separator, and a name too. */
function headerIn(lines: readonly string[], known: ReadonlySet<string>) {
  const declared = /^"?sep=(.)/i.exec(lines[0] ?? '')?.[1]
  let best = { header: [] as string[], line: 1, delimiter: ',', score: 0 }
  for (const [index, text] of lines.entries()) {
    const present = [...FORMATS.keys()].filter((one) => one === ',' || text.includes(one))
    for (const delimiter of declared === undefined ? present : [declared]) {
      const header = cellsOf(text, delimiter)
      const names = new Set(header.map(plain).filter((name) => /^\D/.test(name)))
      const score = [...names].filter((name) => known.has(name)).length + names.size / (names.size + 1)
      if (score > best.score) best = { header, line: index + 1, delimiter, score }
    }
  }
  return best
}

/** Empty if the line is not valid CSV. */
export function cellsOf(line: string, delimiter: string | string[]): string[] {
  try {
    return parse(line, { ...DIALECT, delimiter })[0] ?? []
  } catch {
    // A title, or a line that another separator divides.
    return []
  }
}

async function* csvRows(
  source: AsyncIterable<string[]>,
  above: number,
  delimiter: string,
  isCut: boolean,
): AsyncGenerator<Cells[], void> {
  let rows: Cells[] = []
  let [filledLines, unfinishedChars] = [0, 0]
  const parser = new Parser({ ...DIALECT, delimiter, skip_empty_lines: true, max_record_size: LINE_BYTES_MAX })
  const nextLine = () => above + filledLines + parser.info.empty_lines + 1
  // `on_record` would give the line too, but copies all counters for each row, which takes a third of the parser's time.
  parser.push = (cells: string[] | null) => {
    if (cells === null) return false
    const line = nextLine()
    // `relax_quotes` lets 5" stand in a cell, but would also let a stray quote swallow the rows up to the next one.
    if (above + parser.info.lines > line && hasSwallowedRows(cells, delimiter)) throw badQuote(line)
    filledLines = parser.info.lines - parser.info.empty_lines
    rows.push({ cells, line })
    return true
  }
  // The callbacks of `write` and `end` get the error.
  parser.on('error', () => {})
  const feed = async (text?: string): Promise<Cells[]> => {
    const error = await new Promise((done) => (text === undefined ? parser.end(done) : parser.write(text, done)))
    if (error instanceof CsvError) throw (error.code === 'CSV_MAX_RECORD_SIZE' ? lineTooLong : badQuote)(nextLine())
    if (isError(error)) throw error
    const finished = rows
    rows = []
    return finished
  }
  for await (const lines of source) {
    if (lines.length === 0) continue
    const [before, text] = [nextLine(), `${lines.join('\n')}\n`]
    yield await feed(text)
    // `max_record_size` does not count separators.
    if (nextLine() > before) unfinishedChars = 0
    else if (unfinishedChars > LINE_BYTES_MAX) throw lineTooLong(before)
    else unfinishedChars += text.length
  }
  // A cut may lie within a quoted cell.
  yield await (isCut ? feed().catch(() => rows) : feed())
}

/** Two stray quotes can be valid CSV. Then each line has the separators of a whole row, which a short row may have by chance. */
function hasSwallowedRows(cells: readonly string[], delimiter: string): boolean {
  if (cells.some((cell) => /^".*\n/.test(cell))) return true
  const lines = cells.join(delimiter).split('\n')
  return cells.length > 3 && lines.every((text) => text.split(delimiter).length === cells.length)
}

const badQuote = (line: number) => new StatementError('a quote is not closed at the end of its cell', { line })
