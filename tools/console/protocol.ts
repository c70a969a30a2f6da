/**
 * Protocol: the questions of the page in `console/`, and their answers. The page imports only types from the server.
 *
 * The console has one address, so it works under any path and behind any proxy. The query string selects the rest:
 * `?file=NAME` is a static file, and `?ask=NAME` is a POST with the header `effectively-once-console: 1`. Its body is JSON,
 * sent as `application/octet-stream`, which body parsers leave alone. Keys are therefore never in an access log.
 *
 * @module
 */

import type { AuditedAct, AuditFilter } from '../../src/admin/audit/audit.ts'
import type { BulkProgress } from '../../src/admin/bulk/batch-loop.ts'
import type { BulkItem, BulkReport } from '../../src/admin/bulk/bulk.ts'
import type { BulkAct, BulkFilter } from '../../src/admin/bulk/filter.ts'
import type { CompareOptions, CompareReport, Difference } from '../../src/admin/comparison/options-and-report-types.ts'
import type { StatementRow } from '../../src/admin/comparison/statement-row.ts'
import type { ShownOperation } from '../../src/admin/inspection/show.ts'
import type { ListedCall } from '../../src/admin/inspection/unaccounted-calls.ts'
import type { OrderMoney } from '../../src/admin/order-money.ts'
import type { ShownMessage } from '../../src/admin/reading/message.ts'
import type { SchedulesFilter } from '../../src/admin/repair/stored-schedules.ts'
import type { UndoReference } from '../../src/admin/repair/undo.ts'
import type { JobsFilter, JobsPage, ListedJob } from '../../src/admin/search/list-jobs.ts'
import type { Hit, Hits } from '../../src/admin/search/query.ts'
import type { Subject } from '../../src/admin/search/subjects.ts'
import type { TimelineEntry } from '../../src/admin/timeline/entry.ts'
import type { TimelineParent } from '../../src/admin/timeline/parents.ts'
import type { TimelineReference } from '../../src/admin/timeline/timeline.ts'
import type { AccountedRows } from '../../src/contracts/store/admin/compared-calls.ts'
import type { BacklogName, Standstill } from '../../src/contracts/store/admin/inspector.ts'
import type { HeldJobs } from '../../src/contracts/store/job/limits.ts'
import type { ProcessRow } from '../../src/contracts/store/process-rows.ts'
import type { SchedulesPage } from '../../src/domain/job/kind-schedules.ts'
import type { Finding } from '../../src/domain/standstill/finding.ts'
import type { Pausable, Pause } from '../../src/domain/standstill/pauses.ts'
import type { StateAdvice } from '../../src/domain/standstill/standstills.ts'
import type { StatementOptions } from '../statement/options.ts'
import type { Reading } from '../statement/read.ts'

/** The person who sends a request. */
export interface Person {
  /** For the audit log: 1 to 1,000 characters. */
  readonly name: string
  /** A viewer sees states and timelines. An operator also acts, reads payloads and compares statements. */
  readonly role: 'viewer' | 'operator'
}

type Nothing = Record<never, never>

/** Of the operations in an answer. */
export interface WithMoney {
  readonly money: readonly OrderMoney[]
}

/** Names the operations in an answer. */
export interface WithSubjects extends WithMoney {
  readonly subjects: readonly Subject[]
}

/** Questions of viewers and operators. Open pages repeat them, and the server shares their answers. */
export interface Reads {
  session: { given: Nothing; answer: Session }
  attention: { given: Nothing; answer: Attention }
  unaccounted: { given: Nothing; answer: readonly (ListedCall & WithMoney & { readonly order: string })[] }
  /**
   * `text` is any id, reference or key, a customer, or a customer and a key with white space between them. The answer's `money` has
   * the orders that the page tells in full.
   */
  search: { given: { text: string; after?: string | undefined }; answer: Hits }
  story: { given: TimelineReference; answer: Story }
  subject: { given: { id: string }; answer: WithSubjects }
  causes: { given: { of: BulkFilter['of'] }; answer: Causes }
  items: { given: { filter: BulkFilter; after?: string | undefined }; answer: Items }
  jobs: { given: Omit<JobsFilter, 'limit'>; answer: JobsPage & WithSubjects }
  schedules: { given: Omit<SchedulesFilter, 'limit'>; answer: SchedulesPage }
  system: { given: Nothing; answer: System }
  /** With `isEach`, the entries of a bulk act have a row each. */
  audit: { given: Omit<AuditFilter, 'limit'> & { isEach?: boolean | undefined }; answer: AuditPage }
}

