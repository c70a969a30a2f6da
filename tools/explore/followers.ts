/**
 * Followers: the values of `op.emit` that a follower of each job ends with, and those that it has twice after a broken stream.
 *
 * @module
 */

import { OUTPUT_ROW, type OutputRow } from '../../src/contracts/store/job/output.ts'
import { type Entry, Feed, Place } from '../../src/domain/job/follow/feed.ts'
import { knownKeyRings } from '../../src/domain/job/known-key-rings.ts'
import { decryptedOutput } from '../../src/domain/job/owner-engine.ts'
import type { Engine } from '../../src/domain/operation/engine.ts'
import { idAfter } from '../../src/domain/stored/output-rows.ts'
import { hasKeyOf, isEncrypted } from '../../src/encryption/text.ts'
import type { Effect } from './activities.ts'
import type { Findings } from './findings.ts'
import type { JobOutput } from './options.ts'

type Value = Extract<Entry, { type: 'output' }>

export interface BrokenStream {
  readonly effect: Effect
  readonly atMs: number
}

/** @param kinds - By the id of the job. */
export async function followJobs(
  engine: Engine<unknown>,
  kinds: ReadonlyMap<string, string>,
  broken: BrokenStream | undefined,
  findings: Findings,
): Promise<JobOutput[]> {
  const jobs = [...kinds].map(([id, kind]) => ({ kind, feed: new Feed(id, (row) => opened(engine, row, id)) }))
  if (jobs.length === 0) return []
  const pages = await engine.store.jobs.output(jobs.map(({ feed }) => ({ id: feed.id, after: OUTPUT_ROW })))
  for (const [at, page] of pages.entries()) jobs[at]?.feed.take(page)
  return jobs.flatMap(({ kind, feed }) => {
    const values = valuesOf(feed)
    if (broken?.effect.operationId === feed.id && comeAgain(values, broken)) {
      const { name, place } = broken.effect
      const cure = 'Let `call` throw when its stream breaks, and retry or fall back outside of it.'
      findings.add(`A follower ends with the first values of "${name}" twice. ${cure}`, place)
    }
    return values.length === 0 ? [] : { kind, values: values.map(({ value }) => JSON.parse(value) as unknown) }
  })
}

function valuesOf(feed: Feed): Value[] {
  const place = new Place(feed, 0)
  const values: Value[] = []
  for (let list = place.next(); list.length > 0; list = place.next())
    values.push(...list.filter((entry) => entry.type === 'output'))
  return values
}

/** Equal values prove nothing, because a text repeats its words. These have outlived their stream, and then come again in the same order. */
function comeAgain(values: readonly Value[], { effect, atMs }: BrokenStream): boolean {
  const firstAfter = idAfter(0, atMs)
  const before = values.filter(({ id, step }) => id < firstAfter && step === effect.storedName)
  const after = values.filter(({ id }) => id >= firstAfter)
  return before.length > 0 && linesOf(after).includes(linesOf(before))
}

const linesOf = (values: readonly Value[]) => `\n${values.map(({ value }) => value).join('\n')}\n`

function opened(engine: Engine<unknown>, row: OutputRow, id: string): OutputRow {
  const { result } = row
  if (!isEncrypted(result)) return row
  const ring = [engine.ring, ...knownKeyRings(engine)].find((one) => one !== undefined && hasKeyOf(result, one))
  // After a rollback the release may lack the key.
  return ring === undefined ? { ...row, result: null } : decryptedOutput(row, id, ring)
}
