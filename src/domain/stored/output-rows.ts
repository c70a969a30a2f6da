/**
 * Output rows: the format of the memos that hold output (../../contracts/store/job/output.ts). Pure.
 *
 * Each entry has an id, and a row is named after its first one. Ids follow the clock, so that those of a new owner also exceed the
 * ones that a follower has seen before a fail-over lost their rows.
 *
 * A merged row keeps the name and the content of the last row that it replaces, and has the others in `earlier`. So a reader that is in
 * their middle finds it among the next rows.
 *
 * @module
 */

import type { NewStep } from '../../contracts/store/job/job-store.ts'
import { OUTPUT_ROW, type OutputRow } from '../../contracts/store/job/output.ts'
import { END_POSITION } from '../../contracts/store/job/signal.ts'

const ID_DIGITS = 16
const IDS_PER_MS = 1_000
const FORMAT = 1

/** A row ends with the value that exceeds this length. A follower that resumes reads one row again. */
export const ROW_LENGTH_MAX = 32_768

/** Each row repeats so much of the last value. */
export const LATEST_LENGTH_MAX = 500

/** A step and its next values, or without values the reset of that step. Null stands for the handler. */
export type Group = readonly [step: string | null, ...values: unknown[]]

/** A job's last row has all that its next owner needs. */
export interface OutputTotals {
  readonly rows: number
  readonly bytes: number
  /** The count and the digest of the handler's own values. */
  readonly handler: readonly [count: number, digest: string]
  /** The steps that have values and may lack their result, and whether their function has returned. */
  readonly open: readonly (readonly [step: string, hasReturned: boolean])[]
  /** The beginning of the last value, as JSON text, unless it is taken back. */
  readonly latest?: readonly [step: string | null, text: string] | undefined
  /** The limit is reached, so later values were dropped. */
  readonly isFull?: true | undefined
}

/** The entries that were written together. `previous` is as in `OutputContent`. */
export type Batch = readonly [firstId: number, previous: number, ...groups: Group[]]

export interface OutputContent {
  readonly earlier?: readonly Batch[] | undefined
  readonly groups: readonly Group[]
  /** Only of a job: the last id of the row before, or 0. */
  readonly previous?: number | undefined
  readonly totals?: OutputTotals | undefined
}

export function isOutput({ name }: { readonly name: string }): boolean {
  return name.startsWith(OUTPUT_ROW)
}

export function idAfter(lastId: number, nowMs: number): number {
  return Math.max(lastId + 1, Math.floor(nowMs) * IDS_PER_MS)
}

/** By the clock of its owner. */
export function writtenAtMs(row: { readonly name: string }): number {
  return Math.floor(firstIdOf(row) / IDS_PER_MS)
}

export function firstIdOf({ name }: { readonly name: string }): number {
  return Number(name.slice(OUTPUT_ROW.length))
}

/** One id after those of the entries marks the end of the row, so that a row without entries has one too. */
export function lastIdOf(firstId: number, entries: number): number {
  return firstId + entries
}

export function nameOfRow(firstId: number): string {
  return OUTPUT_ROW + String(firstId).padStart(ID_DIGITS, '0')
}

/** Its position is outside the handler's path. */
export function outputRow(firstId: number, content: string): NewStep {
  const name = nameOfRow(firstId)
  return { name, position: END_POSITION, type: 'memo', state: 'done', result: content, resultVersion: FORMAT }
}

/** @param row - Decrypted. */
export function contentOf({ result }: Pick<OutputRow, 'result'>): OutputContent {
  return result === null ? { groups: [] } : (JSON.parse(result) as OutputContent)
}

/** Oldest first. The last one is the row's own. */
export function batchesOf(
  row: Pick<OutputRow, 'name'>,
  { earlier = [], previous = 0, groups }: OutputContent,
): Batch[] {
  return [...earlier, [firstIdOf(row), previous, ...groups]]
}

export function entryCount(groups: readonly Group[]): number {
  return groups.reduce((count, group) => count + Math.max(1, group.length - 1), 0)
}
