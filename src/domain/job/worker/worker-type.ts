import type { DrainOptions } from './options.ts'

export interface Worker extends AsyncDisposable {
  /**
   * Starts the worker. If the database is not available, the worker reports that and tries again.
   *
   * @throws {OnceError} Errors that waiting cannot solve, such as SCHEMA_MISSING.
   */
  start(): Promise<void>
  /**
   * Waits until no job of these kinds is due or running. It does not start the worker. Takes options, or only an AbortSignal.
   * It does not wait for a paused kind.
   *
   * @remarks
   * It does not wait for the retry of a failed job. For a kind with `limit`, it returns if the limit allows no claim in the next two
   * seconds, or if other workers have used all of `limit.concurrency` for three seconds.
   *
   * @throws After `timeoutMs` (default 60_000; 0 to 86_400_000), or the reason of the signal if that aborts first.
   * @throws {TypeError} An unknown option, or a value out of range.
   */
  drain(options?: DrainOptions | AbortSignal): Promise<void>
  /**
   * Takes no new jobs, waits up to `stopTimeoutMs` for running ones, aborts the rest and releases them for other workers.
   * After the first part of that time, five seconds by default, a job is released before its next call to a provider.
   */
  stop(): Promise<void>
  health(): WorkerHealth
}

export interface WorkerHealth {
  /** `idle`: before `start`. `storeUnavailable`: the worker waits for its database, and then continues by itself. */
  readonly state: 'idle' | 'running' | 'storeUnavailable' | 'stopping' | 'stopped'
  /** With `storeUnavailable`: the code of the database's failure, such as STORE_UNAVAILABLE, or SERVER_CHECK while the check of a new server lasts. */
  readonly reason?: string | undefined
  /** Jobs that have started and whose end is not stored yet, up to `concurrency`. */
  readonly running: number
  /** Milliseconds since the last answer of the database; null: none yet. */
  readonly lastAnswerAgeMs: number | null
}
