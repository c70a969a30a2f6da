/**
 * Step formats: the stored numbers and names that have a meaning of their own in the row of a step (schema/formats.md).
 *
 * @module
 */

/** `looks` of an effect that is proven not to have been applied. It exceeds every value of the option `looks`. */
export const LOOKS_PROVEN = 32_767

/**
 * `looks` of an effect that the provider reported as applied, without a result. A later "not applied" then proves
 * nothing.
 */
export const LOOKS_REFUTED = -32_768

/** `resultVersion` of an effect that is done without a result that could be kept: a proof may still bring one. */
export const NO_RESULT = 0

/** Added to the version of an encrypted result or outcome: 1001 is version 1, encrypted. */
export const ENCRYPTED = 1_000

/** `resultVersion` of the memo that holds the failure of a step. It exceeds ENCRYPTED, but is not encrypted (schema/formats.md). */
export const FAILURE_VERSION = 2_001

/** `resultVersion` of the memo that holds the rejection of a compensating operation. */
export const REJECTION_VERSION = 2_002

/** `resultVersion` of a call that is `refused` because its `attemptsMax` or a cancel has given it up, and not by its provider. */
export const GIVEN_UP_VERSION = 2_007

/** The name of the memo with the rejection. Handlers cannot use it. */
export const REJECTION_STEP = '#rejected'

/** Its position. The steps of the handler come before it, and those of the compensation after it. */
export const REJECTION_POSITION = 1_000
