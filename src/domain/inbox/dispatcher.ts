/**
 * Dispatcher: the way of a message from its delivery to its acknowledgement. (I9, R30, R31)
 *
 * Here it is decided what starts next, and done what an ended message asks for. What happens in between is in ./processor.ts
 * and ./attempt.ts. ./local-queue.ts keeps the books of what is in hand; ./due-claimer.ts fetches what waits in the store.
 *
 * @module
 */

import type { Delivery } from '../../contracts/broker/contract.ts'
import { randomUUID } from '../../shared/crypto.ts'
import { bounded, pause } from '../../shared/waiting.ts'
import { AckBuffer } from './ack-buffer.ts'
import { ConsumerStop, type Work } from './attempt.ts'
import { BatchProcessor } from './batch.ts'
import { Due } from './due-claimer.ts'
import { type Envelope, examine, type Refusal } from './envelope.ts'
import type { ConsumerReport } from './events.ts'
import { LocalQueue } from './local-queue.ts'
import { MessageEvents } from './message-events.ts'
import type { ConsumerHost } from './options.ts'
import { type Disposition, Processor } from './processor.ts'
import type { ConsumerSettings } from './settings.ts'

export interface DispatcherHost {
  readonly emit: (event: ConsumerReport) => void
  /** Tells the broker; returns how many were in time. */
  readonly acknowledge: (deliveries: readonly Delivery[]) => number
  /** The store cannot be asked: `hold` until it can. */
  readonly trouble: (error: unknown) => void
  /** Aborts when the consumer is stopped. */
  readonly stopping: AbortSignal
}

/** Redelivered messages looked up together. */
const RECOGNISE_MAX = 500
const REFUSE_MAX = 100
/** Acknowledgements that are held back together are at most this share of the prefetch. */
const ACK_SHARE = 8
/** Longest time that a batch beside a running one, or just after one, waits to become full, milliseconds. */
const LINGER_MS = 5
/** For work that was cut off to end. */
const CUT_BOUND_MS = 10_000
const NO_DELIVERIES: readonly Delivery[] = []

export class Dispatcher<Tx> {
  readonly #settings: ConsumerSettings<Tx>
  readonly #store: ConsumerHost<Tx>['store']
  readonly #host: DispatcherHost
  readonly #owner: string = randomUUID()
  readonly #attempts = new ConsumerStop()
  readonly #runner: Processor<Tx>
  readonly #batches: BatchProcessor<Tx>
  readonly #hand: LocalQueue
  readonly #due: Due
  readonly #acks: AckBuffer
  #refusals: Refusal[] = []
  /** There are due rows whose consumer vanished. */
  #suspectsDue = false
  #running = 0
  /** One message is handled alone: nothing else starts. */
  #alone = false
  #held = false
  #pumping = false
  /** Runs while a batch that is not full is held back; then it starts as it is. */
  #linger: NodeJS.Timeout | undefined
  #lingered = false
  #lastSettledMs: number | undefined
  readonly #idle = new Set<() => void>()

  constructor(settings: ConsumerSettings<Tx>, consumer: ConsumerHost<Tx>, host: DispatcherHost) {
    this.#settings = settings
    this.#store = consumer.store
    this.#host = host
    const tell = new MessageEvents(settings.onEvent === undefined ? undefined : host.emit)
    const runner = new Processor(consumer, settings.run, tell, this.#attempts)
    this.#runner = runner
    const { pollMs } = settings.run
    this.#batches = new BatchProcessor({ store: consumer.store, runner, tell, consumer: settings.name, pollMs })
    this.#acks = new AckBuffer(Math.ceil(settings.prefetch / ACK_SHARE), (deliveries) => this.#acknowledge(deliveries))
    this.#hand = new LocalQueue({ changed: () => this.#schedule(), unheld: (item) => this.#due.letGo(item) })
    this.#due = new Due(consumer.store, {
      ...settings.due,
      owner: this.#owner,
      room: () => (this.#held || this.#alone ? 0 : settings.concurrency),
      except: () => this.#hand.marks(),
      take: (items) => this.#hand.arrive(items),
      suspects: () => {
        this.#suspectsDue = true
        this.#schedule()
      },
      purged: (count) => host.emit({ event: 'purged', consumer: settings.name, count }),
      failed: (error) => host.trouble(error),
      item: settings.item,
    })
  }

  get running(): number {
    return this.#running
  }

  /** Messages in hand that are not being worked on. */
  get queued(): number {
    return this.#hand.waiting + this.#refusals.length
  }

  /** By the monotonic clock; undefined = none yet. */
  get lastSettledMs(): number | undefined {
    return this.#lastSettledMs
  }

  get isIdle(): boolean {
    return this.#running === 0 && this.queued === 0 && !this.#suspectsDue
  }

  /** Whether nothing starts because the store cannot be asked. */
  get isHeld(): boolean {
    return this.#held
  }

  /** Starts to fetch what waits in the store. */
  start(): void {
    this.#due.start()
  }

  wake(): void {
    this.#due.wake()
  }

