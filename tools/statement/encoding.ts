/**
 * From bytes to text: chardet finds the encoding, and `TextDecoder` reads it. Bytes that contradict it are refused, because
 * a replaced letter would change a reference.
 *
 * @module
 */

import { isUtf8 } from 'node:buffer'
import { analyse } from 'chardet'
import { StatementError } from './options.ts'

/** Chardet's confidence in UTF-8 if no byte speaks for or against it, such as a last `é` of Windows-1252. */
const NO_EVIDENCE = 10

/** Decodes the next bytes. A call without bytes ends the file. Throws `StatementError`. */
export type Decode = (bytes?: Buffer) => string

/** @param sample - The first bytes that are not plain ASCII. */
export function decoderFor(sample: Buffer): Decode {
  // Chardet's choice among the single-byte encodings rests on the words of a language, and a table has too few of them.
  const unicode = analyse(sample).find(({ name, confidence }) => /^UTF-(8|16)/.test(name) && confidence > NO_EVIDENCE)
  const decoder = new TextDecoder(unicode?.name ?? 'windows-1252', { fatal: true })
  return (bytes) => {
    try {
      const text = decoder.decode(bytes, { stream: bytes !== undefined })
      if (!text.includes('\0') && (unicode !== undefined || bytes === undefined || !hasUtf8Line(bytes))) return text
    } catch {
      // The bytes are invalid in this encoding.
    }
    throw new StatementError(
      'The file is not text in UTF-8, UTF-16 or Windows-1252, or mixes them. Save it as CSV in UTF-8',
    )
  }
}

/** A whole file with its own line ends. Undefined if it is not text. */
export function textOf(bytes: Buffer): string | undefined {
  const decode = decoderFor(bytes)
  try {
    return decode(bytes) + decode()
  } catch {
    return undefined
  }
}

/** All bytes are valid in Windows-1252, so its decoder does not notice rows that were added in UTF-8. */
function hasUtf8Line(bytes: Buffer): boolean {
  const lines = bytes.toString('latin1').split(/[\r\n]/)
  return lines.some((line) => /[\u0080-\u00ff]/.test(line) && isUtf8(Buffer.from(line, 'latin1')))
}
