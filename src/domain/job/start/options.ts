import { choice, duration, OptionTable } from '../../../shared/option-table.ts'
import type { Duration } from '../../../shared/time-values.ts'
import { HEAD_START_MAX_MS } from '../../claim/head-starts.ts'

export interface StartOptions {
  /** Milliseconds before a worker may start the job. Default 0; 0 to 10 years. */
  readonly delayMs?: number | Duration | undefined
  /**
   * With `whenExists: 'latest'` or `'replace'`: the job is due at the latest this long after the first start that it stands for, however
   * often it is replaced. Default: no limit; from `delayMs` to 10 years.
   */
  readonly delayMaxMs?: number | Duration | undefined
  /**
   * Priority: whenever the job is due, it overtakes jobs that became due up to this much earlier. Default 0; 0 to 30 days.
   *
   * @remarks
   * It lasts through retries, waits and redrives, and adds to the kind's `headStartMs`. It shortens no delay. With `limit.perScope` it
   * orders the jobs of one scope. A start that replaces a job also replaces its head start, and one that returns `exists` does not.
   */
  readonly headStartMs?: number | Duration | undefined
  /**
   * If a job with this key exists: `refuse` (default) returns `exists` for the same payload and throws
   * IDEMPOTENCY_KEY_REUSED for another one. `replace` gives the job this payload, version and time, `keepTime` only the
   * payload and version; a job that has started or finished is never replaced. `latest` also replaces a waiting job, and
   * adds another one after a job that has started or finished, so that the latest request is always carried out.
   *
   * @remarks
   * With `latest` and `replace`, `delayMs` counts from the last start. Start every job of a key with `latest`, or none: `kind.run` and
   * the other values compare their payload with that of the key's first job.
   *
   * Each later run of `latest` has its own id. With a scope and key in place of an id, `run`, `history` and `redrive` use the first run.
   * A run begins only after the older ones have ended, so it waits for one that is `unknown`, or has a parked compensation. On PostgreSQL
   * each such start takes a lock until the commit (`max_locks_per_transaction`), so start many thousands in chunks.
   */
  readonly whenExists?: 'refuse' | 'replace' | 'keepTime' | 'latest' | undefined
}

export const START_OPTIONS: OptionTable<StartOptions, 'delayMaxMs'> = /* @__PURE__ */ new OptionTable(() => ({
  delayMs: duration(0, 315_360_000_000, 0),
  delayMaxMs: duration(0, 315_360_000_000, undefined),
  headStartMs: duration(0, HEAD_START_MAX_MS, 0),
  whenExists: choice(['refuse', 'replace', 'keepTime', 'latest'], 'refuse'),
}))

export interface StartSettings {
  readonly delayMs: number
  /** When a job that this one replaces is due, milliseconds; null keeps its due time; undefined = nothing is replaced. */
  readonly replaceInMs?: number | null | undefined
  readonly latest: boolean
  /** As in `NewJob`. */
  readonly headStartMs?: number | undefined
  readonly delayMaxMs?: number | undefined
}

export function startSettings(options: StartOptions): StartSettings {
  const { delayMs, delayMaxMs, headStartMs, whenExists } = START_OPTIONS.read('start', options)
  if (delayMaxMs !== undefined && whenExists !== 'latest' && whenExists !== 'replace')
    throw new TypeError("start: delayMaxMs needs whenExists: 'latest' or 'replace', because only those postpone a job")
  if (delayMaxMs !== undefined && delayMaxMs < delayMs)
    throw new TypeError('start: delayMaxMs must be at least delayMs')
  const replaceInMs = { refuse: undefined, replace: delayMs, keepTime: null, latest: undefined }
  return {
    delayMs,
    replaceInMs: replaceInMs[whenExists],
    latest: whenExists === 'latest',
    headStartMs: headStartMs || undefined,
    delayMaxMs,
  }
}
