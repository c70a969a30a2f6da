/**
 * Store contract: everything that must be durable and decided by one database.
 *
 * @module
 */

import type { Reporter } from '../../shared/reporter.ts'
import type { MoveStore, Restore, RestorePlan } from './admin/after-database-move.ts'
import type { BulkStore } from './admin/bulk.ts'
import type { CallFinder } from './admin/call-finder.ts'
import type { CallStore } from './admin/compared-calls.ts'
import type { Check } from './admin/doctor-checks.ts'
import type { Eraser } from './admin/eraser.ts'
import type { Finder } from './admin/finder.ts'
import type { Inspector } from './admin/inspector.ts'
import type { JobPages } from './admin/job-pages.ts'
import type { LostCommits } from './admin/lost-commits.ts'
import type { ContentStore } from './admin/message-contents.ts'
import type { HistoryStore } from './admin/outbox-history.ts'
import type { RepairStore } from './admin/repair.ts'
import type { EvidenceStore } from './admin/repair-evidence.ts'
import type { Wiper } from './admin/test-data-wiper.ts'
import type { Act } from './admin-act.ts'
import type { InboxStore } from './inbox/inbox-store.ts'
import type { JobStore } from './job/job-store.ts'
import type { MigrateOptions, MigrationReport } from './migration.ts'
import type { OperationStore } from './operation/operation-store.ts'
import type { RouteStore } from './operation/route-name-store.ts'
import type { ReferenceStore } from './operation/url-reference-store.ts'
import type { OutboxStore } from './outbox/outbox-store.ts'
import type { ControlStore } from './pauses-and-limits.ts'
import type { ProcessStore } from './process-rows.ts'
import type { RepeatStore } from './repeat-counts.ts'
import type { ProgressStore } from './stream-and-schedule-progress.ts'
import type { StoreTraits } from './traits.ts'

/** A store with all parts; ./partial-store.ts has the type for fewer. `Tx` is the user's own handle type, which every callback gets as `tx`. */
export interface Store<Tx> {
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
  readonly jobs: JobStore<Tx>
  readonly progress: ProgressStore<Tx>
  /** Absent in stores written for release 0.1.0, whose references show the record's id. */
  readonly references?: ReferenceStore | undefined
  /** Absent in stores written for release 0.1.0, where a renamed route forgets its keys. */
  readonly routes?: RouteStore | undefined
  /** Loads the read-only questions of operators. Without it, `list` says that it is incomplete. */
  inspector?(): Promise<Inspector>
  /** Loads the searches of `once.admin.find`. Without it, an operation is found only by its exact name. */
  finder?(): Promise<Finder>
  /** @internal Loads the search by references and providers' ids. */
  callFinder?(): Promise<CallFinder>
  /** Loads the checks of `doctor`, of which one must have the name `schema`. Without it, `doctor` calls `check`. */
  checks?(): Promise<readonly Check[]>
  /** Loads the rows of processes. Without it, processes write none. */
  processes?(): Promise<ProcessStore>
  /** @internal Loads the pauses. Without it, `once.admin.pause` is refused. */
  controls?(): Promise<ControlStore>
  /** Loads the counts of repeats. Without it, none are recorded, and a timeline says so. */
  repeats?(): Promise<RepeatStore>
  /** The store's time, milliseconds since 1970, if it is known without a question to a server. Default: the process clock. */
  readonly nowMs?: (() => number) | undefined
  /** Loads the statements of `once.admin.erase`, which is refused without them. */
  eraser?(): Promise<Eraser>
  /** Loads the questions that come before a repair. Without it, `ifVersion` is refused and `resolve` compares less. */
  evidence?(): Promise<EvidenceStore>
  /** Loads the pages and acts of `once.admin.bulk`, which takes only the quarantine of the inbox without them. */
  bulk?(): Promise<BulkStore>
  /** @internal Loads the pages of `once.admin.jobs`, which is refused without them. */
  jobPages?(): Promise<JobPages>
  /** Loads the statements of `once.admin.compare`, which is refused without them. */
  calls?(): Promise<CallStore>
  /** Loads the reading of messages and its audit. Without it, only the quarantine of the inbox can be read, with a warning. */
  contents?(): Promise<ContentStore>
  /** Loads the statements of `once.admin.published` and `resend`, which are refused without them. */
  history?(): Promise<HistoryStore>
  /** Loads the deletion for `resetData` of tests, which is refused without it. */
  wiper?(): Promise<Wiper>
  /** @internal Loads the list of lost commits. Without it, none are listed. */
  lostCommits?(): Promise<LostCommits>
  /** If handlers hold all connections: sentences for a warning, which name them and the next step. */
  shortage?(): string | undefined
  /** @internal If a further transaction would wait for a connection: how many may run at once. */
  fullAt?(): number | undefined
  /** @internal A request got its connection too late. */
  callerLeft?(): void
  /** @internal Takes the reporter for warnings of the store's own background work. */
  reportTo?(reporter: Reporter): void
  /** Absent in stores written for release 0.1.0, whose acts cannot be undone. */
  readonly repairs?: RepairStore | undefined
  /** Absent in stores whose data cannot be moved or copied. */
  readonly moves?: MoveStore | undefined
  /** @internal For a store without `moves`. */
  readonly restored?: ((act: Act, restore: Restore) => Promise<RestorePlan>) | undefined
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
