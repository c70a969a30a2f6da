/**
 * The surroundings of a command: output, environment, working folder and the signal to stop.
 *
 * @module
 */

export interface CliIo {
  /** Results: one line or one JSON value. */
  out(text: string): void
  /** Progress and errors, so that `--json` and `--dry-run` leave clean output. */
  err(text: string): void
  /** Replaces the last line of a terminal; undefined if the output is not a terminal. */
  readonly progress?: ((text: string) => void) | undefined
  readonly env: Readonly<Record<string, string | undefined>>
  /** Folder from which configuration and the user's packages are found. */
  readonly cwd: string
  /** Aborts at the first SIGINT or SIGTERM. */
  readonly signal: AbortSignal
}

/** The exit codes. */
export const EXIT = { done: 0, failed: 1, usage: 2, differences: 3, noMatch: 4 } as const

/** Wrong arguments or configuration. The message says what to change; exit code 2. */
export class UsageError extends Error {}

/** A failure that was already printed. Exit code 1. */
export class ToldError extends Error {}

/** `compare` has printed differences. Exit code 3. */
export class DifferencesFound extends Error {}

/** `erase` has printed that a selection matches no record. Exit code 4. */
export class NothingMatched extends Error {}
