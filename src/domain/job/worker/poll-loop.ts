/**
 * The loop of a worker, which is in one of these modes:
 *
 * | Mode        | The worker                                     | Next mode                                                    |
 * | ----------- | ---------------------------------------------- | ------------------------------------------------------------ |
 * | `claiming`  | asks the store for due jobs, and starts them   | `full` if it has no free slot                                |
 * |             |                                                | `isolating` if a job that has crashed twice must run alone   |
 * |             |                                                | `outage` if the store fails                                  |
 * |             |                                                | `claiming` if more jobs may be due                           |
 * |             |                                                | `idle` after several empty polls                             |
 * |             |                                                | `sleeping` otherwise                                         |
 * | `sleeping`  | waits for the next poll, or the next due time  | `claiming`                                                   |
 * | `idle`      | shares one cheap poll with other idle workers  | `claiming` if a job is due soon                              |
 * | `full`      | waits for a free slot                          | `claiming`                                                   |
 * | `isolating` | claims nothing (./crash-isolation.ts)          | `claiming`                                                   |
 * | `outage`    | waits longer after each failure                | `claiming`                                                   |
 *
 * A new job, a free slot, a drain or a stop ends each wait early. A job whose lease has run out is due at that moment, so the job
 * of a killed process starts again within one lease and one poll. (B34)
 *
 * @module
 */

import type { JobStore } from '../../../contracts/store/job/job-store.ts'
import type { Loop } from '../../../shared/loop-lifecycle.ts'
import { lookAgainMs } from '../../../shared/waiting.ts'
import { Wake } from '../../../shared/wakeable-sleep.ts'
import type { ClaimRequest, Claims, Taken } from './claims.ts'
import { putDoubtFirst } from './doubt-first.ts'
import { idleSleep } from './idle-sleep.ts'
import { IdlePoll } from './poll-interval.ts'
import type { Polls } from './polls.ts'
import type { Prefetch } from './prefetch.ts'
import type { WorkerReports } from './reports.ts'
import type { Running } from './running.ts'
import type { Slots } from './slots.ts'
import type { UnhandledJobs } from './unhandled-jobs.ts'

type Waiting =
  { readonly name: 'idle' } | { readonly name: 'sleeping' | 'full' | 'isolating' | 'outage'; readonly forMs: number }
type Mode = { readonly name: 'claiming' } | Waiting

const CLAIMING: Mode = { name: 'claiming' }
const IDLE: Mode = { name: 'idle' }
const ISOLATING: Mode = { name: 'isolating', forMs: 20 }

interface Parts {
  readonly store: JobStore<unknown>
  readonly lifecycle: Loop
  readonly pollMs: number
  readonly claims: Claims
  readonly slots: Slots
  readonly prefetch: Prefetch
  readonly running: Running
  readonly polls: Polls
  readonly unhandled: UnhandledJobs
  readonly reports: WorkerReports
  beforeClaim(): void
}

