/**
 * The stored text of a failed attempt: a summary such as `TypeError at src/tax.ts:12:5`, and with `errorDetails` a record separator
 * and the details. Each part is encrypted by itself.
 *
 * @module
 */

/** Of a reason or a summary in a job's history. */
export const DETAIL_CHARS_MAX = 500

/** `chr(30)` in statements. */
export const DETAILS_SEPARATOR = '\x1e'
const PLACE = / at ((?:(?! at ).)+?:\d+:\d+)(?=$|: )/

/** The events of a history with which an attempt ends without an outcome. */
export const ATTEMPT_ENDS: readonly string[] = ['failed', 'parked', 'unknown', 'released']

export function failureText(summary: string, details: string | undefined): string {
  return details === undefined ? summary : summary + DETAILS_SEPARATOR + details
}

export function summaryIn(text: string): string {
  return text.split(DETAILS_SEPARATOR, 1)[0] ?? ''
}

export function detailsIn(text: string | null | undefined): string | undefined {
  return text?.split(DETAILS_SEPARATOR)[1]
}

export function placeIn(summary: string | null | undefined): string | undefined {
  return PLACE.exec(summary ?? '')?.[1]
}

/** The summary of a message has its place already, and the reason of a job has none. */
export function withPlace<Text extends string | null | undefined>(
  text: Text,
  place: string | undefined,
): Text | string {
  return place === undefined || typeof text !== 'string' || text.includes(place) ? text : `${text} at ${place}`
}
