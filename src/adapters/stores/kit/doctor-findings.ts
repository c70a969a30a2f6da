/**
 * Turns the error of a check into a finding of `doctor` (../../../contracts/store/admin/doctor-checks.ts).
 *
 * @module
 */

import type { Finding } from '../../../contracts/store/admin/doctor-checks.ts'
import { isOnceError } from '../../../shared/errors.ts'
import { isError } from '../../../shared/unknown-values.ts'

/** The error with which `checking` fails, as a finding. */
export async function refusalOf(code: string, consequence: string, checking: Promise<unknown>): Promise<Finding[]> {
  try {
    await checking
    return []
  } catch (error) {
    return [findingOf(code, consequence, error)]
  }
}

export function findingOf(code: string, consequence: string, error: unknown): Finding {
  const message = isError(error) ? error.message : String(error)
  const cure = isOnceError(error) ? error.hint : 'Correct this, and run doctor again.'
  const fact = isOnceError(error) ? message.replace(` ${cure} [${error.code}]`, '') : message
  return { code, level: 'error', fact, consequence, cure }
}
