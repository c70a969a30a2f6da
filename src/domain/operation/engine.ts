/**
 * Engine: the state that every flow of one `createOnce` shares.
 *
 * @module
 */

import type { Store } from '../../contracts/store/store.ts'
import type { StoreTraits } from '../../contracts/store/traits.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import type { FingerprintSecrets } from '../../fingerprint/stored.ts'
import { processWide } from '../../shared/process-wide.ts'
import type { Reporter } from '../../shared/reporter.ts'
import type { Registry } from '../../shared/running-parts.ts'
import type { OutboxLimits } from '../outbox/options.ts'
import type { RowTimer } from '../process/timer.ts'
import type { Repeats } from '../repeat/report-repeats.ts'
import type { Horizons } from '../retention/retry-horizon-check.ts'
import type { DelayedCheck } from '../standstill/delayed-unclaimed-work-check.ts'
import type { FlowHost } from '../transaction/run-transaction.ts'
import type { ActiveRuns } from './active-runs.ts'
import type { InFlight } from './in-flight.ts'
import type { Parts } from './missing-store-parts.ts'
import type { NamedCounts } from './route-counts.ts'

export interface Engine<Tx> {
  /** With stand-ins for the parts that `parts` lists as missing. */
  readonly store: Store<Tx>
  readonly parts: Parts
  readonly traits: StoreTraits
  readonly secrets: FingerprintSecrets | undefined
  /** `secrets` of createOnce, without those that are derived from encryption keys. */
  readonly givenSecrets: FingerprintSecrets | undefined
  /** `encryption` of createOnce. With it, `store` encrypts and decrypts (../encrypted/store.ts). */
  readonly ring: KeyRing | undefined
  /** Largest encoded outcome, bytes. */
  readonly outcomeBytesMax: number
  readonly jobPayloadBytesMax: number
  readonly weakKeys: 'report' | 'refuse' | 'allow'
  readonly outboxLimits: OutboxLimits
  readonly flow: FlowHost
  readonly inFlight: InFlight
  readonly runs: ActiveRuns
  readonly registry: Registry
  readonly reporter: Reporter
  readonly followUp: { readonly jobs: DelayedCheck; readonly outbox: DelayedCheck }
  readonly horizons: Horizons
  /** `name` is the route without the values of a mount path, which may name a tenant. */
  readonly routeCounts: Map<string, NamedCounts>
  readonly rows: RowTimer
  readonly repeats: Repeats
  /** `checked`: a `migrate`, `check` or `close` has begun, so routes need not check the tables at their start. */
  readonly tables: { checked: boolean; checkedByRoutes: boolean }
  /** Set on a copy, for transactions that run no code of the application. */
  readonly isOwnWork?: boolean
}

const engines = /* @__PURE__ */ processWide('engines', () => new WeakMap<object, Engine<unknown>>())

/** Remembers the engine of an object that the application holds. */
export function lendEngine<Tx>(once: object, engine: Engine<Tx>): void {
  engines.set(once, engine)
}

/**
 * The engine of an object from `createOnce`.
 *
 * @throws {TypeError} for anything else.
 */
export function engineOf<Tx>(where: string, once: object): Engine<Tx> {
  const engine = typeof once === 'object' && once !== null ? engines.get(once) : undefined
  if (engine === undefined) {
    const hint = 'if createOnce made it, two releases are installed: npm ls effectively-once shows them'
    throw new TypeError(`${where} takes the object from createOnce(); ${hint}`)
  }
  return engine as Engine<Tx>
}
