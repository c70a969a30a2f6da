/**
 * Run: the processes of one run, the deliveries to them, and the events for its report.
 *
 * @module
 */

import { setMaxListeners } from 'node:events'
import { bounded, pause } from '../../../src/shared/waiting.ts'
import type { Delivery, RequestDelivery } from '../file/format.ts'
import { type Drill, isRequest } from '../file/validate.ts'
import type { HandlerProcess } from '../process/handler-process.ts'
import type { Sandbox } from '../resources/sandbox.ts'
import type { Step } from '../wire/codec.ts'
import { type Attempt, attempt } from './attempt.ts'
import type { Baseline } from './baseline.ts'
import { type Boundary, boundaryText, stepName } from './boundary.ts'
import type { Death, RunEvent } from './event.ts'
import type { Ended } from './judge.ts'
import { StallDetector } from './stall-detector.ts'
import { type Reading, readAs } from './status-meaning.ts'
import { createTracer, type Tracer } from './tracer.ts'

/** One process in a run. */
export interface Actor {
  /** From 1, in the order of their start. */
  readonly number: number
  readonly process: HandlerProcess
  readonly tracer: Tracer
}

export interface RunSetup {
  readonly drill: Drill
  readonly sandbox: Sandbox
  /** See ./stall-detector.ts. */
  readonly settleMs: number
  readonly baseline: Baseline
  readonly reading?: Reading | undefined
  /** Cancels the run: its processes are killed, and no other one starts. */
  readonly signal?: AbortSignal | undefined
  readonly spawn: () => Promise<HandlerProcess>
  /** Called for each process before anything is delivered to it. */
  readonly onActor: (actor: Actor) => void
}

/** A process that is quiet for this long has finished its work. */
const QUIET_MS = 80
/** Longest wait for quiet: a handler that polls is never quiet. */
const QUIET_MS_MAX = 1_000
export const LOOK_MS = 20
/** More processes than this are a crash loop, so their steps do not count as progress. */
const NEW_PROCESSES = 5
const WATCH_MS = 50
/** The pause between two pings, in which bytes that a slow machine has delayed can arrive. */
const GRACE_MS = 250
/** The longest wait for the answer to a ping. */
export const PING_MS = 10_000

export class Run {
  readonly events: RunEvent[] = []
  readonly actors: Actor[] = []
  readonly ended: Ended[] = []
  readonly deaths: Death[] = []
  readonly stall: StallDetector
  /** The latest delivery. */
  delivering: Delivery | undefined
  readonly #options: RunSetup
  readonly #givenUp = new AbortController()
  /** Also those that are still starting. */
  readonly #spawned: HandlerProcess[] = []
  #closed = false
  #answered = 0
  #starting: Promise<Actor> | undefined
  /** Has started, but takes no part in the run yet. */
  #standby: HandlerProcess | undefined
  /** Faults and duplicate deliveries that are still in progress. */
  readonly #pending: Promise<unknown>[] = []

