/**
 * Owner: how an operation comes to be owned, and what its owner does. Loaded at its first use.
 *
 * @module
 */

export { runClaimed } from './attempt.ts'
export { claim } from './claim.ts'
export { decryptedRecord, encryptedPayload } from './encrypted.ts'
export { keeperOf } from './lease.ts'