/** Questions of operators only. */
export interface Acts {
  /** Audited. */
  operationData: { given: { id: string; reason: string }; answer: Revealed<ShownOperation | null> }
  /** Audited. A sender may number its messages, so `isEntry` says if `id` names an entry in the quarantine of the inbox. */
  messageData: {
    given: { id: string; isEntry?: boolean | undefined; reason: string }
    answer: Revealed<readonly ShownMessage[]>
  }
  /** Changes nothing. A `resolve` without a proof and a `finish` without a job give what is known so far. */
  preview: { given: { act: Act }; answer: Preview }
  /** `ticket` is random, and the same for each click in one dialog. `version` is that of the preview. */
  act: { given: { act: Act; reason: string; ticket: string; version: string | null }; answer: Acted }
  /** Ends the bulk act with this ticket, which then sends its report. False if it does not run in this process. */
  stop: { given: { ticket: string }; answer: { readonly isStopping: boolean } }
}

/** Questions of operators that are answered with one `RunUpdate` after the other. The work stops if the connection closes. */
export interface Runs {
  /** `counted` is the act on no more than the rows of `total`, and `command` is its command. A dry run has `named` for its sample. */
  bulk: {
    given: Bulk
    progress: BulkProgress
    answer: BulkReport & { readonly counted: Bulk; readonly command: string; readonly named?: WithSubjects | undefined }
  }
}

export type RunUpdate<Run extends keyof Runs> =
  | { readonly progress: Runs[Run]['progress'] }
  | { readonly answer: Runs[Run]['answer'] }
  | { readonly failure: Failure }

/** Questions of operators whose body is `given` as one line of JSON, followed by the bytes of a file. */
export interface Uploads {
  /** The page sends only the start of the file, with `isCut` if that is not all of it. */
  columns: { given: { options: StatementOptions; isCut: boolean }; answer: Columns }
  compare: { given: Comparing; answer: Compared }
}

/** The body of each answer that is not 200. */
export interface Failure {
  /** `absent`: the store lacks it. `unavailable`: the database does not answer. `invalid`: wrong input, or past a limit. */
  readonly kind: 'forbidden' | 'absent' | 'unavailable' | 'invalid' | 'failed'
  readonly message: string
  /** The option of a statement that settles it. */
  readonly option?: keyof StatementOptions | undefined
}

export interface Session extends Person {
  /** Of the package. */
  readonly version: string
  readonly uploadBytesMax: number
  /** Words for a shell that lead a command to the same data. The page adds them to each command. */
  readonly flags: string
}

export interface Attention extends WithSubjects {
  /** By the server's clock, which ages count from. Null while the first check runs, and the lists are then empty. */
  readonly checkedAtMs: number | null
  readonly standstills: readonly (Standstill & { /** The count is a lower bound. */ readonly isCut?: boolean })[]
  readonly findings: readonly Finding[]
  readonly advice: readonly StateAdvice[]
  readonly held: readonly HeldJobs[]
  /** Sentences that name what could not be checked. */
  readonly unchecked: readonly string[]
}

export interface Story extends WithMoney {
  /** Without data. Null for a message, and if nothing is stored. */
  readonly operation: ShownOperation | null
  readonly message: Hit | null
  /** Of the event that the job of a webhook keeps. */
  readonly eventType?: string | undefined
  readonly parents: readonly TimelineParent[]
  readonly entries: readonly TimelineEntry[]
  /** `commands` are whole commands here. */
  readonly next: readonly (TimelineEntry & { readonly acts: readonly Act[] })[]
  readonly unrecorded: readonly string[]
  /** Possible for the named operation although no next step asks for them, such as `cancel`. */
  readonly acts: readonly Act[]
}

