/**
 * The methods of a kind for its stored schedules. ../schedule/stored/kind-methods.ts implements them.
 *
 * @module
 */

import type { Duration } from '../../shared/time-values.ts'
import type { ScopeInput } from '../operation/identity.ts'
import type { JobKey } from './naming/naming.ts'

export interface KindScheduleOptions<Payload> {
  /** Five fields as in crontab(5), or six with the seconds first. Give either `cron` or `everyMs`. */
  readonly cron?: string | undefined
  /** Interval in milliseconds. Ticks are multiples of it since 1970. 1_000 to 366 days. */
  readonly everyMs?: number | Duration | undefined
  /** Time zone of `cron`. Default `UTC`. */
  readonly timeZone?: string | undefined
  /** The payload of each job, as plain JSON data. The kind's `scope` finds the tenant in it. */
  readonly payload: Payload
  /**
   * The missed ticks that start: the `last` (default), `all`, or `none` that is over a minute late. If it is unset, the others are
   * listed, and a delay of under a minute misses no tick.
   */
  readonly catchUp?: 'all' | 'last' | 'none' | undefined
  /** If the job of the previous tick is unfinished: `beside` (default), `skip` or `replace`, as in `once.schedule`. */
  readonly overlap?: 'beside' | 'skip' | 'replace' | undefined
  /**
   * How far back to look for missed ticks, milliseconds. Default 30 days for the latest tick, and one day for the others of `all`;
   * 60_000 to 30 days.
   */
  readonly catchUpMaxMs?: number | Duration | undefined
}

/** A stored schedule is named by its key, or by `{ tenant, key }` if its kind has the option `scope`. A listed schedule serves too. */
export type ScheduleReference =
  JobKey | { readonly tenant: ScopeInput; readonly key: JobKey } | { readonly scope: ScopeInput; readonly key: string }

/** A stored schedule. Options that were not set are absent. Later releases add members. */
export interface ListedSchedule {
  readonly id: string
  readonly kind: string
  /** That of its jobs. */
  readonly scope: readonly string[]
  readonly key: string
  /** The version of the kind that has set it. Its jobs have this version. */
  readonly version: number
  readonly cron?: string | undefined
  readonly everyMs?: number | undefined
  readonly timeZone?: string | undefined
  readonly catchUp?: 'all' | 'last' | 'none' | undefined
  readonly overlap?: 'beside' | 'skip' | 'replace' | undefined
  readonly catchUpMaxMs?: number | undefined
  /** Its next tick, milliseconds since 1970. Null if it has ended, or if this process cannot read its times. */
  readonly nextAtMs: number | null
  /** The ticks that wait for `catch-up`, or for a worker after it. */
  readonly missed: number
  /** The name of the error, while it cannot start its job. */
  readonly failure?: string | undefined
  /** After `kind.unschedule`, while it has due or missed ticks. Only operators see such a schedule. */
  readonly isEnded?: true | undefined
}

export interface SchedulePaging {
  /** Schedules in the page. Default 100; 1 to 1_000. */
  readonly limit?: number | undefined
  /** The `after` of the page before. */
  readonly after?: string | undefined
}

export interface SchedulesPage<Listed = ListedSchedule> {
  readonly schedules: readonly Listed[]
  /** Absent in the last page. */
  readonly after?: string | undefined
}

export interface KindSchedules<Payload> {
  /**
   * Stores a schedule, or changes the one with this key and tenant. Every worker of the kind then starts a job for each tick, with the key
   * `key@instant`. Inside a guarded transaction it commits or rolls back with that transaction, like `start`.
   *
   * @remarks
   * New times count from this call. Ticks of the former times that are due by then still start, with the new payload.
   *
   * @throws {TypeError} The times cannot be read. A payload that `add` would refuse fails in the same way here.
   */
  schedule(key: JobKey, options: KindScheduleOptions<Payload>): Promise<'created' | 'changed' | 'unchanged'>
  /** Stops new ticks. Jobs that exist still run, due ticks still start, and missed ones stay listed. It joins a guarded transaction too. */
  unschedule(schedule: ScheduleReference): Promise<'removed' | 'notFound'>
  /** A page of the kind's stored schedules, or of those of one tenant. An unreadable `payload` is undefined, and `failure` says why. */
  schedules(
    filter?: SchedulePaging & { readonly tenant?: ScopeInput | undefined },
  ): Promise<SchedulesPage<ListedSchedule & { readonly payload: Payload | undefined }>>
  /** For a rotation of keys: encrypts the payloads of all the kind's stored schedules with the `current` key, and counts them. */
  reencryptSchedules(): Promise<{ readonly changed: number; readonly unreadable: number }>
}
