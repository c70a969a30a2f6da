/**
 * Event copies: the jobs that keep events which have not been applied.
 *
 * A copy has an id of its own, and its job applies the event under the event's id. So the job and a delivery cannot both take effect.
 * Events with one id and another sender or type are different events, and the later one gets a second place.
 *
 * @module
 */

import type { JobRecord, Release } from '../../contracts/store/job/job-store.ts'
import { decryptedPayload } from '../../domain/job/encryption/encrypted.ts'
import type { DefinedKind } from '../../domain/job/kind.ts'
import { jobOf } from '../../domain/job/payload/stored-job.ts'
import { endSuperseded } from '../../domain/job/replace/superseded.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { refuseOther } from '../../domain/operation/operation.ts'
import { isHeldReason } from '../../domain/stored/parked-webhook-reasons.ts'
import { fingerprint } from '../../fingerprint/fingerprint.ts'
import { hash, randomUUID } from '../../shared/crypto.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { copyIdOf, type Scoped } from './apply.ts'
import {
  areOthers,
  isSameEvent,
  type Origin,
  originOf,
  plainType,
  reportOtherSender,
  senderScope,
} from './id-collisions.ts'
import type { Setup } from './setup.ts'
import { parkedJobOf, storedEventOf, storeJob } from './stored-event.ts'

const LEASE_MS = 30_000

export interface Copy {
  /** Undefined if it has ended, as after an operator's cancel. */
  readonly job: JobRecord | undefined
  /** False if the payload was too large to keep. */
  readonly isWhole: boolean
}

export class EventCopies<Tx> {
  readonly #engine: Engine<Tx>
  readonly #setup: Setup<Tx>

  constructor(engine: Engine<Tx>, setup: Setup<Tx>) {
    this.#engine = engine
    this.#setup = setup
  }

  /** Stores the copy unless the event has one. */
  async keep(scoped: Scoped, kind: DefinedKind<Tx>, delayMs: number): Promise<Copy> {
    const { store } = this.#engine
    const { places, origin } = this.#placesOf(scoped)
    for (const place of places) {
      const storeWith = async (payload: unknown) => {
        const job = parkedJobOf(this.#setup, { ...scoped, event: { ...scoped.event, payload } }, place)
        return await storeJob(this.#engine, kind, job, { version: kind.settings.version, delayMs, origin })
      }
      let isWhole = true
      const id = await storeWith(scoped.event.payload).catch((error: unknown) => {
        // A payload that is nested too deeply overflows the stack.
        if (!isOnceError(error, 'OUTCOME_TOO_LARGE') && !(error instanceof RangeError)) throw error
        isWhole = false
        return storeWith(undefined)
      })
      const job = await store.jobs.find(id)
      const [first, own] = [job && this.#originOf(job), originOf(this.#setup, scoped)]
      if (job === undefined ? await this.#hasEnded(id, origin) : first && isSameEvent(first, own))
        return { job, isWhole }
      if (areOthers(first?.senders, own.senders)) reportOtherSender(this.#engine.reporter, this.#setup, 'kept')
    }
    throw new OnceError('IDEMPOTENCY_KEY_REUSED', 'The copy of this event needs a key that this process lacks')
  }

  /** Ends a delivery as an attempt of the copy's job, which stores its error. Returns false if a worker has the job. */
  async release({ id, token: former }: JobRecord, release: Release): Promise<boolean> {
    const { jobs } = this.#engine.store
    const token = randomUUID()
    const taken = await jobs.takeOver({ id, former, token, leaseMs: LEASE_MS, claimsMax: 1_000, onlyStores: true })
    return taken.kind === 'claimed' && (await jobs.release({ id, token, fence: taken.fence }, release)) === 'stored'
  }

  /** After the event was applied. A copy that stays does no harm: its job finds the event's record, and ends. */
  async remove(scoped: Scoped): Promise<void> {
    const { jobs } = this.#engine.store
    const { scope, event } = scoped
    const ending = { whenReplaced: 'end', retentionMs: this.#setup.policy.transaction.retentionMs } as const
    for (const place of this.#placesOf(scoped).places) {
      const job = await jobs.find(copyIdOf(place === undefined ? scope : senderScope(scope, place), event.id))
      if (job === undefined || job.leaseLeftMs !== null || isHeldReason(job.reason)) continue
      const first = this.#originOf(job)
      if (first === undefined || !isSameEvent(first, originOf(this.#setup, scoped))) continue
      await endSuperseded(jobs, ending, { job, steps: [] }, { by: 'a delivery', mayFinish: false, ifToken: job.token })
    }
  }

  #placesOf(scoped: Scoped): { places: readonly (string | undefined)[]; origin: string } {
    const { eventType, senders = [] } = originOf(this.#setup, scoped)
    const origin = JSON.stringify([senders[0], plainType(eventType)])
    return { places: [undefined, hash('sha256', origin, 'hex').slice(0, 8)], origin }
  }

  /** Other content proves no other event, because providers change members between deliveries. */
  #originOf(job: JobRecord): Origin | undefined {
    const { ring } = this.#setup.policy
    try {
      const stored = storedEventOf(String(jobOf(decryptedPayload(job, ring && { ring, outcome: false })).payload))
      return originOf(this.#setup, stored)
    } catch {
      // This process lacks the job's key, so the job may be another service's.
      return undefined
    }
  }

  /** Whether the job that has ended was this event's. An erased event must not be stored again. */
  async #hasEnded(id: string, origin: string): Promise<boolean> {
    const record = await this.#engine.store.operations.lookup(id)
    if (record === undefined || record.fingerprint.value.byteLength === 0) return record !== undefined
    try {
      refuseOther(record, fingerprint(origin), this.#engine.secrets)
      return true
    } catch {
      return false
    }
  }
}
