/**
 * Numbers, spans of time and stored names as text.
 *
 * @module
 */

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const

export function span(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, length]) => ms >= 2 * length) ?? ['s', 1_000]
  return `${Math.max(0, Math.round(ms / unitMs))} ${unit}`
}

export function number(value: number): string {
  return value.toLocaleString('en')
}

export function counted(count: number, noun: string): string {
  return `${number(count)} ${noun}${count === 1 ? '' : 's'}`
}

/** A stored scope is a JSON list. */
export function scopeParts(scope: string | undefined): readonly string[] {
  try {
    return (JSON.parse(scope ?? '[]') as unknown[]).map(String)
  } catch {
    return [scope ?? '']
  }
}

/** A control of the writing direction could make one id or amount look like another, so such characters are written out. */
export function visible(text: string): string {
  return text.replace(/(?![\t\n\r])[\p{Cc}\p{Bidi_Control}]/gu, (one) => `\\u{${one.codePointAt(0)?.toString(16)}}`)
}

/** The flags follow the verb, because a command may end with `--` and a name. A line of SQL or JavaScript gets none. */
export function withFlags(command: string, flags: string | undefined): string {
  return flags ? command.replace(/^npx --no effectively-once \S+/, (start) => `${start} ${flags}`) : command
}

/** The last error of a message has its place already, and that of a job has none. */
export function placedError({
  lastError,
  place,
}: {
  readonly lastError?: string | null | undefined
  readonly place?: string | undefined
}): string {
  return place === undefined || lastError?.includes(place) === true ? (lastError ?? '') : `${lastError} at ${place}`
}
