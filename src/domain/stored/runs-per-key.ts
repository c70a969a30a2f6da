/**
 * Rules for the runs that `latest` stores for one key (../../contracts/store/job/runs-per-key.ts): their ids, and their facts.
 *
 * @module
 */

import type { RunFacts } from '../../contracts/store/job/runs-per-key.ts'
import { randomUUID } from '../../shared/crypto.ts'

/** 56 bits. Locks are named by the first 64, so a run does not share the lock of its key. */
const SHARED_CHARS = 16

/** The id for a later run of `latest`. It begins like the id of its key, by which `erase` finds it. No random UUID has the 0. */
export function newRunId(keyId: string): string {
  const random = randomUUID()
  return `${keyId.slice(0, SHARED_CHARS)}${random.slice(SHARED_CHARS, 19)}0${random.slice(20)}`
}

export function isRunOf(id: string, keyId: string): boolean {
  return id === keyId || (id.startsWith(keyId.slice(0, SHARED_CHARS)) && mayBeLaterRun(id))
}

/** Also true for one in 16 ids of keys. */
export function mayBeLaterRun(id: string): boolean {
  return id[19] === '0'
}

/** The lowest and the highest id that a run of this key can have. */
export function runIdsOf(keyId: string): readonly [string, string] {
  const start = keyId.slice(0, SHARED_CHARS)
  return [`${start}00-0000-000000000000`, `${start}ff-ffff-ffffffffffff`]
}

/** The member `run` of a job. Most jobs have no such facts, and do not get it. */
export function withRunFacts(facts: RunFacts): { readonly run: RunFacts } | undefined {
  const { hasRuns, compensates, compensatesEarly, replacedBy } = facts
  const hasFacts = hasRuns === true || compensates === true || compensatesEarly === true || replacedBy !== undefined
  return hasFacts ? { run: { hasRuns, compensates, compensatesEarly, replacedBy } } : undefined
}
