/**
 * The events and warnings of a worker. Nothing here changes what the worker does.
 *
 * @module
 */

import type { DueJob, DueJobs } from '../../../contracts/store/job/job-store.ts'
import { loggable } from '../../../shared/loggable.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import { callSafely, failureOf } from '../../../shared/safe-callback.ts'
import { withoutScope } from '../../claim/limits.ts'
import type { Engine } from '../../operation/engine.ts'
import { Outage } from '../../outage/worker-or-schedule-outage.ts'
import { wasCancelled } from '../cancel/cancel.ts'
import { reportOtherSteps } from '../finish/warnings.ts'
import type { LeaseSettings } from '../options.ts'
import type { Attempted } from '../owner/claimed.ts'
import { reportCrashes, reportLost } from '../owner/warnings.ts'
import type { WorkerEvent } from './events.ts'
import type { WorkerSettings } from './options.ts'
import { definedName } from './slots.ts'

type KindOf = (name: string) => { readonly settings: LeaseSettings } | undefined

export class WorkerReports {
  /** For failures that `onEvent` gets too. It prints nothing if the application has that callback. */
  readonly warnings: Reporter
  readonly outage: Outage
  readonly #engine: Engine<unknown>
  readonly #onEvent: WorkerSettings['onEvent']
  readonly #onEventFailed: (error: unknown) => void
  readonly #kindOf: KindOf
  #answeredMs: number | null = null

  constructor(engine: Engine<unknown>, onEvent: WorkerSettings['onEvent'], kindOf: KindOf) {
    this.warnings = engine.reporter.unlessHeardBy(onEvent)
    this.outage = new Outage('Jobs', engine.reporter, this.warnings)
    this.#engine = engine
    this.#onEvent = onEvent
    this.#onEventFailed = failureOf('onEvent of once.worker', engine.reporter)
    this.#kindOf = kindOf
  }

  get lastAnswerAgeMs(): number | null {
    return this.#answeredMs === null ? null : performance.now() - this.#answeredMs
  }

  /** @param parked - The jobs that the poll has parked, because they have crashed too often. */
  storeAnswered(parked: DueJobs['parked']): void {
    this.#answeredMs = performance.now()
    for (const { id, kind, claims } of parked) this.emit({ event: 'parked', id, kind, claims })
    for (const job of parked) reportCrashes(this.warnings, job)
  }

  storeFailed(error: unknown, retryInMs: number): void {
    this.outage.failed(error)
    this.emit({ event: 'storeUnavailable', error, retryInMs })
  }

  async attemptEnded(job: DueJob, ended: Attempted): Promise<void> {
    const facts = { id: job.id, kind: job.kind ?? '', fence: job.lease.fence }
    if (ended.kind === 'completed') return this.emit({ event: 'completed', ...facts })
    if (ended.kind === 'released') {
      const { state, reason, error, waiting } = ended
      if (waiting === undefined) this.emit({ event: 'released', ...facts, state, reason, error })
      return
    }
    // A cancel ends the lease on purpose.
    if (!(await wasCancelled(this.#engine.store.jobs, job.lease))) reportLost(this.warnings, job, job.leaseMs)
    this.emit({ event: 'leaseLost', ...facts })
  }

  emit(event: WorkerEvent): void {
    const { reporter } = this.#engine
    if ('id' in event) reporter.events.tally.add('worker', this.#eventName(event.kind), event.event)
    if (this.#onEvent !== undefined) callSafely(this.#onEvent, loggable(event), this.#onEventFailed)
    if (event.event === 'released') reportOtherSteps(reporter, event)
    if (event.event === 'unclaimed') reporter.events.emit('job.unclaimed', this.#eventName(event.kind))
    if (event.event === 'parked')
      reporter.events.emit('job.parked', this.#eventName(event.kind), { id: event.id, reason: 'claims' })
  }

  #eventName(kind: string | null): string {
    const name = definedName(kind)
    return this.#kindOf(name)?.settings.eventName ?? withoutScope(name)
  }
}
