/**
 * Signed query variants: the spellings in which a provider may have signed a query. Twilio sorts the parameters after it has signed them, and a
 * gateway passes them decoded, in any order.
 *
 * @module
 */

/** Escapes of the characters that people write as they are: `$ , / : ; ? @ [ ]`. */
const OPTIONAL_ESCAPES = /%(?:2[4CF]|3[ABF]|40|5[BD])/g

/**
 * All results have the parameters of `received`, so the handler sees none that was not signed.
 *
 * @param known - Queries as the provider may know them.
 */
export function spellingsOf(received: string, known: readonly string[]): string[] {
  const parameters = new URLSearchParams(received)
  const escaped = `?${[...parameters].map((pair) => pair.map(encodeURIComponent).join('=')).join('&')}`
  const written = [escaped, `?${String(parameters)}`].flatMap((query) => [
    query,
    query.replaceAll(OPTIONAL_ESCAPES, decodeURIComponent),
  ])
  // Python and PHP escape these too.
  const strict = escaped.replaceAll(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`)
  const others = parameters.size === 0 ? [] : [...known, ...written, strict]
  return [...new Set([received, ...others.filter((query) => isSameQuery(query, received))])]
}

/** The order counts only among the values of one name. */
export function isSameQuery(one: string, other: string): boolean {
  return sorted(one) === sorted(other)
}

function sorted(query: string): string {
  const parameters = new URLSearchParams(query)
  parameters.sort()
  return String(parameters)
}
