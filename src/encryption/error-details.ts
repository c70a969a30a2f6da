/**
 * The encrypted details of an error. The store moves them between rows, so they are not bound to one.
 *
 * @module
 */

import type { KeyRing } from './key-ring.ts'
import { encryptText } from './text.ts'

export const DETAILS_PLACE = 'error details'

export function encryptedDetails(details: string, ring: KeyRing | undefined): string {
  return ring === undefined ? details : encryptText(details, DETAILS_PLACE, ring)
}
