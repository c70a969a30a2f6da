/**
 * Links: the jobs and events of one transaction, as its record or step stores them. ../../admin/timeline/linked-records.ts reads them.
 *
 * A job names its starter in `startedBy`: the id of an operation, or the id of a message as a JSON string. An event is deleted
 * when it is published, so its id leads back: it begins like the id of its operation.
 *
 * @module
 */

import type { OutboxRow } from '../../contracts/store/outbox/outbox-store.ts'

/** The name is a kind or a topic. */
export type Link = readonly [id: string, name: string]

/** Stored as JSON. Later releases may append members. */
export type Links = readonly [jobs: readonly Link[], events: readonly Link[], omitted: number]

/** What the jobs store that a work starts (../job/family/cause.ts). */
export interface Cause {
  readonly startedBy?: string | undefined
  /** As in `Family`. */
  readonly causes: string
  /** The id of the leased operation whose step it is. */
  readonly stepOf?: string | undefined
  /** It may have run in a window that a restore has lost. */
  readonly isInDoubt?: boolean | undefined
}

/** It is asked only if the work starts a job. */
export interface CauseSource {
  cause?(): Cause
  /** The job is one of a refund kind. */
  startsRefund?(): void
}

/** Of jobs, and of events. */
export const LINKS_MAX = 20

interface Linking {
  readonly id: string | undefined
  readonly jobs?: readonly Link[] | undefined
  readonly rows?: readonly OutboxRow[] | undefined
}

export function storedLinks(work: Linking | undefined, rows: readonly OutboxRow[]): string | undefined {
  if (work?.id === undefined || (rows.length === 0 && work.jobs === undefined && work.rows === undefined)) return
  const { jobs = [] } = work
  const added = work.rows?.concat(rows) ?? rows
  const events = added.slice(0, LINKS_MAX).map(({ id, topic }): Link => [id, topic])
  const omitted = Math.max(0, jobs.length - LINKS_MAX) + added.length - events.length
  return JSON.stringify([jobs.slice(0, LINKS_MAX), events, omitted] satisfies Links)
}

/**
 * For one job of a batch, to which all started jobs belong. If they are too many, each job of the batch links another part of them.
 *
 * @param place - Of the job in its batch, from 0 to 1.
 */
export function sharedLinks(jobs: readonly Link[], place: number): string {
  const omitted = Math.max(0, jobs.length - LINKS_MAX)
  const from = Math.min(Math.round(place * jobs.length), omitted)
  return JSON.stringify([jobs.slice(from, from + LINKS_MAX), [], omitted] satisfies Links)
}
