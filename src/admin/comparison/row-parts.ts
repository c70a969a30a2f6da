/**
 * The parts of a statement's row that are kept when a person accounts for it.
 *
 * @module
 */

import type { AccountedRow } from '../../contracts/store/admin/compared-calls.ts'

/** A printed command cannot hold control characters, and no search finds a longer id. */
const ID = /^[^\p{C}\u2028\u2029]{1,255}$/u
const AMOUNT = /^\d{1,40}(?:\.\d{1,40})?$/
const CURRENCY = /^[A-Z\d]{1,12}$/

/** Leaves out an odd part, because that must not keep a person from closing the difference. Undefined if no part is left. */
export function partsToAccountFor({ id, amount, currency }: AccountedRow): AccountedRow | undefined {
  const fitting = (text: string | undefined, form: RegExp) => (form.test(text ?? '') ? text : undefined)
  const parts = {
    id: fitting(id?.trim(), ID),
    amount: fitting(amount?.replace(/^-/, ''), AMOUNT),
    currency: fitting(currency?.toUpperCase(), CURRENCY),
  }
  return Object.values(parts).some(Boolean) ? parts : undefined
}
