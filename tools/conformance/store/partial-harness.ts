/**
 * The harness of a store that lacks parts or has traits. The store itself decides which cases apply.
 *
 * @module
 */

import type { PartialStore } from '../../../src/contracts/store/partial-store.ts'
import { lackOf } from './features.ts'
import type { OpenStore, StoreHarness } from './harness.ts'

/** Only the cases of a part call its helpers, so a harness may leave the others out. */
export interface OpenPartialStore<Tx>
  extends Pick<OpenStore<Tx>, 'write' | 'count' | 'close'>,
    Partial<Omit<OpenStore<Tx>, 'store' | 'write' | 'count' | 'close'>> {
  readonly store: PartialStore<Tx>
}

export interface PartialHarnessOptions<Tx> {
  /** A store like those of `open`. Only its members and traits are read, so it needs no connection. */
  readonly sample: PartialStore<Tx>
  /** A reason to skip the cases that need `clock` or `own-clock`. Default: none is skipped. */
  readonly lacks?: ((need: string) => string | undefined) | undefined
  /** A fresh, migrated, empty store; the caller closes it. */
  open(): Promise<OpenPartialStore<Tx>>
}

/** Makes the harness for a store that lacks parts or has traits. */
export function partialHarness<Tx>(options: PartialHarnessOptions<Tx>): StoreHarness<Tx> {
  return {
    lacks: (need) => options.lacks?.(need),
    storeLacks: (feature) => lackOf(options.sample, feature),
    open: async () => (await options.open()) as OpenStore<Tx>,
  }
}
