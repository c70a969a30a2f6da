/**
 * From bytes to lines of text, whatever the line ends.
 *
 * @module
 */

import { isAscii } from 'node:buffer'
import { decoderFor, type Encoding, givenDecoder } from './encoding.ts'
import { StatementError } from './options.ts'

export const LINE_BYTES_MAX = 100_000
export const FILE_BYTES_MAX = 2_000_000_000
/** An upload may arrive as one chunk, whose rows must not all be in memory together. */
const PIECE_BYTES = 32_768

const OTHER_FILES = [
  ['504b0304', 'a zip archive or an Excel workbook (xlsx). Unpack it, or save the sheet as CSV'],
  ['d0cf11e0', 'an Excel workbook (xls). Save the sheet as CSV'],
  ['25504446', 'a PDF. Download the statement as CSV'],
  ['1f8b', 'packed with gzip. Unpack it'],
] as const

export function checkSize(bytes: number): void {
  if (bytes > FILE_BYTES_MAX) {
    throw new StatementError(`The file has more than ${FILE_BYTES_MAX} bytes (FILE_BYTES_MAX). Export a shorter period`)
  }
}

export const lineTooLong = (line: number): StatementError =>
  new StatementError(`the row has more than ${LINE_BYTES_MAX} bytes (LINE_BYTES_MAX), or a quote is not closed`, {
    line,
  })

/** Yields many lines at a time. If the file `isCut`, a last line without its end is left out. */
export async function* linesOf(
  bytes: AsyncIterable<Uint8Array>,
  isCut: boolean,
  encoding: Encoding = {},
): AsyncGenerator<string[], void> {
  let [rest, count, endedInReturn] = ['', 0, false]
  for await (const text of textsOf(bytes, isCut, encoding)) {
    const lines = text.slice(endedInReturn && text.startsWith('\n') ? 1 : 0).split(/\r\n?|\n/)
    endedInReturn = text.endsWith('\r')
    lines[0] = rest + lines[0]
    if (lines[0].length > LINE_BYTES_MAX) throw lineTooLong(count + 1)
    rest = lines.pop() ?? ''
    count += lines.length
    if (lines.length > 0) yield lines.map(withoutMark)
  }
  if (rest !== '' && !isCut) yield [withoutMark(rest)]
}

/** Files that were joined have a byte order mark at the start of each. */
const withoutMark = (line: string): string => line.replace(/^\ufeff+/, '')

async function* textsOf(
  bytes: AsyncIterable<Uint8Array>,
  isCut: boolean,
  encoding: Encoding,
): AsyncGenerator<string, void> {
  let decode = encoding.given === undefined ? undefined : givenDecoder(encoding.given)
  let isFirst = true
  for await (const piece of piecesOf(bytes)) {
    if (isFirst) refuseOtherFile(piece)
    isFirst = false
    // ASCII does not show the encoding, and the first other letter may stand at the end of the file.
    if (!isAscii(piece) || piece.includes(0)) decode ??= decoderFor(piece, encoding)
    yield decode?.(piece) ?? piece.toString()
  }
  if (decode !== undefined && !isCut) yield decode()
}

/** The same pieces however the bytes arrive. They end after an ASCII byte, so the detection sees whole characters. */
async function* piecesOf(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer, void> {
  let [held, size] = [Buffer.alloc(0), 0]
  for await (const chunk of bytes) {
    size += chunk.length
    checkSize(size)
    for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
      held = Buffer.concat([held, chunk.subarray(at, at + PIECE_BYTES)])
      while (held.length >= PIECE_BYTES) {
        const end = held.subarray(0, PIECE_BYTES).findLastIndex((byte) => byte < 0x80) + 1 || PIECE_BYTES
        yield held.subarray(0, end)
        held = held.subarray(end)
      }
    }
  }
  yield held
}

function refuseOtherFile(start: Buffer): void {
  const firstBytes = start.toString('hex', 0, 4)
  const other = OTHER_FILES.find(([begin]) => firstBytes.startsWith(begin))
  if (other !== undefined) throw new StatementError(`The file is ${other[1]}`)
}