  constructor(options: RunSetup) {
    this.#options = options
    this.stall = new StallDetector({ settleMs: options.settleMs, usual: options.baseline.times })
    // Each attempt listens, and there may be many.
    setMaxListeners(0, this.#givenUp.signal)
    void this.#watchForStall()
  }

  get drill(): Drill {
    return this.#options.drill
  }

  get baseline(): Baseline {
    return this.#options.baseline
  }

  get sandbox(): Sandbox {
    return this.#options.sandbox
  }

  /** Aborts when the run is given up: nothing will settle any more. */
  get givenUp(): AbortSignal {
    return this.#givenUp.signal
  }

  /** Effects are not counted before `work` has ended, and the run fails if it fails. */
  awaits<T>(work: Promise<T>): Promise<T> {
    work.catch(() => {})
    this.#pending.push(work)
    return work
  }

  /** Adds an event to the report. */
  note(actor: number, text: string, details: Partial<Omit<RunEvent, 'actor' | 'text'>> = {}): RunEvent {
    const event: RunEvent = { actor, text, kind: 'note', ...details }
    this.events.push(event)
    return event
  }

  /** The process that gets deliveries: the latest living one, otherwise a new one. @throws {Error} It cannot start. */
  current(): Promise<Actor> {
    const living = this.actors.findLast(({ process }) => process.alive)
    if (living !== undefined) return Promise.resolve(living)
    this.#starting ??= this.start().finally(() => {
      this.#starting = undefined
    })
    return this.#starting
  }

  /** Starts one more process. The time for that does not count against the handler. */
  start(): Promise<Actor> {
    return this.stall.withClockStopped(this.#start())
  }

  /** Starts a process now, so that the next call of `start` returns at once. */
  async startStandby(): Promise<void> {
    this.#standby = await this.stall.withClockStopped(this.#launch())
  }

  async #launch(): Promise<HandlerProcess> {
    const { spawn, sandbox, drill } = this.#options
    this.#options.signal?.throwIfAborted()
    const process = await spawn()
    this.#spawned.push(process)
    void process.died.then((cause) => this.#noteDeath(process, cause))
    try {
      await process.start(sandbox.route, sandbox.world, drill.deliveries.some(isRequest))
    } catch (error) {
      await process.close()
      throw error
    }
    return process
  }

  async #start(): Promise<Actor> {
    const standby = this.#standby
    this.#standby = undefined
    const process = standby?.alive === true ? standby : await this.#launch()
    const number = this.actors.length + 1
    if (number <= NEW_PROCESSES) this.stall.progress()
    const asked = new Map<Boundary, RunEvent>()
    const tracer = createTracer({
      answered: () => this.#answered,
      onStep: (boundary, side, step) => {
        if (boundary.nth === 1 && number <= NEW_PROCESSES) this.stall.progress()
        else if (side === 'before') this.stall.stepRepeated(number, stepName(boundary))
        if (side === 'before')
          asked.set(
            boundary,
            this.note(number, boundaryText(boundary), { kind: 'step', boundary, service: this.#serviceOf(step) }),
          )
        else this.note(number, boundary.answer?.text ?? '', { kind: 'answer', answers: asked.get(boundary), boundary })
      },
    })
    const actor: Actor = { number, process, tracer }
    // Set only now, because the steps of the start-up belong to no delivery.
    process.gateway.decide = tracer.decide
    this.actors.push(actor)
    this.#options.onActor(actor)
    return actor
  }

  #serviceOf({ host }: Step): string | undefined {
    return host !== undefined && host === URL.parse(this.sandbox.world.providerUrl)?.host ? 'provider' : host
  }

  #noteDeath(process: HandlerProcess, cause: string): void {
    if (this.#closed) return
    const actor = this.actors.find((one) => one.process === process)?.number ?? 0
    this.deaths.push({ actor, cause })
    this.note(actor, `${actor === 0 ? 'a starting process ' : ''}ends by itself: ${cause}`, { kind: 'death' })
  }

  /** One attempt at one process. */
  async attempt(actor: Actor, delivery: Delivery): Promise<Attempt> {
    const { reading } = this.#options
    const number = this.drill.deliveries.indexOf(delivery)
    const event = this.note(actor.number, isRequest(delivery) ? requestText(delivery) : 'the job', {
      kind: 'delivery',
      delivery: number,
    })
    const sent = await attempt(actor.process, delivery, this.givenUp)
    const result = reading === undefined ? sent : readAs(reading, number, sent)
    if (result.kind !== 'again') this.countAnswer()
    this.note(actor.number, result.kind === 'again' ? result.reason : result.answer, {
      kind: 'answer',
      answers: event,
      outcome: result.kind,
    })
    return result
  }

  /** Counts a delivery that got its final answer. */
  countAnswer(): void {
    this.#answered += 1
  }

  /** Waits until nothing is under way any more in any process, within a bound. */
  async quiet(): Promise<void> {
    let until = performance.now() + QUIET_MS_MAX
    for (;;) {
      if (this.#pending.length > 0) {
        await Promise.all(this.#pending.splice(0))
        until = performance.now() + QUIET_MS_MAX
      }
      const now = performance.now()
      const busy = this.actors.some(
        ({ process: { alive, gateway } }) => alive && (gateway.waiting > 0 || now - gateway.quietSince < QUIET_MS),
      )
      if (!busy || now > until) return
      await pause(LOOK_MS)
    }
  }

  async close(): Promise<void> {
    this.#closed = true
    await Promise.all(this.#spawned.map((process) => process.close()))
  }

  async #watchForStall(): Promise<void> {
    while (!this.#closed) {
      await pause(WATCH_MS)
      if (this.#options.signal?.aborted === true) this.#cancel()
      else if (this.#starting === undefined && !this.givenUp.aborted) await this.#checkSilence()
      if (this.stall.isStalled) this.#givenUp.abort()
    }
  }

  #cancel(): void {
    this.stall.giveUp()
    for (const process of this.#spawned) void process.kill()
  }

  /** Only a ping distinguishes a process that gets no CPU time from one that waits forever. */
  async #checkSilence(): Promise<void> {
    const processes = this.actors.map(({ process }) => process)
    const living = processes.filter(({ alive }) => alive)
    const quietSince = Math.max(0, ...processes.map(({ gateway }) => gateway.quietSince))
    if (this.stall.silentMs(quietSince) < this.stall.settleMs) return
    for (const graceMs of [GRACE_MS, 0]) {
      const answers = await Promise.all(living.map((process) => bounded(process.ping(), PING_MS)))
      if (answers.some(({ kind }) => kind === 'timeout')) return
      await pause(graceMs)
    }
    const stillQuiet = living.every(({ alive, gateway }) => alive && gateway.quietSince <= quietSince)
    const owed = living.some(({ gateway }) => gateway.waiting > 0)
    if (stillQuiet && this.#starting === undefined) this.stall.silent(quietSince, owed)
  }
}

function requestText({ method = 'POST', path }: RequestDelivery): string {
  return `${method} ${path} arrives`
}
