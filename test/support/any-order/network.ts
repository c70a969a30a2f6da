/**
 * The network: decides the fate of each call to the store, the broker and the provider, and keeps the trace.
 *
 * A call is named by its process, its method and its number, and its fate follows from that name and the seed. So the other
 * calls keep their fates if the shrinker removes one fault.
 */
import { seededRandom } from '../seeded-random.ts'
import type { Case } from './case.ts'
import type { Clock } from './clock.ts'

/**
 * - `slowCall`, `slowAnswer`: the delay comes before or after the effect.
 * - `refused`: an error, and no effect.
 * - `lostCall`, `lostAnswer`: the connection ends before or after the effect.
 * - `lateCall`: the caller gets an error while the call is still on its way.
 * - `crash`: the process dies while the call is on its way.
 * - `returned`, `invalid`, `swallowed`: the broker has no queue for the message, can never take it, or drops it in silence.
 */
export type Fault =
  | 'slowCall'
  | 'slowAnswer'
  | 'refused'
  | 'lostCall'
  | 'lostAnswer'
  | 'lateCall'
  | 'crash'
  | 'returned'
  | 'invalid'
  | 'swallowed'

export interface Fate {
  readonly call: string
  readonly fault: Fault | undefined
  /** Time until the effect, and from there to the answer. */
  readonly thereMs: number
  readonly backMs: number
}

/** The longest are longer than every lease of a case. */
const SLOW_MS = [10, 30, 30, 100, 100, 400, 1_500, 4_000]

export type Area = 'caller' | 'relay' | 'consumer' | 'jobs'

/** By the part of the store, or the method of the broker. */
const AREAS: Readonly<Record<string, Area>> = {
  outbox: 'relay',
  progress: 'relay',
  publish: 'relay',
  inbox: 'consumer',
  deliver: 'consumer',
  ack: 'consumer',
  release: 'consumer',
  jobs: 'jobs',
  provider: 'jobs',
}

export class Network {
  readonly clock: Clock
  /** The faults that calls have met, as in `Case.faults`. */
  readonly faults: (readonly [call: string, fault: Fault])[] = []
  readonly trace: string[] = []
  /** No further faults are drawn. */
  isCalm = false
  readonly #case: Case
  readonly #given: ReadonlyMap<string, Fault> | undefined
  readonly #counts = new Map<string, number>()
  #workEndsAt = 0
  readonly #outageEndsAt = { store: 0, broker: 0 }

  constructor(clock: Clock, played: Case) {
    this.clock = clock
    this.#case = played
    this.#given = played.faults && new Map(played.faults)
  }

  /** @param possible - A fault that is listed twice is twice as likely. */
  fate(life: Life, method: string, possible: readonly Fault[]): Fate {
    const name = `${life.name} ${method}`
    const number = (this.#counts.get(name) ?? 0) + 1
    this.#counts.set(name, number)
    const call = `${name} ${number}`
    const random = this.#randomOf(call)
    const latency = () => Math.round(random() ** 2 * this.#case.latencyMs)
    const [thereMs, backMs, slowMs] = [latency(), latency(), SLOW_MS[Math.floor(random() * SLOW_MS.length)] ?? 0]
    const fault = this.isCalm
      ? undefined
      : this.#given === undefined
        ? this.#draw(method, possible, random)
        : this.#given.get(call)
    if (fault !== undefined) this.faults.push([call, fault])
    if (fault === 'crash') this.clock.after(0, () => life.onCrash?.())
    return {
      call,
      fault,
      thereMs: fault === 'slowCall' || fault === 'lateCall' ? thereMs + slowMs : thereMs,
      backMs: fault === 'slowAnswer' ? backMs + slowMs : backMs,
    }
  }

  get noticedMs(): number {
    return this.#case.noticedMs ?? 0
  }

  /** For work that no table shows. */
  expectWork(withinMs: number): void {
    this.#workEndsAt = Math.max(this.#workEndsAt, this.clock.nowMs + withinMs)
  }

  get expectsWork(): boolean {
    return this.clock.nowMs < this.#workEndsAt
  }

  beginOutage(of: 'store' | 'broker', ms: number): void {
    this.#outageEndsAt[of] = Math.max(this.#outageEndsAt[of], this.clock.nowMs + ms)
  }

  outageLeftMs(of: 'store' | 'broker'): number {
    return Math.max(0, this.#outageEndsAt[of] - this.clock.nowMs)
  }

  note(line: string): void {
    this.trace.push(`${this.clock.nowMs} ${line}`)
  }

  /** In each case a few methods fail often, and some faults never occur. Even rates would give the same mild case each time. */
  #draw(method: string, possible: readonly Fault[], random: () => number): Fault | undefined {
    const chance = random() / this.#case.faultRate
    if (chance >= 1 || this.#case.spared?.includes(AREAS[method.split('.')[0] ?? ''] ?? 'caller')) return undefined
    if (chance >= 0.1 && method !== 'publish' && this.#randomOf(method)() >= 0.4) return undefined
    const occurring = possible.filter((fault) => this.#randomOf(fault)() < (fault === 'crash' ? 0.3 : 0.6))
    return occurring[Math.floor(random() * occurring.length)]
  }

  #randomOf(name: string): () => number {
    let hash = this.#case.seed
    for (let index = 0; index < name.length; index += 1) hash = Math.imul(hash ^ name.charCodeAt(index), 0x01000193)
    return seededRandom(hash)
  }
}

/** One life of a process. After its death it sends nothing and gets no answer; calls on their way still arrive. */
export class Life {
  readonly name: string
  readonly network: Network
  isDead = false
  onCrash: (() => void) | undefined
  /** The connections, which the servers close after the death. */
  readonly connections: Set<() => void> = new Set()
  readonly death: Promise<void> = new Promise((resolve) => this.connections.add(resolve))

  constructor(name: string, network: Network) {
    this.name = name
    this.network = network
  }

  kill(): void {
    this.isDead = true
    for (const close of this.connections) close()
    this.connections.clear()
  }
}
