/**
 * Content of an entry: its checks, and the fingerprint by which a repeat is recognised.
 *
 * @module
 */

import { createHash } from '../../shared/crypto.ts'
import { describe, refuseUnknownOptions, shown } from '../../shared/options.ts'

/** An exact amount in minor units (cents): a `bigint`, or digits as text. Never a `number`, which rounds. */
export type Amount = bigint | string

/** One line of an entry: the amount that an account gains (positive) or loses (negative). */
export interface Movement {
  /** 1 to 255 bytes. Accounts need not be created first. */
  readonly account: string
  /** Minor units, not 0. At most 9_223_372_036_854_775_807, positive or negative. */
  readonly amount: Amount
  /** The unit: `EUR`, `points`. 1 to 32 letters, digits, `.`, `_` or `-`. */
  readonly currency: string
}

/** An entry to post once. */
export interface NewEntry {
  /**
   * Id of the entry, 1 to 255 bytes, for example `order-7/charge`. Derive it from the business event, so that it is the
   * same for every attempt.
   */
  readonly id: string
  /** 2 to 1_000 movements whose amounts add up to zero in each currency. */
  readonly movements: readonly Movement[]
  /** A text for people, at most 2_000 bytes. A repeat must have the same note. */
  readonly note?: string | undefined
}

/** The reversal of an entry. */
export interface NewReversal {
  /** Id of the reversal, for example `order-7/refund`. */
  readonly id: string
  readonly note?: string | undefined
}

/** A line that has been checked. */
export interface CheckedMovement {
  readonly account: string
  readonly amount: bigint
  readonly currency: string
}

const AMOUNT_MAX = 9_223_372_036_854_775_807n
const AMOUNT_TEXT = /^-?\d{1,19}$/
const CURRENCY = /^[A-Za-z0-9._-]{1,32}$/
const NAME_BYTES_MAX = 255
const NOTE_BYTES_MAX = 2_000
const LINES_MAX = 1_000

/** Checks the movements of an entry. @throws {TypeError} naming the invalid member. */
export function checkedMovements(entry: NewEntry): readonly CheckedMovement[] {
  refuseUnknownOptions('post', entry, ['id', 'movements', 'note'])
  const { movements } = entry
  if (!Array.isArray(movements) || movements.length < 2 || movements.length > LINES_MAX) {
    throw new TypeError(`post: movements takes 2 to ${LINES_MAX} lines`)
  }
  // Not map(), which skips the gaps of an array.
  const checked = Array.from(movements, (movement: Movement, index) => {
    const where = `movements[${index}]`
    refuseUnknownOptions(where, movement, ['account', 'amount', 'currency'])
    return {
      account: checkedName(`${where}.account`, movement.account),
      amount: checkedAmount(`${where}.amount`, movement.amount),
      currency: checkedCurrency(`${where}.currency`, movement.currency),
    }
  })
  const sums = new Map<string, bigint>()
  for (const { amount, currency } of checked) sums.set(currency, (sums.get(currency) ?? 0n) + amount)
  for (const [currency, sum] of sums) {
    if (sum !== 0n)
      throw /* quotes data */ new TypeError(`post: the movements in ${currency} add up to ${sum} instead of 0`)
  }
  return checked
}

/** An id or an account. PostgreSQL cannot store U+0000, and encoding would change ill-formed text. */
export function checkedName(where: string, name: unknown): string {
  if (typeof name !== 'string' || name === '' || name.includes('\0') || !name.isWellFormed()) {
    throw new TypeError(`${where} takes a non-empty string without U+0000 and lone surrogates, got ${describe(name)}`)
  }
  if (Buffer.byteLength(name) > NAME_BYTES_MAX) throw new TypeError(`${where} has more than ${NAME_BYTES_MAX} bytes`)
  return name
}

export function checkedCurrency(where: string, currency: unknown): string {
  if (typeof currency !== 'string' || !CURRENCY.test(currency)) {
    throw new TypeError(`${where} must match ${CURRENCY.source}, got ${shown(currency)}`)
  }
  return currency
}

export function checkedNote(note: unknown): string | null {
  if (note === undefined) return null
  const text = typeof note === 'string' && !note.includes('\0') && note.isWellFormed()
  if (!text || Buffer.byteLength(note) > NOTE_BYTES_MAX) {
    throw new TypeError(`note takes text of at most ${NOTE_BYTES_MAX} bytes without U+0000, got ${describe(note)}`)
  }
  return note
}

function checkedAmount(where: string, amount: unknown): bigint {
  const exact = typeof amount === 'string' && AMOUNT_TEXT.test(amount) ? BigInt(amount) : amount
  if (typeof exact !== 'bigint') {
    throw new TypeError(`${where} takes minor units as bigint or as whole decimal digits, got ${describe(amount)}`)
  }
  if (exact === 0n || exact > AMOUNT_MAX || exact < -AMOUNT_MAX) {
    throw new TypeError(`${where} takes minor units from 1 to ${AMOUNT_MAX}, positive or negative`)
  }
  return exact
}

/** Equal for entries with the same content, in any order of their lines. */
export function entryFingerprint(movements: readonly CheckedMovement[], note: string | null): Buffer {
  const lines = movements.map(({ account, amount, currency }) => fields(account, currency, String(amount))).sort()
  return digest(fields('entry', note ?? '', note === null ? '' : 'note', ...lines))
}

export function reversalFingerprint(reversed: string, note: string | null): Buffer {
  return digest(fields('reversal', note ?? '', note === null ? '' : 'note', reversed))
}

/** Length-prefixed, so that no two lists are one text. */
function fields(...texts: readonly string[]): string {
  return texts.map((text) => `${Buffer.byteLength(text)}:${text}`).join('')
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
