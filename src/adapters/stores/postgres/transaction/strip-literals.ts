/**
 * Strips a user's SQL text of its literals, quoted names and comments.
 *
 * @module
 */

/**
 * Text, also with escapes or between dollars, a quoted name, a comment of one line, the begin of a block comment. The `e`
 * of `else'...'` and the dollars of the name `a$$` belong to a word, and begin no text. Text that continues
 * in the next line keeps its escapes.
 */
const NO_CODE =
  /(?<![\w$\u0080-\uffff])[eE]'(?:[^'\\]|\\[\s\S]|''|'(?:[ \t\f\v]*(?:--[^\n\r]*)?[\n\r])+[ \t\f\v]*')*'|'(?:[^']|'')*'|"(?:[^"]|"")*"|--[^\n\r]*|(?<![\w$\u0080-\uffff])(\$(?:[A-Za-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$)[\s\S]*?\1|\/\*/g

/** The text with a space in place of each literal, quoted name and comment. */
export function codeOf(text: string): string {
  return inCode(text, (code) => code, ' ')
}

/**
 * Changes the code of `text` and leaves each literal, quoted name and comment as it is.
 *
 * @param between - Stands in their place when it is given.
 */
export function inCode(text: string, change: (code: string) => string, between?: string): string {
  let changed = ''
  let from = 0
  NO_CODE.lastIndex = 0
  for (let piece = NO_CODE.exec(text); piece !== null; piece = NO_CODE.exec(text)) {
    changed += change(text.slice(from, piece.index))
    if (piece[0] === '/*') NO_CODE.lastIndex = endOfComment(text, NO_CODE.lastIndex)
    from = NO_CODE.lastIndex
    changed += between ?? text.slice(piece.index, from)
  }
  return changed + change(text.slice(from))
}

/** Block comments nest in PostgreSQL. `from` is the place after the opening delimiter. */
function endOfComment(text: string, from: number): number {
  const delimiters = /\/\*|\*\//g
  delimiters.lastIndex = from
  let depth = 1
  for (let delimiter = delimiters.exec(text); delimiter !== null; delimiter = delimiters.exec(text)) {
    depth += delimiter[0] === '/*' ? 1 : -1
    if (depth === 0) return delimiters.lastIndex
  }
  return text.length
}
