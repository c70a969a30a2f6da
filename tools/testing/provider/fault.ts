/**
 * Faults of a fake provider: assigns them to requests, by script or by seed.
 *
 * @module
 */

import { hash } from '../../../src/shared/crypto.ts'
import { choiceOption, integerOption, refuseUnknownOptions } from '../../../src/shared/options.ts'

/**
 * A fault for one request.
 *
 * These faults prevent the effect:
 * - `connectionLost`: the connection is destroyed after the request was read.
 * - `silentBefore`: there is no answer.
 * - `rateLimited`: 429 with `Retry-After`, before the key is checked.
 * - `unavailable`: 503, before the key is checked; nothing is stored.
 * - `failed`: the work starts and fails with a 500. The answer to a repeat depends on `keys`.
 * - `declined`: the card is declined with a 402. A repeat with the same key gets the same answer.
 * - `declinedIn200`: the same, but the status is 200, and the body has `status: 'failed'` and a `failure_code`.
 *
 * With these faults the effect happens:
 * - `answerLost`: the connection is destroyed before the answer.
 * - `answerCut`: the connection is destroyed in the middle of the answer.
 * - `silentAfter`: there is no answer.
 * - `errorAfter`: the answer is a 500.
 *
 * Others:
 * - `heldBefore`, `heldAfter`: the request stays open, before or after the effect, until it is released. A repeat with
 *   the same key meets a request in progress. The work continues at the release even if the caller has left.
 * - `keyForgotten`: the provider has forgotten the key and treats the request as new.
 */
export type ProviderFaultKind =
  | 'connectionLost'
  | 'silentBefore'
  | 'rateLimited'
  | 'unavailable'
  | 'failed'
  | 'answerLost'
  | 'answerCut'
  | 'silentAfter'
  | 'errorAfter'
  | 'heldBefore'
  | 'heldAfter'
  | 'keyForgotten'
  | 'declined'
  | 'declinedIn200'

/** All kinds of faults. */
export const PROVIDER_FAULTS: readonly ProviderFaultKind[] = [
  'connectionLost',
  'silentBefore',
  'rateLimited',
  'unavailable',
  'failed',
  'answerLost',
  'answerCut',
  'silentAfter',
  'errorAfter',
  'heldBefore',
  'heldAfter',
  'keyForgotten',
  'declined',
  'declinedIn200',
]
const FOR_LOOK_UPS: readonly ProviderFaultKind[] = [
  'connectionLost',
  'silentBefore',
  'rateLimited',
  'unavailable',
  'heldBefore',
]
const DEFAULT_SEEDED: readonly ProviderFaultKind[] = PROVIDER_FAULTS.filter(
  (kind) => !/^(held|declined|keyForgotten)/.test(kind),
)
const TIMES_MAX = 1_000_000

/** A fault for the next requests that match. */
export interface ProviderFault {
  readonly kind: ProviderFaultKind
  /** Requests that cause effects (`write`, the default) or that look them up. */
  readonly on?: 'write' | 'lookUp' | undefined
  /** Only requests with this reference. */
  readonly reference?: string | undefined
  /** Only requests with this key. */
  readonly key?: string | undefined
  /** Number of requests that meet the fault. Default 1; 1 to 1_000_000. */
  readonly times?: number | undefined
  /** `rateLimited`, `unavailable`: `Retry-After` in whole seconds. Default 1; 0 to 86_400. */
  readonly retryAfterSeconds?: number | undefined
}

/** Random faults. With the same `seed`, the same requests meet the same faults, in any order. */
export interface SeededFaults {
  readonly seed: number
  /** Share of requests with a fault, 0 to 1. */
  readonly rate: number
  /** Default: all faults that need no release, without `keyForgotten` and the declines. */
  readonly kinds?: readonly ProviderFaultKind[] | undefined
  /**
   * Largest number of faults for one key (or reference), so that every operation can finish. Default 3; 1 to 1_000_000.
   */
  readonly perKeyMax?: number | undefined
}

