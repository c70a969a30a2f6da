import { inject } from 'vitest'

/**
 * The size of an open-ended test: `npm test` takes a sample, the heavy run takes more. ./sized-files.ts lists the
 * files that have both sizes.
 */
export const sized = <T>(sample: T, more: T): T => (inject('heavy') === true ? more : sample)
