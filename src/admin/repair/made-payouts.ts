/**
 * Made payouts: the sentences of a cancel about money that has left, which a compensation may not bring back.
 *
 * @module
 */

import type { StepRecord } from '../../contracts/store/job/job-store.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { directionIn } from '../../domain/payment/facts.ts'
import { BELOW_MARK, FINAL_MARK, hasMark, PASSED_MARK } from '../../domain/stored/marks.ts'
import { plainText } from '../evidence/duplicate-id-check.ts'
import { CANNOT_BE_CANCELLED } from './notices.ts'

/** The dry run of a bulk cancel names so many operations, and reads so many at once. */
const NAMED_MAX = 20

/** Empty for an operation without a payout or a final step. */
export async function payoutLines<Tx>(engine: Engine<Tx>, id: string): Promise<string[]> {
  const steps = await engine.store.jobs.steps(id, { mayLeaveOut: true, mayBeStale: true })
  const lines = steps.flatMap((step) => lineOf(engine, id, step) ?? [])
  if (hasMark(steps, PASSED_MARK)) return [...lines, CANNOT_BE_CANCELLED]
  if (lines.length > 0) lines.push('Check that its compensation does not also give that money back to its owner.')
  if (hasMark(steps, FINAL_MARK)) lines.push('It has begun a final step. If that takes effect, a cancel is void.')
  if (hasMark(steps, BELOW_MARK))
    lines.push(
      'A child has begun a final step. If that takes effect, a cancel parks this operation, and compensates nothing.',
    )
  return lines
}

/** Collects the same for the operations of a bulk cancel. */
export class MadePayouts<Tx> {
  readonly #engine: Engine<Tx>
  readonly #named: string[] = []
  #count = 0

  constructor(engine: Engine<Tx>) {
    this.#engine = engine
  }

  async add(ids: readonly string[]): Promise<void> {
    for (let from = 0; from < ids.length; from += NAMED_MAX) {
      const read = async (id: string) => ({ id, lines: await payoutLines(this.#engine, id) })
      for (const { id, lines } of await Promise.all(ids.slice(from, from + NAMED_MAX).map(read))) {
        if (lines.length > 0 && ++this.#count <= NAMED_MAX) this.#named.push(`${id}: ${lines.join(' ')}`)
      }
    }
  }

  get lines(): readonly string[] {
    const more = this.#count - NAMED_MAX
    return more > 0 ? [...this.#named, `${more} more have a payout or a final step.`] : this.#named
  }
}

/** It leaves the amount out, which not every operator may see. */
function lineOf<Tx>(engine: Engine<Tx>, id: string, { name, state, effect, verdict }: StepRecord): string | undefined {
  if (state !== 'done' || effect?.facts === undefined || verdict === 'settled') return undefined
  const facts = plainText(engine, name, { id, result: effect.facts }, 'facts')
  if (typeof facts !== 'string') return `The call "${name}" has been made. It is encrypted, and may be a payout.`
  return directionIn(facts) === 'out' ? `The payout "${name}" has been made.` : undefined
}
