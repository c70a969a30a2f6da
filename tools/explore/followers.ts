/**
 * Followers: the values of `op.emit` that a follower of each job ends with, and those that it has twice after a broken stream.
 *
 * @module
 */

import type { OutputRow } from '../../src/contracts/store/job/output.ts'
import { knownKeyRings } from '../../src/domain/job/encryption/known-key-rings.ts'
import { decryptedOutput } from '../../src/domain/job/encryption/owner-engine.ts'
import { type Entry, Reader } from '../../src/domain/job/follow/reader.ts'
import type { Engine } from '../../src/domain/operation/engine.ts'
import { pagesOf } from '../../src/domain/stored/output-pages.ts'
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
  const outputs: JobOutput[] = []
  for (const [id, kind] of kinds) {
    const values = await valuesOf(engine, id)
    if (broken?.effect.operationId === id && comeAgain(values, broken)) {
      const { name, place } = broken.effect
      const cure = 'Let `call` throw when its stream breaks, and retry or fall back outside of it.'
      findings.add(`A follower ends with the first values of "${name}" twice. ${cure}`, place)
    }
    if (values.length > 0) outputs.push({ kind, values: values.map(({ value }) => JSON.parse(value) as unknown) })
  }
  return outputs
}

async function valuesOf(engine: Engine<unknown>, id: string): Promise<Value[]> {
  const reader = new Reader(0)
  let values: Value[] = []
  for await (const page of pagesOf(engine.store.jobs, id)) {
    for (const entry of reader.entries({ ...page, rows: page.rows.map((row) => opened(engine, row, id)) })) {
      if (entry.type === 'output') values.push(entry)
      if (entry.type === 'reset') values = values.filter(({ step }) => step !== entry.step)
    }
  }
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
