/**
 * Receivers: the kinds of one `createOnce`, by name. Kinds with one `exactScope` share their keys, so a caller may name a job through
 * another kind than its own. The job's own kind still decides about encryption, refunds and workers.
 *
 * @module
 */

import type { KeyRing } from '../../../encryption/key-ring.ts'
import type { Engine } from '../../operation/engine.ts'
import type { Naming } from '../naming/naming.ts'
import type { LeaseSettings } from '../options.ts'
import type { WorkerWakeups } from '../start/worker-wakeups.ts'

/** The kind whose jobs get the signals. */
export interface Receiving<Tx> {
  readonly engine: Engine<Tx>
  readonly wake: Pick<WorkerWakeups, 'notify' | 'notifySoon'>
  readonly kind: string
  readonly ring: KeyRing | undefined
  readonly naming: Naming
  readonly refunds: LeaseSettings['refunds']
}

export type Receiver = Pick<Receiving<unknown>, 'kind' | 'ring' | 'refunds'>

const receivers = /* @__PURE__ */ new WeakMap<object, Map<string, Receiver>>()

export function rememberReceiver<Tx>(receiving: Receiving<Tx>): void {
  receivers.getOrInsertComputed(receiving.engine.registry, () => new Map()).set(receiving.kind, receiving)
}

export function receiverOf<Tx>({ registry }: Engine<Tx>, kind: string): Receiver | undefined {
  return receivers.get(registry)?.get(kind)
}
