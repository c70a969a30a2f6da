/**
 * Lazily loaded code: the code that claims and runs an operation. Loaded at its first use.
 *
 * @module
 */

export { keeperOf } from '../../lease/lease.ts'
export { encodeCaller } from '../../operation/unfinished-request-data.ts'
export { refundClaims } from '../../payment/refund-claim.ts'
export { decryptedRecord, encryptedPayload } from '../encryption/encrypted.ts'
export { claimAndRun } from './claim-and-run.ts'