export interface Cause {
  /** Selects exactly this group, for `items` and `bulk`. It has `waiting`, `cause` and `exact`, and may have `consumer`, and `kind` or `topic`. */
  readonly filter: BulkFilter
  readonly count: number
  /** Not all rows of this group were read, so `count` is a lower bound. */
  readonly isCut: boolean
  /** Of waiting jobs: why the first of them does not run, if it is due or paused. Of waiting messages: their pause. */
  readonly why?: ListedJob['why']
  readonly oldestAtMs: number
  readonly lastError: string | null
  /** The counted rows by the file and line of their last error. */
  readonly places?: Readonly<Record<string, number>> | undefined
}

export interface Causes {
  /** Oldest first. */
  readonly causes: readonly Cause[]
  /** Not all rows were read, so a cause may be missing. */
  readonly isCut: boolean
}

export interface Items extends WithSubjects {
  readonly items: readonly BulkItem[]
  /** Set if more rows may match, also after a short or empty page. */
  readonly after?: string | undefined
}

/** Lines of a chart. */
export interface Series {
  readonly atMs: readonly number[]
  readonly lines: readonly { readonly name: string; readonly values: readonly (number | null)[] }[]
}

/** A member is null if the store lacks it. */
export interface System {
  /** Counts end at `countMax`. */
  readonly backlogs: readonly { readonly name: BacklogName; readonly oldestMs: number; readonly count?: number }[]
  readonly countMax: number
  readonly processes: readonly ProcessRow[] | null
  readonly lanes: readonly Lane[] | null
  readonly queues: readonly Queue[] | null
  readonly schedules: readonly Schedule[] | null
  readonly pauses?: readonly Pause[] | undefined
  /** Per minute, in the last hour, from the rows of processes. */
  readonly rates: Series | null
  /** Of each backlog that was not always empty, while a page was open: its count, and its oldest age in milliseconds. */
  readonly counts: Series
  readonly ages: Series
  /** Sentences that name what could not be read. */
  readonly unread: readonly string[]
}

export interface Lane {
  readonly lane: number
  /** Null if no relay holds the lane. */
  readonly leaseLeftMs: number | null
  /** Of its first pending event; null without one. */
  readonly oldestMs: number | null
}

export interface Queue {
  readonly name: string
  readonly ready?: number | undefined
  readonly unacknowledged?: number | undefined
  readonly consumers?: number | undefined
  readonly deadLetters?: number | undefined
}

export interface Schedule {
  readonly name: string
  /** 0 if no tick is late. */
  readonly lateMs: number
  readonly nextAtMs?: number | undefined
}

export interface AuditRow extends AuditedAct {
  readonly about?: TimelineReference | undefined
  /** Set if its dry run has found no obstacle. */
  readonly undo?: Act | undefined
  /** The row is the newest entry of a bulk act. `after` is the position of a page that begins with it. */
  readonly bulk?: { readonly count: number; readonly after: string | undefined } | undefined
}

export interface AuditPage extends WithSubjects {
  readonly entries: readonly AuditRow[]
  readonly after?: string | undefined
}

export interface Revealed<Data> {
  readonly data: Data
  /** Set if the audit log could not be written. */
  readonly notice?: string | undefined
}

/** An act on one operation, call or message. Texts are as a person has typed them. */
export type Act =
  | {
      readonly act: 'resolve'
      readonly id: string
      /** Absent for the whole operation. */
      readonly effect?: string | undefined
      readonly proof?: 'found' | 'notApplied' | undefined
      /** JSON text. */
      readonly result?: string | undefined
      readonly againstEvidence?: boolean | undefined
    }
  /** With `isDelayed`, the page calls it "Run now". */
  | {
      readonly act: 'redrive'
      readonly id: string
      readonly isDelayed?: boolean | undefined
      readonly override?: boolean | undefined
    }
  /** `value` is JSON text. */
  | { readonly act: 'signal'; readonly id: string; readonly name: string; readonly value?: string | undefined }
  | { readonly act: 'acceptChanged'; readonly id: string; readonly override?: boolean | undefined }
  | { readonly act: 'cancel'; readonly id: string; readonly resend?: boolean | undefined }
  | {
      readonly act: 'finish'
      readonly id: string
      readonly job?: string | undefined
      /** JSON text. */
      readonly payload?: string | undefined
      readonly status?: string | undefined
      /** The person has confirmed a kind that is not known. */
      readonly isKindRight?: boolean | undefined
    }
  | {
      readonly act: 'redriveMessage' | 'discardMessage'
      readonly box: 'outbox' | 'inbox'
      readonly id: string
      readonly override?: boolean | undefined
    }
  | { readonly act: 'account'; readonly providerKey: string }
  | { readonly act: 'accountForJob'; readonly id: string }
  /** `rows: null` is its undo. */
  | ({ readonly act: 'accountForRows' } & AccountedRows)
  | { readonly act: 'undo'; readonly of: UndoReference }
  | PauseAct

