/**
 * Passed time: the test helper `passTime` ages jobs and leaves the database's clock alone. So a date has to come nearer by the time that its
 * job has passed. Outside of tests nothing is noted here.
 *
 * @module
 */

import { processWide } from '../../../shared/process-wide.ts'
import type { Engine } from '../../operation/engine.ts'

type Host = Pick<Engine<unknown>, 'flow'>

/** Milliseconds by store, and then by the id of a job. */
const stores = /* @__PURE__ */ processWide('passed time', () => new WeakMap<object, Map<string, number>>())

const keyOf = ({ flow }: Host): object => flow.origin?.store ?? flow

export function passedMs(engine: Host, id: string): number {
  return stores.get(keyOf(engine))?.get(id) ?? 0
}

/** @param ids - All unfinished jobs. The others are forgotten. */
export function notePassed(engine: Host, ids: readonly string[], ms: number): void {
  stores.set(keyOf(engine), new Map(ids.map((id) => [id, passedMs(engine, id) + ms])))
}

/** A job that a step starts, such as that of the next month, lives in the time of that step. */
export function inheritPassed(engine: Host, id: string, parentId: string | undefined): void {
  const passed = stores.get(keyOf(engine))
  if (parentId !== undefined && passed?.has(id) === false) passed.set(id, passed.get(parentId) ?? 0)
}
