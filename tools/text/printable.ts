/**
 * Printable: text of the handler for a terminal. Its answers, errors and output could otherwise move the cursor, change
 * the window's title, or forge lines of the report.
 *
 * @module
 */

import { stripVTControlCharacters } from 'node:util'

/** Control characters but the line feed, and the characters that reverse the direction of text. */
const CONTROL = /(?!\n)[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu

/** Keeps line breaks. */
export const printable = (text: string): string => stripVTControlCharacters(text).replaceAll(CONTROL, ' ')

export function oneLine(text: string, charsMax: number = Number.POSITIVE_INFINITY): string {
  const line = printable(text).replaceAll(/\s+/g, ' ').trim()
  return line.length > charsMax ? `${line.slice(0, charsMax - 3).toWellFormed()}...` : line
}

/** Text that cannot break a line, imitate a column or control the terminal. */
export function flattened(text: string): string {
  return text.replace(/[\p{C}\p{Z}]+/gu, ' ').trim()
}
