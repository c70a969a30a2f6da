/**
 * The entries of a timeline.
 *
 * @module
 */

import type { UndoReference } from '../repair/undo.ts'

/** One thing that happened, or that happens next. */
export interface TimelineEntry {
  /** By the store's clock. Absent if the time is not stored, or cannot be known. */
  readonly atMs?: number | undefined
  /** What the entry is about. Later releases may add parts. */
  readonly part: 'request' | 'run' | 'job' | 'call' | 'event' | 'delivery' | 'act'
  /** A code for programs, such as `repeated`, `crashed`, `inDoubt` or `quarantined`. Later releases may add codes. */
  readonly event: string
  /** The id of the operation or message. */
  readonly id: string
  /** The route, kind of job, effect, topic or consumer. */
  readonly name?: string | undefined
  /** The entry stands for this many occurrences. */
  readonly count?: number | undefined
  /** An attempt of the operation has failed. The last one has the event `parked`. */
  readonly isFailure?: true | undefined
  /** The file and line of the error. */
  readonly place?: string | undefined
  readonly providerKey?: string | undefined
  /** Of a next step in the quarantine of the inbox: the id for `redriveMessages` and `discardMessages`. */
  readonly entryId?: string | undefined
  /** Of the next step `mayUndo`: the reference for `undo`. */
  readonly undo?: UndoReference | undefined
  /** A sentence for people. It quotes stored names and errors, but no payload; escape it before it is shown. */
  readonly text: string
  /** Of an entry that waits for a person: the words after `effectively-once`. They hold no text of users. */
  readonly commands?: readonly string[] | undefined
}

/** The past entries, oldest first, and the next steps. */
export interface Entries {
  readonly entries: readonly TimelineEntry[]
  readonly next: readonly TimelineEntry[]
  /** Sentences that name what this store or this set-up does not record. */
  readonly unrecorded: readonly string[]
}
