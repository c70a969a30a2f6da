/**
 * Store requirements: options of a route that its store cannot serve stop the start, not the first request.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { refuseWrongPartition, requirePart } from '../../domain/operation/missing-store-parts.ts'
import type { Policy } from '../policy.ts'

/** @throws {TypeError} naming the option. */
export function refuseBeyondStore<Req>(engine: Engine<unknown>, policy: Policy<Req>): void {
  const { where, run, transaction, partition, hasStatusPath } = policy
  if (run !== undefined) requirePart(engine.parts, `${where}: mode: 'run'`, 'jobs')
  if (transaction.whenExpired === 'keep') requirePart(engine.parts, `${where}: whenExpired: 'keep'`, 'jobs')
  if (policy.serializeBy !== undefined) requirePart(engine.parts, `${where}: serializeBy`, 'jobs')
  refuseWrongPartition(engine.traits, where, partition)
  if (hasStatusPath) refuseStatusByReference(engine, `${where}: statusPath`)
}

/** The status route would answer "not found" for operations that exist. @throws {TypeError} */
export function refuseStatusByReference({ traits }: Engine<unknown>, feature: string): void {
  if (traits.partitioned === true) {
    throw new TypeError(`${feature} cannot be used with a partitioned store, because a reference names no partition`)
  }
}
