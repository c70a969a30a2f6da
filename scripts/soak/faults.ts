/** Faults: kills and pauses of the processes and of the database, one after the other. */
import { pause } from '../../src/shared/waiting.ts'
import type { Slot } from './processes.ts'
import type { HotDocument, StoreServer } from './stores/server.ts'

/** Mean pause between faults, milliseconds. */
const BETWEEN_MS = 800
/** A fault that is aimed at the hot document can miss it. A run adds up to so many faults for kinds that it has not met. */
const MORE_FAULTS_MAX = 10
/** Less than the minute after which MongoDB itself ends a transaction, so only the package can meet it. */
const FREED_WITHIN_MS = 45_000
const WRITES_HOT_DOCUMENT = new Set(['api', 'worker', 'relay'])

/** Each kind takes the draws that are below its bound and that no earlier kind takes. */
const KINDS = [
  { name: 'kills of a part of the database', below: 0.06 },
  { name: 'kills of the whole database', below: 0.09 },
  { name: 'pauses', below: 0.3 },
  { name: 'pauses with the hot document', below: 0.35, isAimed: true },
  { name: 'kills with the hot document', below: 0.4, isAimed: true },
  { name: 'kills of a process', below: 1 },
] as const

type Kind = (typeof KINDS)[number]['name']

interface FaultsOptions {
  readonly server: StoreServer
  readonly slots: readonly Slot[]
  readonly random: () => number
  /** Waits until a caller is served. */
  readonly served: () => Promise<void>
  readonly onFault: (what: string) => void
}

export class Faults {
  readonly #options: FaultsOptions
  readonly #kinds: readonly (typeof KINDS)[number][]
  readonly #met: Kind[] = []
  readonly #frozen: Promise<void>[] = []
  readonly #heldMs: number[] = []

  constructor(options: FaultsOptions) {
    this.#options = options
    this.#kinds = KINDS.filter((kind) => options.server.hot !== undefined || !('isAimed' in kind))
  }

  /** The last faults are of the kinds that no draw has chosen. Returns findings. */
  async run(count: number): Promise<readonly string[]> {
    const { server, random } = this.#options
    const due = count < this.#kinds.length ? [] : this.#kinds
    const missing = () => due.filter(({ name }) => !this.#met.includes(name))
    while (this.#met.length < count + (missing().length > 0 ? MORE_FAULTS_MAX : 0)) {
      await pause(BETWEEN_MS * (0.3 + random() * 1.4))
      await server.revive()
      const draw = random()
      const isNearEnd = count - this.#met.length <= missing().length
      const kind = isNearEnd
        ? missing()[Math.floor(draw * missing().length)]
        : this.#kinds.find(({ below }) => draw < below)
      if (kind !== undefined) await this.#cause(kind.name)
    }
    await Promise.all(this.#frozen)
    await server.revive()
    return [
      ...missing().map(({ name }) => `not reached: ${name}`),
      ...this.#heldMs
        .filter((ms) => ms >= FREED_WITHIN_MS)
        .map(() => `I12: a silent process held the hot document for more than ${FREED_WITHIN_MS} ms`),
    ]
  }

  summary(): string {
    const counts = this.#kinds.map(({ name }) => `${this.#met.filter((met) => met === name).length} ${name}`).join(', ')
    const seconds = this.#heldMs.map((ms) => Math.round(ms / 1000)).join(', ')
    return seconds === '' ? counts : `${counts}\nthe hot document was free after ${seconds} s`
  }

  async #cause(kind: Kind): Promise<void> {
    const { server, slots, random } = this.#options
    const hot = this.#kinds.some((one) => one.name === kind && 'isAimed' in one) ? server.hot : undefined
    const candidates = slots.filter(({ name }) => hot === undefined || WRITES_HOT_DOCUMENT.has(name))
    const slot = candidates[Math.floor(random() * candidates.length)] as Slot
    if (kind === 'kills of a part of the database') return this.#note(kind, await server.killPart(random))
    if (kind === 'kills of the whole database') return this.#note(kind, await server.killAll())
    // While an earlier fault holds everything up, no process would reach the document.
    if (hot !== undefined) await this.#untilFree(hot).then(this.#options.served)
    if (!slot.isUp || slot.stopped) return
    if (kind === 'pauses') {
      this.#frozen.push(slot.freeze())
      return this.#note(kind, `SIGSTOP of a ${slot.name} beyond its lease`)
    }
    const signal = kind === 'pauses with the hot document' ? 'SIGSTOP' : 'SIGKILL'
    if (hot !== undefined && (await slot.signalWhileHolding(signal))) {
      this.#note(kind, `${signal} of a ${slot.name} that holds the hot document`)
      this.#heldMs.push(await this.#untilFree(hot))
      // The others have taken it for dead. It stays paused a little longer, so that they write before it continues.
      if (signal === 'SIGSTOP') await slot.freeze()
      return
    }
    slot.kill()
    this.#note('kills of a process', `SIGKILL of a ${slot.name}`)
  }

  /** Returns the milliseconds that it has waited. */
  async #untilFree(hot: HotDocument): Promise<number> {
    const began = performance.now()
    const heldMs = () => performance.now() - began
    while (heldMs() < FREED_WITHIN_MS && !(await hot.isFree())) await pause(100)
    return heldMs()
  }

  #note(kind: Kind, what: string): void {
    this.#met.push(kind)
    this.#options.onFault(what)
  }
}
