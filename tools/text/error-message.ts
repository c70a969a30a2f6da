import { isError } from '../../src/shared/unknown-values.ts'

/** A handler or a hook can throw any value. */
export const messageOf = (error: unknown): string => (isError(error) ? error.message : String(error))
