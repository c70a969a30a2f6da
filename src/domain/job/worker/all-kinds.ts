/**
 * All kinds: the worker of `once.work`, whose kinds follow the definitions.
 *
 * @module
 */

import type { Engine } from '../../operation/engine.ts'
import { type DefinedKind, definedKind } from '../kind.ts'
import { nameOfWorker, workerOf } from './create-worker.ts'
import { definitionsOf } from './definitions.ts'
import type { WorkerSettings } from './options.ts'
import type { Worker } from './worker-type.ts'

export function workerOfAllKinds<Tx>(engine: Engine<Tx>, settings: WorkerSettings): Worker {
  const { registry } = engine
  const definitions = definitionsOf(engine)
  const { wakeups } = definitions
  let kinds: ReadonlyMap<string, DefinedKind<Tx>> | undefined
  definitions.onKinds = () => {
    kinds = undefined
    wakeups.notify()
  }
  const current = () => {
    if (kinds !== undefined) return kinds
    kinds = kindsToTake(engine)
    // `once.health` and the row of the process show this name.
    Object.assign(registry.parts.find(({ part }) => part === worker) ?? {}, { name: nameOfWorker(kinds) })
    return kinds
  }
  const worker = workerOf(engine, wakeups, current, settings, registry)
  return worker
}

function kindsToTake<Tx>(engine: Engine<Tx>): Map<string, DefinedKind<Tx>> {
  const { reporter } = engine
  const definitions = definitionsOf(engine)
  const kinds = new Map<string, DefinedKind<Tx>>()
  const formers = new Map<string, DefinedKind<Tx> | undefined>()
  for (const [name, { kind: given, isRepeated }] of definitions.kinds) {
    const kind = definedKind<Tx>(given())
    const { former } = kind
    // An event that was held before two routes got their scopes may belong to either.
    if (former) formers.set(former.name, formers.has(former.name) ? undefined : former)
    // A second worker would exceed the `concurrency` of the first, and keep failures from its callbacks.
    if (definitions.isServed(name)) continue
    if (isRepeated) reporter.report('defined-twice', definedTwice(`The kind "${name}"`))
    kinds.set(name, kind)
  }
  for (const [name, former] of formers) {
    if (former && !definitions.kinds.has(name) && !definitions.isServed(name)) kinds.set(name, former)
  }
  return kinds
}

export function definedTwice(subject: string): string {
  return `${subject} is defined twice, and once.work() runs only the later one. Unless the code was reloaded, rename one`
}
