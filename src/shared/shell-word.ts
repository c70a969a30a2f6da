/**
 * Shell word: a user's text inside a command that a person will copy into a terminal.
 *
 * @module
 */

/** Quotes the text for a POSIX shell. Control characters, which could steer the terminal, become `?`. */
export function shellWord(text: string): string {
  if (/^[\w./:@-]+$/.test(text)) return text
  return `'${text.replaceAll(/[\p{C}\u2028\u2029]/gu, '?').replaceAll("'", String.raw`'\''`)}'`
}