  /** Fetches what is due now; returns how many, or undefined when the store was not asked. */
  async fetchDue(): Promise<number | undefined> {
    return await this.#due.now()
  }

  // ---- what comes in

  deliver(delivery: Delivery): void {
    const examined = examine(delivery, this.#settings.item)
    if ('reason' in examined) {
      this.#refusals.push(examined)
      this.#schedule()
    } else {
      this.#hand.deliver(delivery, examined)
    }
  }

  /** Their channel is gone: the broker delivers them again. */
  lose(deliveries: readonly Delivery[]): void {
    const started = this.#hand.lose(deliveries)
    const lost = new Set(deliveries)
    this.#refusals = this.#refusals.filter((refusal) => !lost.has(refusal.delivery))
    if (deliveries.length > 0) {
      this.#host.emit({ event: 'lost', consumer: this.#settings.name, count: deliveries.length, started })
    }
    this.#schedule()
  }

  /** Nothing starts until `goOn`. */
  hold(): void {
    this.#held = true
  }

  goOn(): void {
    this.#held = false
    this.#schedule()
    this.#due.wake()
  }

  // ---- what starts

  /** Starts work after the current turn, so that what arrives together is taken together. */
  #schedule(): void {
    if (this.#pumping) return
    this.#pumping = true
    setImmediate(() => {
      this.#pumping = false
      this.#pump()
    })
  }

  #pump(): void {
    if (this.#alone) return
    if (!this.#mayRun()) return this.#tellIdle()
    const { concurrency } = this.#settings
    if (this.#refusals.length > 0 && this.#running < concurrency) this.#start(this.#refuse())
    if (this.#hand.hasSuspects || this.#suspectsDue) {
      // Alone: when the process dies now, it is known which message did it.
      if (this.#running === 0) this.#start(this.#runSuspects())
      return
    }
    while (this.#running < concurrency) {
      const resumed = this.#hand.takeResumed()
      if (resumed !== undefined) {
        this.#start(this.#runOne(resumed))
        continue
      }
      if (this.#holdsBack()) break
      const items = this.#takeNext()
      if (items.length === 0) break
      this.#start(this.#run(items))
    }
    this.#tellIdle()
  }

  #mayRun(): boolean {
    return !this.#held && !this.#host.stopping.aborted
  }

  #start(work: Promise<void>): void {
    this.#running += 1
    void work.finally(() => {
      this.#running -= 1
      this.#schedule()
    })
  }

  /**
   * Beside a running batch, or just after one, a batch that is not full waits a little: deliveries come in the pieces in
   * which they were acknowledged, and a COMMIT for a few messages costs as much as one for many.
   */
  #holdsBack(): boolean {
    const { batch, prefetch, concurrency } = this.#settings
    const { queued } = this.#hand
    if (batch === undefined || this.#lingered || queued === 0) return false
    if (this.#running === 0 && performance.now() - (this.#lastSettledMs ?? 0) > LINGER_MS) return false
    if (queued >= Math.min(batch.max, Math.ceil(prefetch / concurrency))) return false
    this.#linger ??= setTimeout(() => {
      this.#lingered = true
      this.#pump()
    }, LINGER_MS)
    return true
  }

  #takeNext(): readonly Envelope[] {
    clearTimeout(this.#linger)
    this.#linger = undefined
    this.#lingered = false
    return this.#hand.take(this.#settings.batch?.max ?? 1)
  }

  async #run(items: readonly Envelope[]): Promise<void> {
    const { batch } = this.#settings
    const [only] = items
    if (only === undefined) return
    if (batch === undefined || items.length === 1) return await this.#runOne(only)
    this.#finish(items, await this.#batches.run(items, batch.work))
  }

  async #runOne(item: Envelope): Promise<void> {
    const disposition = await this.#runner.one(item, this.#workFor(item))
    this.#finish([item], new Map([[item, disposition]]))
  }

