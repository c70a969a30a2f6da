/**
 * Markup: HTML in which every inserted string is text. Only the literal parts of a template can hold tags.
 *
 * @module
 */

export type Content = string | number | false | undefined | Markup | Clipped | readonly Content[]

export interface Markup {
  readonly literals: readonly string[]
  readonly values: readonly Content[]
}

interface Clipped {
  readonly text: string
  readonly charsMax: number
}

/** A template tag. Attributes that hold a value need double quotes. */
export const markup = (literals: readonly string[], ...values: readonly Content[]): Markup => ({ literals, values })

/** Text that is shortened after it was cleaned, so that the cut cannot hide a secret from the cleaning. */
export const clipped = (text: string, charsMax: number): Content => ({ text, charsMax })

/** Text that must not be cleaned, because a command with it would stop working. */
export const verbatim = (text: string): Content => ({ literals: [escaped(text)], values: [] })

/** Text in which backticks mark code. */
export function withCode(text: string): Content {
  return text.split('`').map((part, index) => (index % 2 === 0 ? part : markup`<code>${part}</code>`))
}

/** @param clean - Applied to every inserted string. */
export function render(content: Content, clean: (text: string) => string): string {
  if (content === undefined || content === false) return ''
  if (typeof content === 'number') return String(content)
  if (typeof content === 'string') return escaped(clean(content))
  if ('literals' in content) {
    return content.literals.map((literal, index) => literal + render(content.values[index], clean)).join('')
  }
  if (!('text' in content)) return content.map((part) => render(part, clean)).join('')
  const text = clean(content.text)
  return escaped(text.length > content.charsMax ? `${text.slice(0, content.charsMax)}…` : text)
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;').replaceAll('"', '&quot;')
}