export interface PauseAct extends Pausable {
  readonly act: 'pause' | 'resume'
  /** As it was typed. Absent for a pause without an end. */
  readonly minutes?: string | undefined
}

export interface Preview {
  /** The names of the operation, call or message, by their labels. */
  readonly subject: Readonly<Record<string, string | undefined>>
  /** The dry run: sentences on what the act would do. */
  readonly effect: readonly string[]
  /** Sentences on what is known about its subject, and on what could not be compared. */
  readonly evidence: readonly string[]
  /** Reasons for which the act would be refused. */
  readonly objections: readonly string[]
  /** The member of the act that overrides the objections, if one does. */
  readonly override?: 'againstEvidence' | 'override' | 'isKindRight' | undefined
  /** A sentence on whether and until when it can be undone. */
  readonly undoing: string
  readonly version: string | null
  /** The same act in a POSIX shell, with WHY for the reason. */
  readonly command: string
}

export interface Acted {
  /** Of the function of `once.admin`, such as `resolved` or `changed`. */
  readonly answer: string
  readonly isDone: boolean
  /** Lines for a person. */
  readonly message: string
  readonly undo?: Act | undefined
}

export interface Bulk {
  readonly act: BulkAct | 'account'
  /** For `account` it has either the `effect` of listed calls, or the `kind` of refused jobs. */
  readonly filter: BulkFilter & { readonly effect?: string | undefined }
  /** For `account`: the entries that its dry run has counted. */
  readonly marks?: readonly string[] | undefined
  readonly resend?: boolean | undefined
  readonly override?: boolean | undefined
  /** Random, for `stop`. */
  readonly ticket?: string | undefined
  /** May be empty in a dry run. */
  readonly reason: string
  readonly dryRun?: boolean | undefined
  readonly limit?: number | undefined
  readonly perSecond?: number | undefined
}

export interface Columns {
  /** The names in the header, also if they cannot be used yet. */
  readonly header: readonly string[]
  /** Null after a `problem` with the header. */
  readonly reading: Reading | null
  /** The first few. */
  readonly rows: readonly StatementRow[]
  /** Of the rows that were read; null without dates. `clocksMs` has both on the clocks of `options.zone`, counted as UTC. */
  readonly period: {
    readonly firstAtMs: number
    readonly lastAtMs: number
    readonly clocksMs?: readonly number[] | undefined
  } | null
  readonly problem?: Failure | undefined
  /** Names of effects that recent operations have, as suggestions. */
  readonly effects: readonly string[]
}

export interface Comparing extends Pick<CompareOptions, 'fromMs' | 'toMs' | 'resultField' | 'sign' | 'edgeMs'> {
  readonly effect: string
  readonly fileName: string
  /** These ends are times on the clocks of `options.zone`, counted as UTC. */
  readonly zoned?: readonly ('fromMs' | 'toMs')[] | undefined
  readonly options: StatementOptions
}

export interface Compared extends Omit<CompareReport, 'differences'> {
  /** The first of each kind, so that a flood of one kind hides no other. */
  readonly differences: readonly (Difference & { readonly act?: Act })[]
  readonly reading: Reading
  /** For a download, with cells that stay text. `csvRows` is less than `total` past its limit. */
  readonly csv: string
  readonly csvRows: number
  readonly command: string
}