  #workFor(item: Envelope): Work<Tx> | undefined {
    return this.#settings.batch?.work ?? this.#settings.workFor(item.message.type)
  }

  /** Deliveries that can never be handled go to quarantine. */
  async #refuse(): Promise<void> {
    const refusals = this.#refusals.splice(0, REFUSE_MAX)
    const dispositions = await this.#runner.refuse(refusals)
    const done = refusals.filter((refusal) => dispositions.get(refusal)?.kind === 'done')
    this.#acks.add(done.map((refusal) => refusal.delivery))
    if (done.length > 0) this.#lastSettledMs = performance.now()
    for (const [refusal, disposition] of dispositions) {
      if (disposition.kind === 'done') continue
      this.#refusals.push(refusal)
      if (disposition.kind === 'trouble') this.#host.trouble(disposition.error)
      else await pause(disposition.kind === 'again' ? disposition.afterMs : 0, this.#host.stopping)
    }
  }

  /** Messages that may have ended a process: one by one, with nothing beside them. (I15) */
  async #runSuspects(): Promise<void> {
    this.#alone = true
    try {
      while (this.#hand.hasSuspects && this.#mayRun()) {
        await this.#recogniseSuspects()
        for (let count = 0; count < RECOGNISE_MAX && this.#mayRun(); count += 1) {
          const item = this.#hand.takeSuspect()
          if (item === undefined) break
          await this.#runSuspect(item)
        }
      }
      while (this.#suspectsDue && this.#mayRun()) {
        const item = await this.#due.suspect()
        if (item === undefined) this.#suspectsDue = false
        else await this.#runSuspect(item)
      }
    } finally {
      this.#alone = false
      // Nothing was fetched meanwhile.
      this.#due.wake()
    }
  }

  /** Most messages that come again were applied before (their acknowledgement was lost): one trip for many. */
  async #recogniseSuspects(): Promise<void> {
    const suspects = this.#hand.unclaimedSuspects(RECOGNISE_MAX)
    if (suspects.length < 2) return
    const known = await this.#runner.recognise(suspects)
    const settled = suspects.filter((item) => known.get(item)?.kind === 'done')
    this.#hand.dropSuspects(settled)
    this.#finish(settled, known)
    for (const disposition of known.values()) if (disposition.kind === 'trouble') this.#host.trouble(disposition.error)
  }

  async #runSuspect(item: Envelope): Promise<void> {
    this.#hand.startAlone(item)
    if (item.claim === undefined) {
      const refused = await this.#runner.claim(item, this.#owner, this.#settings.due.leaseMs)
      if (refused !== undefined) return this.#finish([item], new Map([[item, refused]]))
    }
    this.#due.hold(item)
    await this.#runOne(item)
  }

  // ---- what becomes of it

  #finish(items: readonly Envelope[], dispositions: ReadonlyMap<Envelope, Disposition>): void {
    const done: Envelope[] = []
    const kept: Envelope[] = []
    let trouble: unknown
    for (const item of items) {
      const disposition = dispositions.get(item)
      switch (disposition?.kind) {
        case 'done':
          done.push(item)
          break
        case 'again':
          if (disposition.reclaim === true) this.#hand.unclaim(item)
          this.#hand.pause(item, disposition.afterMs)
          break
        case 'trouble':
          trouble = disposition.error
          kept.push(item)
          break
        case 'stopped':
        case undefined:
          kept.push(item)
          break
      }
    }
    if (done.length > 0) this.#settled(done)
    if (kept.length > 0) this.#hand.putBack(kept)
    if (trouble !== undefined) this.#host.trouble(trouble)
  }

  #settled(items: readonly Envelope[]): void {
    this.#lastSettledMs = performance.now()
    this.#acks.add(items.flatMap(({ delivery, lost }) => (delivery === undefined || lost ? NO_DELIVERIES : delivery)))
    const claimed = items.filter((item) => item.claim !== undefined)
    for (const item of claimed) this.#due.letGo(item)
    this.#hand.settled(items)
    // What stood behind it in the waiting table may be next.
    if (claimed.length > 0) this.#due.wake()
  }

  /** After the commit; what comes too late comes again and is recognised. */
  #acknowledge(deliveries: readonly Delivery[]): void {
    const late = deliveries.length - this.#host.acknowledge(deliveries)
    if (late > 0) this.#host.emit({ event: 'lateAck', consumer: this.#settings.name, count: late })
  }

  // ---- the end

  /** Fetches nothing more. */
  async stopFetching(): Promise<void> {
    await this.#due.stop()
  }

  /** Lets what runs end within `graceMs`, then cuts it off; hands everything else back. */
  async end(graceMs: number): Promise<void> {
    const untouched = this.#handBack()
    const ended = await bounded(this.#runningEnds(), graceMs)
    if (ended.kind === 'timeout') {
      this.#attempts.stop()
      await bounded(this.#runningEnds(), CUT_BOUND_MS)
    }
    const items = [...untouched, ...this.#handBack()]
    const claims = items.flatMap((item) => (item.claim === undefined ? [] : [item.claim]))
    await this.#store.release(claims, 0).catch(() => {})
    this.#acks.flush()
  }

  /** Whoever waits for it to become idle need not wait any longer. */
  close(): void {
    this.#hand.forget()
    this.#acks.flush()
    this.#wakeIdle()
  }

  #handBack(): readonly Envelope[] {
    this.#refusals = []
    return this.#hand.clear()
  }

  async #runningEnds(): Promise<void> {
    while (this.#running > 0) await new Promise<void>((resolve) => this.#idle.add(resolve))
  }

  /** Resolves when it may have become idle, or `signal` aborts. */
  async maybeIdle(signal?: AbortSignal): Promise<void> {
    await new Promise<void>((resolve) => {
      const look = () => {
        signal?.removeEventListener('abort', look)
        resolve()
      }
      this.#idle.add(look)
      signal?.addEventListener('abort', look)
    })
  }

  #tellIdle(): void {
    if (this.#running > 0) return
    this.#acks.flush()
    this.#wakeIdle()
  }

  #wakeIdle(): void {
    for (const resolve of this.#idle) resolve()
    this.#idle.clear()
  }
}
