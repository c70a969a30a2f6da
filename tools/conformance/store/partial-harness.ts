/**
 * The harness of a store that lacks parts or has traits. The store itself decides which cases apply.
 *
 * @module
 */

import type { PartialStore } from '../../../src/contracts/store/partial.ts'
import type { StoreTraits } from '../../../src/contracts/store/traits.ts'
import type { ConformanceCase } from '../case.ts'
import type { OpenStore, StoreHarness } from './harness.ts'

/** A part or trait that a case names in `requires`. */
export type StoreFeature =
  | ('outbox' | 'inbox' | 'jobs' | 'progress' | 'eraser' | 'repairs' | 'statement' | 'in')
  | ('exclusive' | 'detectsOtherPayload' | 'showsRunning' | 'batches' | 'provesNoCommit')
  | ('purges' | 'asksLate' | 'waitsForLocks')

type Offer = (store: PartialStore<unknown>, traits: StoreTraits) => unknown

const FEATURES: Readonly<Record<StoreFeature, Offer>> = {
  outbox: (store) => store.outbox,
  inbox: (store) => store.inbox,
  jobs: (store) => store.jobs,
  progress: (store) => store.progress,
  eraser: (store) => 'eraser' in store,
  repairs: (store) => store.repairs,
  statement: (store) => 'statement' in store.operations,
  in: (store) => 'claimIn' in store.operations,
  exclusive: (_, traits) => traits.exclusive ?? true,
  detectsOtherPayload: (_, traits) => traits.detectsOtherPayload ?? traits.exclusive ?? true,
  showsRunning: (_, traits) => traits.showsRunning ?? traits.exclusive ?? true,
  batches: (_, traits) => traits.batches ?? true,
  provesNoCommit: (_, traits) => traits.provesNoCommit ?? true,
  /** The opposites of `expiresItself`, `asksFirst` and `conflictsAtOnce`. */
  purges: (_, traits) => traits.expiresItself !== true,
  asksLate: (_, traits) => traits.asksFirst !== true,
  waitsForLocks: (_, traits) => traits.conflictsAtOnce !== true && traits.exclusive !== false,
}

export interface StoreCase extends ConformanceCase<StoreHarness> {
  readonly requires?: readonly StoreFeature[] | undefined
}

/** The cases, each of which requires these features too. */
export function requiring(features: readonly StoreFeature[], cases: readonly StoreCase[]): readonly StoreCase[] {
  return cases.map((each) => ({ ...each, requires: [...features, ...(each.requires ?? [])] }))
}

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

/** Makes the harness for a store that lacks parts or has traits. Choose its cases with `skipReason`. */
export function partialHarness<Tx>(options: PartialHarnessOptions<Tx>): StoreHarness<Tx> {
  const { sample } = options
  const offers: Readonly<Record<string, Offer>> = FEATURES
  return {
    lacks: (need) => options.lacks?.(need),
    storeLacks: (feature) =>
      offers[feature]?.(sample, sample.traits ?? {}) ? undefined : `the store "${sample.name}" lacks "${feature}"`,
    open: async () => (await options.open()) as OpenStore<Tx>,
  }
}