export class PollLoop {
  readonly #parts: Parts
  readonly #interval: IdlePoll
  /** Ends the wait of a drain. */
  readonly #drained: Wake = new Wake()
  #drains = 0
  #failures = 0
  /** A new job was announced since the last poll began. */
  #isAnnounced = false
  /** Another process has ended the wait. Its job may go to another worker, so that is no reason to poll more often. */
  #wasNotified = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#interval = new IdlePoll(parts.pollMs)
  }

  /**
   * Resolves when the worker stops.
   *
   * @param getsAnnouncements - Whether each new job is announced after its commit, so that a busy worker can poll less.
   */
  async run(getsAnnouncements: () => boolean): Promise<void> {
    let mode = CLAIMING
    while (this.#parts.lifecycle.state === 'running')
      mode = await (mode.name === 'claiming' ? this.#claim(getsAnnouncements) : this.#wait(mode))
    this.#parts.claims.end()
  }

  async #claim(getsAnnouncements: () => boolean): Promise<Mode> {
    const { claims, polls, unhandled, reports, pollMs } = this.#parts
    await this.#inspectBacklog()
    this.#parts.beforeClaim()
    const request = claims.next()
    if (request === 'full') return { name: 'full', forMs: pollMs }
    if (request === 'pause') return ISOLATING

    const wasAnnounced = this.#isAnnounced
    this.#isAnnounced = false
    let taken: Taken
    try {
      taken = await reports.outage.watched(this.#poll(request))
      reports.outage.answered()
      this.#failures = 0
      if (unhandled.hasNewKinds) await unhandled.lookAhead()
    } catch (error) {
      const forMs = lookAgainMs(++this.#failures, pollMs)
      reports.storeFailed(error, forMs)
      return { name: 'outage', forMs }
    }

    if (taken.taken > 0) this.#interval.reset(wasAnnounced && getsAnnouncements())
    else if (wasAnnounced) polls.missedAnnouncedJob()
    return this.#modeAfter(taken)
  }

  async #poll(request: ClaimRequest): Promise<Taken> {
    const { claims, polls, reports } = this.#parts
    polls.begin()
    // A claim may skip the old part of the store's index, but a drain must see every job.
    const mayOverlook = this.#drains === 0
    // This also starts the claimed jobs (./run-job.ts).
    const taken = await claims.take(request, mayOverlook)
    reports.storeAnswered(taken.parked)
    if (taken.isQuiet) polls.foundNothing()
    if (this.isDrainedSince(0)) this.#drained.notify()
    return taken
  }

  #modeAfter({ pollsAgain, isQuiet, nextDueInMs }: Taken): Mode {
    const intervalMs = this.#interval.next()
    if (pollsAgain || this.#parts.polls.mustRepeat) return CLAIMING
    const untilDueMs = nextDueInMs === null ? intervalMs : this.#interval.untilDue(nextDueInMs)
    if (isQuiet && this.#parts.slots.claimable.length > 0 && this.#interval.isLongest(nextDueInMs)) return IDLE
    return { name: 'sleeping', forMs: Math.min(intervalMs, untilDueMs) }
  }

  async #wait(mode: Waiting): Promise<Mode> {
    const wasWoken = await (mode.name === 'idle' ? this.#waitIdle() : this.#parts.lifecycle.wake.sleep(mode.forMs))
    if (wasWoken && !this.#wasNotified) this.#interval.reset()
    this.#wasNotified = false
    return CLAIMING
  }

  #waitIdle(): Promise<boolean> {
    const { store, slots, pollMs, lifecycle, reports } = this.#parts
    return idleSleep(this.#interval, {
      store,
      kinds: slots.claimable,
      pollMs,
      wake: lifecycle.wake,
      outage: reports.outage,
      answered: async () => {
        reports.storeAnswered([])
        await this.#inspectBacklog()
      },
    })
  }

  /** From time to time, warns of due jobs that no worker takes, and moves jobs with a call in doubt to the head of the queue. */
  async #inspectBacklog(): Promise<void> {
    const { store, slots, unhandled, reports } = this.#parts
    if (!unhandled.isDue) return
    const inspect = async () => putDoubtFirst(store, slots.claimable, await unhandled.look())
    // The claim that follows reports a failure of the store.
    await reports.outage.watched(inspect()).catch(() => {})
  }

  // The events that end a wait.

  announce(by: 'this process' | 'another process'): void {
    this.#isAnnounced = true
    if (by === 'another process') this.#wasNotified = true
    this.#parts.lifecycle.wake.notify()
  }

  slotFreed(): void {
    if (this.#parts.claims.isWaiting) this.#parts.lifecycle.wake.notify()
  }

  /** @param mayFreeJob - Its end may have made a job due. */
  jobEnded(mayFreeJob: boolean): void {
    const { polls, claims, prefetch, lifecycle } = this.#parts
    polls.outdate()
    if (claims.isWaiting || ((mayFreeJob || this.#drains > 0) && prefetch.waiting === 0)) lifecycle.wake.notify()
  }

  /** The worker has released prefetched jobs, which are due again. */
  jobsGivenBack(): void {
    this.#parts.polls.outdate()
    this.#parts.lifecycle.wake.notify()
  }

  // For `worker.drain`.

  get lastPoll(): number {
    return this.#parts.polls.last
  }

  /** Whether no job runs, and a later poll than this one has found nothing. */
  isDrainedSince(poll: number): boolean {
    const { polls, lifecycle, running, prefetch } = this.#parts
    return polls.wasEmptySince(poll, lifecycle.state === 'running') && running.size === 0 && prefetch.held === 0
  }

  /** Asks for a poll at once. Resolves with true if a poll finds the worker drained within `ms`. */
  async pollForDrain(ms: number): Promise<boolean> {
    this.#parts.lifecycle.wake.notify()
    this.#drains += 1
    const isDrained = await this.#drained.sleep(ms)
    this.#drains -= 1
    return isDrained
  }
}
