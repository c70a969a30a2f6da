/**
 * Questions: finds the function for a question, and applies the role and the limits of its kind.
 *
 * @module
 */

import { createHash } from 'node:crypto'
import { PACKAGE_VERSION } from '../../src/shared/process-wide.ts'
import { bounded } from '../../src/shared/waiting.ts'
import { actReads, performers, runs } from './acts/index.ts'
import type { Body } from './body.ts'
import { FOR_VIEWERS } from './for-viewers.ts'
import { type Asking, type Read, Refusal } from './handler-types.ts'
import type { Attention, Reads, Session } from './protocol.ts'
import { stateReads } from './reads/index.ts'
import { SHARING, SharedReads, silence } from './shared-reads.ts'
import { UPLOAD_BYTES_MAX, uploads } from './statements/index.ts'

export const UPLOADS_MAX = 2
export const RUNS_MAX = 2
const ACT_MS = 2 * SHARING.answerMs
const CHECKING: Attention = {
  checkedAtMs: null,
  standstills: [],
  findings: [],
  advice: [],
  held: [],
  unchecked: [],
  money: [],
  subjects: [],
}

/** The answer to a question of `Runs`. The work starts with the call. */
export class Running {
  readonly work: (onProgress: (progress: object) => void) => Promise<unknown>

  constructor(work: Running['work']) {
    this.work = work
  }
}

/** Returns the function that answers the questions of one console. */
export function questions(flags: string): (name: string, asking: Asking, body: Body) => Promise<unknown> {
  const reads: { [Name in Exclude<keyof Reads, 'session'>]: Read<Name> } = { ...stateReads(), ...actReads }
  const acts = performers()
  const shared = new SharedReads()
  const uploading = atMost(UPLOADS_MAX, 'statements are being read')
  const running = atMost(RUNS_MAX, 'bulk acts are running')

  return async (name, asking, body) => {
    const { admin, person } = asking
    // Each function checks its own input.
    const given = (await body.given(has(uploads, name) ? UPLOAD_BYTES_MAX : undefined)) as never
    if (name === 'session')
      return { ...person, version: PACKAGE_VERSION, uploadBytesMax: UPLOAD_BYTES_MAX, flags } satisfies Session
    if (has(reads, name)) {
      const read = async () => reads[name](admin, given)
      const answer = await (name === 'attention'
        ? shared.get(name, read, CHECKING)
        : shared.get(keyOf(name, given), read))
      return person.role === 'operator' ? answer : FOR_VIEWERS[name](answer as never)
    }
    if (person.role !== 'operator')
      throw new Refusal('forbidden', 'Only an operator may do this, and you are a viewer.')
    if (has(uploads, name)) return await uploading(() => uploads[name](asking, given, body.rest(UPLOAD_BYTES_MAX)))
    if (has(runs, name)) {
      const ended = () => (given as { dryRun?: unknown }).dryRun === true || shared.forget()
      return new Running((onProgress) => running(() => runs[name](asking, given, onProgress).finally(ended)))
    }
    if (!has(acts, name)) throw new Refusal('invalid', 'The console does not know this question. Reload the page.')
    const acting: Promise<unknown> = acts[name](asking, given)
    const waited = await bounded(name === 'preview' ? acting : acting.finally(() => shared.forget()), ACT_MS)
    if (waited.kind === 'done') return waited.value
    throw silence(name === 'act' ? ' The act may still take effect: look at the audit log.' : '')
  }
}

/** A digest, because `given` may be large. */
function keyOf(name: string, given: object): string {
  return name + createHash('sha256').update(JSON.stringify(given)).digest('base64')
}

function has<Table extends object>(table: Table, name: string): name is keyof Table & string {
  return Object.hasOwn(table, name)
}

function atMost(countMax: number, doing: string): (work: () => Promise<unknown>) => Promise<unknown> {
  let count = 0
  return async (work) => {
    if (count >= countMax) throw new Refusal('invalid', `${countMax} ${doing} already. Try again when one has ended.`)
    count += 1
    try {
      return await work()
    } finally {
      count -= 1
    }
  }
}
