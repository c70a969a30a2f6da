/**
 * What a person can say about a statement's file, and the error that asks for it.
 *
 * @module
 */

/** The meanings of columns. `date` may hold the time and the zone too. */
export const ROLES = ['id', 'key', 'reference', 'amount', 'currency', 'date', 'time', 'zone'] as const
export type Role = (typeof ROLES)[number]

export const DECIMALS = ['point', 'comma'] as const
export const DATE_ORDERS = ['dmy', 'mdy', 'ymd'] as const

/** Each has a flag of the same name, by which messages call it. */
export interface StatementOptions {
  /** Names of columns. An empty name leaves that role out. */
  readonly column?: Readonly<Partial<Record<Role, string>>> | undefined
  /** Only rows with one of these values in each of these columns; `*` is any value. It replaces the built-in rule for such a column. */
  readonly where?: readonly (readonly [column: string, value: string])[] | undefined
  /** `negative` reads the refunds of a known export in place of its payments. */
  readonly sign?: 'positive' | 'negative' | undefined
  readonly decimal?: (typeof DECIMALS)[number] | undefined
  readonly dateOrder?: (typeof DATE_ORDERS)[number] | undefined
  /** For times without a zone: a name such as `Europe/Berlin`, or an offset. Default UTC. */
  readonly zone?: string | undefined
  /** A name that `TextDecoder` knows, such as `windows-1250`. */
  readonly encoding?: string | undefined
  /** For rows without a currency. */
  readonly currency?: string | undefined
  /** Amounts are in cents, or whatever ISO 4217 gives as the currency's smallest unit. */
  readonly minorUnits?: boolean | undefined
  /** A row that shows a payment as failed settles the call with its id. */
  readonly acceptFailed?: boolean | undefined
}

interface Place {
  readonly line?: number | undefined
  readonly column?: string | undefined
  /** The option that settles it. */
  readonly option?: keyof StatementOptions | undefined
}

/** The file cannot be read as it is, or not with these options. */
export class StatementError extends TypeError {
  readonly place: Place

  constructor(problem: string, place: Place = {}) {
    const column = place.column === undefined ? '' : `, column ${quoted(place.column)}`
    super(place.line === undefined ? problem : `Line ${place.line}${column}: ${problem}`)
    this.place = place
  }
}

const QUOTED_CHARS_MAX = 40

/** Text of the file for a message. */
export function quoted(text: string): string {
  const shown = text.length > QUOTED_CHARS_MAX ? `${text.slice(0, QUOTED_CHARS_MAX)}...` : text
  return `"${shown.replace(/[\p{C}\p{Z}]/gu, ' ')}"`
}
