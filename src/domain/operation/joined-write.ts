/**
 * Joined write: a write without an answer, which commits with the guarded transaction around its caller, or else by itself.
 *
 * @module
 */

import { admitLateCall, joinedOf, workInOwnStore } from '../transaction/current-work.ts'
import type { Engine } from './engine.ts'
import { writeJoined } from './optional-store-methods.ts'

/** @param writerOf - Checks the caller's arguments, and returns the write. */
export function joinedWrite<Tx>(
  engine: Engine<Tx>,
  name: string,
  writerOf: () => (tx?: Tx) => Promise<unknown>,
  afterCommit: () => void = () => {},
): Promise<void> {
  const own = workInOwnStore(engine)
  const work = own?.open === true ? own : undefined
  const call = async (turn?: Promise<unknown>): Promise<void> => {
    const write = writerOf()
    await (turn ?? admitLateCall(own, name))
    if (work === undefined) return await write().then(afterCommit)
    const [tx, { postponed }] = [work.tx as Tx, joinedOf(work)]
    // It must not overtake a postponed write about the same thing.
    const isWritten =
      postponed.length === 0 && (await writeJoined(engine.store, tx, (on) => write(on).then(() => true)))
    if (!isWritten) postponed.push(async () => void (await write(tx)))
  }
  return work === undefined ? call() : joinedOf(work).run(call, { name, isMade: () => true, afterCommit })
}
