/**
 * From bytes to lines of text, whatever the encoding and the line ends.
 *
 * @module
 */

import { isUtf8 } from 'node:buffer'
import { StatementError } from './options.ts'

export const LINE_BYTES_MAX = 100_000
export const FILE_BYTES_MAX = 2_000_000_000
/** An upload may arrive as one chunk, whose rows must not all be in memory together. */
const PIECE_BYTES = 32_768
const START_BYTES = 256

const OTHER_FILES = [
  ['504b0304', 'a zip archive or an Excel workbook (xlsx). Unpack it, or save the sheet as CSV'],
  ['d0cf11e0', 'an Excel workbook (xls). Save the sheet as CSV'],
  ['25504446', 'a PDF. Download the statement as CSV'],
  ['1f8b', 'packed with gzip. Unpack it'],
] as const
/** The bytes 0x80 to 0x9f. The `TextDecoder` of some releases of Node.js reads them as Latin-1, and loses the euro sign. */
const WINDOWS_1252 = '€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ'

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
export async function* linesOf(bytes: AsyncIterable<Uint8Array>, isCut: boolean): AsyncGenerator<string[], void> {
  let [rest, count, endedInReturn] = ['', 0, false]
  for await (const piece of withoutUtf16(bytes)) {
    if (piece.length === 0) continue
    if (piece.includes(0))
      throw new StatementError('The file is not text in UTF-8, UTF-16 or Windows-1252. Save it as CSV')
    // Latin-1 keeps each byte, so a character that two pieces share is whole before it is decoded.
    const text: string = piece.toString('latin1', endedInReturn && piece[0] === 0x0a ? 1 : 0)
    endedInReturn = text.endsWith('\r')
    const lines = text.split(/\r\n?|\n/)
    lines[0] = rest + lines[0]
    if (lines[0].length > LINE_BYTES_MAX) throw lineTooLong(count + 1)
    rest = lines.pop() ?? ''
    count += lines.length
    if (lines.length > 0) yield lines.map(decoded)
  }
  if (rest !== '' && !isCut) yield [decoded(rest)]
}

/** A whole file with its own line ends. Undefined if it is not text. */
export function textOf(bytes: Buffer): string | undefined {
  const converted = fromUtf16(bytes)(bytes)
  return converted.includes(0) ? undefined : decoded(converted.toString('latin1'))
}

/** Each line decides for itself, because the first letter outside ASCII may stand at the end of the file. */
function decoded(line: string): string {
  if (!/[\u0080-\u00ff]/.test(line)) return line
  const bytes = Buffer.from(line, 'latin1')
  if (isUtf8(bytes)) return bytes.toString().replace(/^\ufeff+/, '')
  return line.replace(/[\u0080-\u009f]/g, (byte) => WINDOWS_1252.charAt(byte.charCodeAt(0) - 0x80))
}

async function* withoutUtf16(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer, void> {
  let [start, size] = [Buffer.alloc(0), 0]
  let convert: ((piece: Buffer) => Buffer) | undefined
  for await (const chunk of bytes) {
    size += chunk.length
    checkSize(size)
    for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
      const piece = Buffer.from(chunk.subarray(at, at + PIECE_BYTES))
      if (convert !== undefined) yield convert(piece)
      else start = Buffer.concat([start, piece])
      if (convert !== undefined || start.length < START_BYTES) continue
      convert = converterFor(start)
      yield convert(start)
    }
  }
  if (convert === undefined) yield converterFor(start)(start)
}

function converterFor(start: Buffer): (piece: Buffer) => Buffer {
  const firstBytes = start.toString('hex', 0, 4)
  const other = OTHER_FILES.find(([begin]) => firstBytes.startsWith(begin))
  if (other !== undefined) throw new StatementError(`The file is ${other[1]}`)
  return fromUtf16(start)
}

/** Other encodings pass unchanged. */
function fromUtf16(start: Buffer): (piece: Buffer) => Buffer {
  const firstBytes = start.toString('hex', 0, 2)
  const zeros = (parity: number) => start.subarray(0, START_BYTES).filter((byte, at) => byte === 0 && at % 2 === parity)
  const hasBom = /^(fffe|feff)/.test(firstBytes)
  const [even, odd] = [zeros(0).length, zeros(1).length]
  if (!hasBom && 8 * (even + odd) <= Math.min(start.length, START_BYTES)) return (piece) => piece
  const decoder = new TextDecoder((hasBom ? firstBytes.startsWith('fffe') : odd > even) ? 'utf-16le' : 'utf-16be')
  return (piece) => Buffer.from(decoder.decode(piece, { stream: true }))
}
