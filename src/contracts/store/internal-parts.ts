/**
 * Internal parts: only the stores of this package have these and `jobs`. The published types lack them, so any release may change them.
 *
 * @module
 */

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
import type { ControlStore } from './pauses-and-limits.ts'
import type { ProcessStore } from './process-rows.ts'
import type { RepeatStore } from './repeat-counts.ts'
import type { ScheduleStore } from './schedule-rows.ts'

/** The mark of a store of this package, and of its `jobs`. */
export interface Shipped {
  /** A plain member, so that a wrapper passes it on, and the package's copy for another module system reads it too. */
  readonly shippedBy: 'effectively-once'
}

/** @internal Marks the `jobs` of a store. A spread loses this mark, because it also loses the methods of a class. */
export function shippedJobs<Jobs extends object>(jobs: Jobs): Jobs & Shipped {
  return Object.defineProperty(jobs, 'shippedBy', { value: 'effectively-once', configurable: true }) as Jobs & Shipped
}

/** @internal */
export interface InternalParts<Tx = unknown> {
  /** Loads the schedules of `kind.schedule`, which is refused without them. */
  schedules?(): Promise<ScheduleStore<Tx>>
  /** Loads the read-only questions of operators. Without it, `list` says that it is incomplete. */
  inspector?(): Promise<Inspector>
  /** Loads the searches of `once.admin.find`. Without it, an operation is found only by its exact name. */
  finder?(): Promise<Finder>
  /** Loads the search by references and providers' ids. */
  callFinder?(): Promise<CallFinder>
  /** Loads the checks of `doctor`, of which one must have the name `schema`. Without it, `doctor` calls `check`. */
  checks?(): Promise<readonly Check[]>
  /** Loads the rows of processes. Without it, processes write none. */
  processes?(): Promise<ProcessStore>
  /** Loads the pauses. Without it, `once.admin.pause` is refused. */
  controls?(): Promise<ControlStore>
  /** Loads the counts of repeats. Without it, none are recorded, and a timeline says so. */
  repeats?(): Promise<RepeatStore>
  /** Loads the statements of `once.admin.erase`, which is refused without them. */
  eraser?(): Promise<Eraser>
  /** Loads the questions that come before a repair. Without it, `ifVersion` is refused and `resolve` compares less. */
  evidence?(): Promise<EvidenceStore>
  /** Loads the pages and acts of `once.admin.bulk`, which takes only the quarantine of the inbox without them. */
  bulk?(): Promise<BulkStore>
  /** Loads the pages of `once.admin.jobs`, which is refused without them. */
  jobPages?(): Promise<JobPages>
  /** Loads the statements of `once.admin.compare`, which is refused without them. */
  calls?(): Promise<CallStore>
  /** Loads the reading of messages and its audit. Without it, only the quarantine of the inbox can be read, with a warning. */
  contents?(): Promise<ContentStore>
  /** Loads the statements of `once.admin.published` and `resend`, which are refused without them. */
  history?(): Promise<HistoryStore>
  /** Loads the deletion for `resetData` of tests, which is refused without it. */
  wiper?(): Promise<Wiper>
  /** Loads the list of lost commits. Without it, none are listed. */
  lostCommits?(): Promise<LostCommits>
  /** Without it, `once.admin.undo` is refused. */
  readonly repairs?: RepairStore | undefined
  /** Absent in stores whose data cannot be moved or copied. */
  readonly moves?: MoveStore | undefined
  /** For a store without `moves`. */
  readonly restored?: ((act: Act, restore: Restore) => Promise<RestorePlan>) | undefined
}
