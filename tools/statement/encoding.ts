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

/** Of one file. */
export interface Encoding {
  /** As a person has named it. */
  readonly given?: string | undefined
  /** Set at the first bytes that are not plain ASCII. */
  found?: string
}

/** Every byte is valid in it, so a file in another code page is read with wrong letters. */
export const FALLBACK = 'windows-1252'

export function encodingName({ given, found = 'utf-8' }: Encoding): string {
  return given === undefined ? found : strictDecoder(given).encoding
}

export function givenDecoder(name: string): Decode {
  const decoder = strictDecoder(name)
  const problem = `The file is not text in ${decoder.encoding}. Name another encoding with --encoding`
  return checked(decoder, () => new StatementError(problem, { option: 'encoding' }))
}

/** @param sample - The first bytes that are not plain ASCII. */
export function decoderFor(sample: Buffer, encoding: Encoding = {}): Decode {
  // Chardet's choice among the single-byte encodings rests on the words of a language, and a table has too few of them.
  const unicode = analyse(sample).find(({ name, confidence }) => /^UTF-(8|16)/.test(name) && confidence > NO_EVIDENCE)
  const decoder = strictDecoder(unicode?.name ?? FALLBACK)
  encoding.found = decoder.encoding
  const problem = 'The file is not text in UTF-8, UTF-16 or Windows-1252, or mixes them. Save it as CSV in UTF-8'
  return checked(decoder, () => new StatementError(problem), unicode === undefined ? hasUtf8Line : undefined)
}

function strictDecoder(name: string) {
  try {
    return new TextDecoder(name, { fatal: true })
  } catch {
    throw new StatementError('--encoding takes a name such as windows-1250 or shift_jis', { option: 'encoding' })
  }
}

function checked(
  decoder: ReturnType<typeof strictDecoder>,
  refusal: () => StatementError,
  isMixed?: (bytes: Buffer) => boolean,
): Decode {
  return (bytes) => {
    try {
      const text = decoder.decode(bytes, { stream: bytes !== undefined })
      if (!text.includes('\0') && (bytes === undefined || isMixed?.(bytes) !== true)) return text
    } catch {
      // The bytes are invalid in this encoding.
    }
    throw refusal()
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
