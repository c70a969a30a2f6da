/**
 * Store contract: everything that must be durable and decided by one database.
 *
 * @module
 */

import type { Reporter } from '../../shared/reporter.ts'
import type { InboxStore } from './inbox/inbox-store.ts'
import type { InternalParts, Shipped } from './internal-parts.ts'
import type { JobStore } from './job/job-store.ts'
import type { MigrateOptions, MigrationReport } from './migration.ts'
import type { OperationStore } from './operation/operation-store.ts'
import type { RouteStore } from './operation/route-name-store.ts'
import type { ReferenceStore } from './operation/url-reference-store.ts'
import type { OutboxStore } from './outbox/outbox-store.ts'
import type { ProgressStore } from './stream-and-schedule-progress.ts'
import type { StoreTraits } from './traits.ts'

interface WithJobs {
  /** For `once.run`, kinds and workers. Only the stores of this package have it. */
  readonly jobs: Shipped
}

/** A store with all parts; ./partial-store.ts has the type for fewer. `Tx` is the user's own handle type, which every callback gets as `tx`. */
export interface Store<Tx> extends WithJobs {
  readonly name: string
  /** The same object for stores that can work in each other's transactions, on the same tables. Default: the store itself. */
  readonly identity?: object | undefined
  /** The name that commands need as `--schema`. Absent if they need none. */
  readonly schemaFlag?: string | undefined
  /** Default: those of PostgreSQL. */
  readonly traits?: StoreTraits | undefined
  readonly operations: OperationStore<Tx>
  readonly outbox: OutboxStore
  readonly inbox: InboxStore<Tx>
  readonly progress: ProgressStore<Tx>
  /** Without it, the reference of an operation shows its id. */
  readonly references?: ReferenceStore | undefined
  /** Without it, a renamed route forgets its keys. */
  readonly routes?: RouteStore | undefined
  /** The store's time, milliseconds since 1970, if it is known without a question to a server. Default: the process clock. */
  readonly nowMs?: (() => number) | undefined
  /** If handlers hold all connections: sentences for a warning, which name them and the next step. */
  shortage?(): string | undefined
  /** @internal If a further transaction would wait for a connection: how many may run at once. */
  fullAt?(): number | undefined
  /** @internal A request got its connection too late. */
  callerLeft?(): void
  /** @internal Takes the reporter for warnings of the store's own background work. */
  reportTo?(reporter: Reporter): void
  /** @internal If the check of a new server lasts: for how long the claims of this process have waited for it. */
  lastingCheckMs?(): number | undefined
  /** @internal A `once` that has called `reportTo` has closed. Never rejects. */
  signOff?(): Promise<void>
  /** Creates or updates the tables. Safe to call in several processes at once. */
  migrate(options?: MigrateOptions): Promise<MigrationReport>
  /**
   * Checks whether this release can work with the database.
   *
   * @param options.signal - The caller has given up, so the store may close a connection that does not answer.
   * @throws {OnceError} SCHEMA_MISSING, SCHEMA_NEWER, REPLICA_REFUSED, WRONG_ENVIRONMENT, STORE_UNAVAILABLE.
   */
  check(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>
}

/** @internal The build leaves this declaration out, so users see only the one above. */
export interface Store<Tx> extends InternalParts<Tx>, Partial<Shipped> {
  readonly jobs: JobStore<Tx> & Shipped
}