/** A fault that a request meets. */
export interface MetFault {
  readonly kind: ProviderFaultKind
  readonly retryAfterSeconds: number
}

/** The members of a request that select a fault. */
export interface FaultTarget {
  readonly on: 'write' | 'lookUp'
  readonly reference: string | undefined
  readonly key: string | undefined
}

interface PendingFault {
  readonly fault: ProviderFault
  left: number
}

/** Decides which fault each request meets. The script comes first, then the seed. */
export class FaultScript {
  readonly #lines = new Set<PendingFault>()
  readonly #seeded: SeededFaults | undefined
  /** Requests and faults so far, by key or reference. */
  readonly #seen = new Map<string, { requests: number; faults: number }>()

  constructor(seeded: SeededFaults | undefined) {
    if (seeded !== undefined) checkSeeded(seeded)
    this.#seeded = seeded
  }

  add(fault: ProviderFault): void {
    refuseUnknownOptions('fault', fault, ['kind', 'on', 'reference', 'key', 'times', 'retryAfterSeconds'])
    const on = choiceOption('fault.on', fault.on, ['write', 'lookUp'], 'write')
    choiceOption('fault.kind', fault.kind, on === 'write' ? PROVIDER_FAULTS : FOR_LOOK_UPS, 'failed')
    if (fault.kind === undefined) throw new TypeError('fault.kind is missing')
    integerOption('fault.retryAfterSeconds', fault.retryAfterSeconds, { min: 0, max: 86_400, default: 1 })
    this.#lines.add({ fault, left: integerOption('fault.times', fault.times, { min: 1, max: TIMES_MAX, default: 1 }) })
  }

  clear(): void {
    this.#lines.clear()
  }

  /** Takes the fault for a request, so that it is used up. */
  take(target: FaultTarget): MetFault | undefined {
    for (const line of this.#lines) {
      const { fault } = line
      if ((fault.on ?? 'write') !== target.on) continue
      if (fault.reference !== undefined && fault.reference !== target.reference) continue
      if (fault.key !== undefined && fault.key !== target.key) continue
      line.left -= 1
      if (line.left === 0) this.#lines.delete(line)
      return { kind: fault.kind, retryAfterSeconds: fault.retryAfterSeconds ?? 1 }
    }
    return target.on === 'write' ? this.#draw(target) : undefined
  }

  #draw({ key, reference }: FaultTarget): MetFault | undefined {
    if (this.#seeded === undefined) return undefined
    const { seed, rate, kinds = DEFAULT_SEEDED, perKeyMax = 3 } = this.#seeded
    const who = key ?? reference ?? ''
    const seen = this.#seen.get(who) ?? { requests: 0, faults: 0 }
    this.#seen.set(who, seen)
    seen.requests += 1
    if (seen.faults >= perKeyMax) return undefined
    const bytes = hash('sha256', `${seed}\n${seen.requests}\n${who}`, 'buffer')
    if (bytes.readUInt32BE(0) / 2 ** 32 >= rate) return undefined
    seen.faults += 1
    const kind = kinds[bytes.readUInt32BE(4) % kinds.length]
    return kind === undefined ? undefined : { kind, retryAfterSeconds: 0 }
  }
}

function checkSeeded(seeded: SeededFaults): void {
  refuseUnknownOptions('faults', seeded, ['seed', 'rate', 'kinds', 'perKeyMax'])
  integerOption('faults.seed', seeded.seed, { min: 0, max: 2 ** 53 - 1, default: 0 })
  integerOption('faults.perKeyMax', seeded.perKeyMax, { min: 1, max: TIMES_MAX, default: 3 })
  if (typeof seeded.rate !== 'number' || !(seeded.rate >= 0 && seeded.rate <= 1)) {
    throw new TypeError('faults.rate takes a number from 0 to 1')
  }
  for (const kind of seeded.kinds ?? []) choiceOption('faults.kinds', kind, PROVIDER_FAULTS, kind)
  if (seeded.kinds?.length === 0) throw new TypeError('faults.kinds takes at least one kind')
}
