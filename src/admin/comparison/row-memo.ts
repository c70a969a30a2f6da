/**
 * Row memo: a statement's row that a person has accounted for, as a memo of the call's operation.
 *
 * The audit is never erased, so its entry has only the hash of the row's id. A memo is encrypted, erased and purged with its operation.
 *
 * @module
 */

import type { AccountedRow, RowMemo } from '../../contracts/store/admin/compared-calls.ts'
import { ENCRYPTED } from '../../contracts/store/job/step-formats.ts'
import { stepPlace } from '../../domain/job/encryption/encrypted.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { OUTCOME_VERSION } from '../../domain/operation/outcome.ts'
import { hashOf } from '../../domain/stored/call-hashes.ts'
import { rowMemoName } from '../../domain/stored/row-memo-name.ts'
import { encryptText, isEncrypted } from '../../encryption/text.ts'
import { ringOf } from '../repair/encrypted-proof.ts'
import { partsToAccountFor } from './row-parts.ts'

export function checkAccountedRow(where: string, row: AccountedRow | null | undefined): AccountedRow | undefined {
  if (row === undefined || row === null) return undefined
  const { id = '', amount = '0', currency = '' } = row
  if (typeof row !== 'object' || [id, amount, currency].some((text) => typeof text !== 'string'))
    throw new TypeError(`${where} row takes an object with text as id, amount and currency`)
  if (!/^-?\d+(\.\d+)?$/.test(amount)) throw new TypeError(`${where} row takes text such as '12.50' as amount`)
  return partsToAccountFor(row)
}

/** Undefined if the call is gone or erased. @throws {OnceError} SECRET_MISSING. */
export async function memoOfRow(
  engine: Engine<unknown>,
  { id, effect, rows }: { readonly id: string; readonly effect: string; readonly rows: number },
  row: AccountedRow,
): Promise<(RowMemo & { readonly idHash: number }) | undefined> {
  const { requestHash = '' } = (await engine.store.jobs.effect({ id, name: effect })) ?? {}
  if (requestHash === '') return undefined
  // The owner of a plain operation may have no keys.
  const ring = isEncrypted(requestHash) ? ringOf(engine, requestHash, stepPlace('hash', id, effect)) : undefined
  const idHash = hashOf(row.id, ring?.keys.get(ring.current))
  const [name, text] = [rowMemoName(effect, rows, idHash), JSON.stringify(row)]
  const result = ring === undefined ? text : encryptText(text, stepPlace('result', id, name), ring)
  return { name, result, resultVersion: OUTCOME_VERSION + (ring === undefined ? 0 : ENCRYPTED), requestHash, idHash }
}
