/**
 * Upkeep: acts of people and what is past its time. Loaded at its first use.
 *
 * @module
 */

export { accountFor, history, redrive, resolve, unaccounted, unfinished } from './domain/job/resolve.ts'
export { discardMessages, quarantined, redriveMessages } from './domain/repair/quarantine.ts'
export { purge } from './domain/retention/purge.ts'
