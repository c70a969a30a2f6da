/**
 * Fallback: deals with a message that was not applied. It stores the message in waiting or quarantine, as ./decide.ts says,
 * and returns `done` only after that write has committed. (I9, R31, R34)
 *
 * @module
 */

import type {
  DeliveryClaim,
  InboxQuarantineReason,
  InboxStore,
  InboxVerdict,
  NewQuarantine,
  NewWaiting,
} from '../../../contracts/store/inbox/inbox-store.ts'
import type { Difference } from '../../../fingerprint/difference.ts'
import type { FingerprintSecrets } from '../../../fingerprint/stored.ts'
import { detailsOf } from '../../../shared/error-details.ts'
import { describeError, isOwnError } from '../../../shared/error-name.ts'
import { sourceOf } from '../../../shared/error-source.ts'
import { isOnceError, OnceError } from '../../../shared/errors.ts'
import { originalOf } from '../../../shared/on-error.ts'
import { isError } from '../../../shared/unknown-values.ts'
import { failureText, placeIn, withPlace } from '../../stored/failure-text.ts'
import { type AttemptResult, isStoreUnavailable } from '../apply/attempt.ts'
import type { Replies } from '../apply/replies.ts'
import type { Envelope, Refusal } from '../message/envelope.ts'
import type { ExpiredMessage } from '../message/expired.ts'
import { isPartitionThrottled } from '../partition-throttled-error.ts'
import { afterFailure, afterVerdict, type Decision, type RetryLimits, type WaitDecision } from './decide.ts'
import { APPLIED, DEAD_LETTER, type Disposition, DUPLICATE, QUARANTINED, WAITING } from './disposition.ts'
import type { MessageEvents } from './message-events.ts'
import { judgeMismatch } from './mismatch.ts'
import { isRetriedByHost, limitsFor, returned } from './retry-by-host.ts'
import { isOutage } from './schema-registry-outage.ts'

/**
 * Why a message was not applied. `exhausted`: the process died during its last permitted attempt. `expired`: it is older than
 * the retention, and may be a repeat.
 */
export type NotApplied =
  Exclude<AttemptResult, { kind: 'committed' }> | { readonly kind: 'noHandler' | 'exhausted' | 'expired' }

export interface FallbackSettings extends RetryLimits {
  /** Only waiting messages of these types hold back their keys; undefined if all do. */
  readonly holdingTypes?: readonly string[] | undefined
  readonly stopKeyOnQuarantine?: boolean | undefined
  /** Whether `otherTypes` sends this type to quarantine. */
  readonly quarantinesType: (type: string) => boolean
  /** A message that waits for another one is due again after this time. */
  readonly pollMs: number
  readonly secrets?: FingerprintSecrets | undefined
  readonly whenMismatch: 'quarantine' | 'dead-letter'
  /** Only an inbox has it. Its caller waits, so a message is not kept in memory for long. */
  readonly whenFailed?: 'throw' | 'store' | undefined
}

/**
 * This many lost connections during one message count as an outage. Further ones count as failed attempts, because a
 * message that always ends its session must not block the others for ever. (B47, R34)
 */
export const LOSSES_MAX = 3
const UNRESOLVED_PAUSE_MS = 200
/** A row without a type may be claimed although no handler takes it (`typesToClaim`). */
const UNTYPED_PAUSE_MS = 60_000
/** Longest pause of a message that the store rejects or throttles, or that waits for `decode`. */
const REJECTED_PAUSE_MS_MAX = 5_000

export class Fallback<Tx> {
  readonly #store: InboxStore<Tx>
  readonly #settings: FallbackSettings
  readonly #events: MessageEvents
  readonly #replies: Replies | undefined

  constructor(store: InboxStore<Tx>, settings: FallbackSettings, events: MessageEvents, replies?: Replies) {
    this.#replies = replies
    this.#store = store
    this.#settings = settings
    this.#events = events
  }

  /** Never rejects. */
  settle(envelope: Envelope, result: NotApplied): Promise<Disposition> {
    return this.#settle(envelope, result).catch((error: unknown) => this.#failedFor(envelope, error))
  }

  /** Whether the message is only done after its reply. */
  isRequest(envelope: Envelope): boolean {
    return this.#replies?.isRequest(envelope) === true
  }

  /** For a request that was applied just now. Never rejects. */
  answer(envelope: Envelope, result: string | undefined): Promise<Disposition> {
    return this.#answer(envelope, result).catch((error: unknown) => this.#storeFailed(error, envelope))
  }

  /** Stores messages that must wait for earlier ones of their keys: in one statement, in their order. */
  async waitTogether(envelopes: readonly Envelope[], into: Map<Envelope, Disposition>): Promise<void> {
    const wait = { kind: 'wait', reason: 'behind', dueInMs: 0 } as const
    if (envelopes[0]?.claim !== undefined) return await this.#releaseTogether(envelopes, into)
    try {
      const results = await this.#store.wait(envelopes.map((envelope) => waitingRow(envelope, wait)))
      for (const [index, envelope] of envelopes.entries()) {
        const isMismatch = results[index] === 'mismatch'
        if (results[index] === 'stored') this.#events.cameAgain(envelope, 'busy')
        if (!isMismatch) this.#events.waiting(envelope, wait, undefined)
        into.set(envelope, isMismatch ? await this.settle(envelope, refused('mismatch')) : WAITING)
      }
    } catch (error) {
      // The store may have rejected only one of them.
      for (const envelope of envelopes) {
        into.set(
          envelope,
          isStoreUnavailable(error) ? { kind: 'unavailable', error } : await this.settle(envelope, refused('behind')),
        )
      }
    }
  }

  /** These were claimed with an earlier message of their key, and are due as soon as that one has left. */
  async #releaseTogether(envelopes: readonly Envelope[], into: Map<Envelope, Disposition>): Promise<void> {
    const claims = envelopes.flatMap(({ claim }) => claim ?? [])
    const disposition = await this.#store.release(claims, 0).then(
      () => WAITING,
      (error: unknown) => this.#storeFailed(error),
    )
    for (const envelope of envelopes) into.set(envelope, disposition)
  }

  /** Quarantines unusable deliveries together, or one by one if the store rejects one of them. */
  async refuse(refusals: readonly Refusal[]): Promise<[Refusal, Disposition][]> {
    try {
      await this.#store.quarantine(refusals.map((one) => quarantineRow(one, this.#toStore(one.thrown))))
      for (const refusal of refusals) this.#events.refused(refusal)
      return refusals.map((refusal) => [refusal, QUARANTINED])
    } catch (error) {
      if (isStoreUnavailable(error) || refusals.length === 1)
        return refusals.map((one) => [one, this.#storeFailed(error)])
      const dispositions: [Refusal, Disposition][] = []
      for (const refusal of refusals) dispositions.push(...(await this.refuse([refusal])))
      return dispositions
    }
  }

  /** Stores a redelivered message before it runs, so its attempt is counted even if it crashes the process. (I15) */
  async claim(
    envelope: Envelope,
    owner: string,
    leaseMs: number,
  ): Promise<Disposition | Extract<DeliveryClaim, { kind: 'claimed' }>> {
    try {
      const answer = await this.#store.claimDelivery(envelope.mark, envelope.stored(), { owner, leaseMs })
      if (answer.kind === 'claimed') return answer
      if (answer.kind === 'stored' || answer.kind === 'quarantined') this.#events.cameAgain(envelope, 'busy')
      if (answer.kind === 'stored') return WAITING
      if (answer.kind === 'quarantined') return QUARANTINED
      return await this.#verdict(envelope, answer.kind)
    } catch (error) {
      return await this.#failedFor(envelope, error)
    }
  }

  /**
   * Releases the old messages that cannot have had a mark, such as those of a new consumer or of a backlog. Never rejects.
   *
   * @returns The failure of the store, if any.
   */
  async releaseNew(envelopes: readonly Envelope[]): Promise<NotApplied | undefined> {
    const old = envelopes.filter(({ expired }) => expired?.markedFromMs !== undefined)
    if (old[0] === undefined) return undefined
    try {
      // The marks first, because a purge may take one between the two reads.
      const verdicts = await this.#store.lookup(old.map(({ mark }) => mark))
      const purgedMs = await this.#store.purgedUntilMs(old[0].mark.consumer)
      for (const [index, envelope] of old.entries()) {
        const { markedFromMs = 0 } = envelope.expired as ExpiredMessage
        if (verdicts[index] === 'new' && purgedMs < markedFromMs) envelope.expired = undefined
      }
      return undefined
    } catch (error) {
      return { kind: 'unavailable', error }
    }
  }

  /** Returns and reports the messages that were applied before and need no reply. @throws the error of the store. */
  async findDuplicates(envelopes: readonly Envelope[]): Promise<readonly Envelope[]> {
    const verdicts = await this.#store.lookup(envelopes.map((envelope) => envelope.mark))
    const duplicates = envelopes.filter((one, index) => verdicts[index] === 'duplicate' && !this.isRequest(one))
    for (const envelope of duplicates) this.#events.report('duplicate', envelope)
    return duplicates
  }

  async #settle(envelope: Envelope, result: NotApplied): Promise<Disposition> {
    switch (result.kind) {
      case 'refused':
        return await this.#verdict(envelope, result.verdicts[0] ?? 'busy')
      case 'failed':
        return await this.#failed(envelope, result.error)
      case 'noHandler': {
        const dueInMs = envelope.claim !== undefined && envelope.stored().type === '' ? UNTYPED_PAUSE_MS : 0
        return await this.#wait(envelope, { kind: 'wait', reason: 'no-handler', dueInMs })
      }
      case 'exhausted':
        // The last attempt may have ended after its commit: before its reply, or before a document store removed its row.
        if ((await this.#store.lookup([envelope.mark]))[0] === 'duplicate') {
          return await this.#verdict(envelope, 'duplicate')
        }
        return await this.#quarantine(envelope, 'exhausted')
      case 'expired':
        return await this.#expired(envelope)
      case 'unresolved':
        return await this.#unresolved(envelope)
      case 'connectionLost':
        envelope.losses += 1
        if (envelope.losses > LOSSES_MAX) return await this.#failed(envelope, result.error)
        // The next connection shows whether the store is down. After a freeze, those of the pool may only be stale.
        if (this.#settings.whenFailed !== undefined) return { kind: 'again', afterMs: 0 }
        return { kind: 'unavailable', error: result.error }
      case 'fenced':
        return this.#fenced(envelope)
      case 'unavailable':
      case 'unfit':
        return await this.#failedFor(envelope, result.error)
      case 'stopped':
        return { kind: 'stopped' }
    }
  }

  /** The message of a throttled partition moves to the store, because it would use up the prefetch here. Never rejects. */
  async #failedFor(envelope: Envelope, error: unknown): Promise<Disposition> {
    if (!isPartitionThrottled(error)) return this.#storeFailed(error, envelope)
    return await this.#waitUncounted(envelope, error).catch((other: unknown) => this.#storeFailed(other, envelope))
  }

  #waitUncounted(envelope: Envelope, error: unknown): Promise<Disposition> {
    const dueInMs = Math.min(REJECTED_PAUSE_MS_MAX, this.#settings.backoff.maxMs)
    return this.#wait(envelope, { kind: 'wait', reason: 'behind', dueInMs }, error)
  }

  /** If the store is available and rejects one message, only that message is delayed. */
  #storeFailed(error: unknown, envelope?: Envelope): Disposition {
    if (isStoreUnavailable(error) && !isPartitionThrottled(error)) return { kind: 'unavailable', error }
    if (envelope !== undefined) this.#events.error(envelope, error)
    if (this.#settings.whenFailed !== undefined) return { kind: 'returned', error }
    return { kind: 'again', afterMs: Math.min(REJECTED_PAUSE_MS_MAX, this.#settings.backoff.maxMs) }
  }

  async #expired(envelope: Envelope): Promise<Disposition> {
    const [verdict = 'new'] = await this.#store.lookup([envelope.mark])
    if (verdict !== 'new') return await this.#verdict(envelope, verdict)
    return await this.#quarantine(envelope, 'expired', undefined, envelope.expired?.cause)
  }

  async #unresolved(envelope: Envelope): Promise<Disposition> {
    this.#events.report('unresolved', envelope)
    envelope.marksFirst = true
    envelope.losses += 1
    if (envelope.losses <= LOSSES_MAX) return { kind: 'again', afterMs: UNRESOLVED_PAUSE_MS }
    // The commit may have succeeded, so look for the mark before counting a failure.
    const [verdict] = await this.#store.lookup([envelope.mark])
    if (verdict !== undefined && verdict !== 'new') return await this.#verdict(envelope, verdict)
    return await this.#failed(envelope, new OnceError('COMMIT_UNRESOLVED', 'The database did not confirm the commit'))
  }

  async #verdict(envelope: Envelope, verdict: InboxVerdict): Promise<Disposition> {
    if (verdict === 'new') return APPLIED
    if (verdict === 'mismatch') return await this.#mismatch(envelope)
    if (verdict === 'busy') envelope.busy += 1
    if (verdict === 'duplicate') this.#events.report(verdict, envelope)
    if (verdict === 'duplicate' && this.isRequest(envelope)) {
      return await this.#answer(envelope, await this.#replies?.storedFor(envelope))
    }
    // With a pause, each message of a busy key would still wait when the next one arrives, and the key would never catch up.
    const isCounted = envelope.claim !== undefined && envelope.claim.uncounted !== true
    const behindMs = verdict === 'behind' && !isCounted ? 0 : this.#settings.pollMs
    return await this.#carryOut(envelope, afterVerdict(verdict, envelope.busy, behindMs))
  }

  /** If the reply cannot be sent now, the request waits uncounted, and comes again as a duplicate. */
  async #answer(envelope: Envelope, result: string | undefined): Promise<Disposition> {
    const sent = result === undefined ? undefined : await this.#replies?.send(envelope, result)
    if (sent !== undefined && sent.kind !== 'confirmed') {
      const willRetry = sent.kind === 'refused' || sent.kind === 'disconnected'
      this.#events.unanswered(envelope, sent.kind, sent.reason, willRetry)
      if (willRetry)
        return await this.#wait(envelope, { kind: 'wait', reason: 'behind', dueInMs: this.#settings.pollMs })
    }
    return await this.#carryOut(envelope, { kind: 'settle' })
  }

  async #mismatch(envelope: Envelope): Promise<Disposition> {
    const judged = await judgeMismatch(this.#store, envelope, this.#settings.secrets)
    if (judged === 'duplicate') return await this.#verdict(envelope, judged)
    // A waiting row has left the broker, so only the quarantine can take it.
    const isDeadLetter = this.#settings.whenMismatch === 'dead-letter' && envelope.claim === undefined
    this.#events.mismatch(envelope, judged, isDeadLetter)
    if (isDeadLetter) return DEAD_LETTER
    return await this.#quarantine(envelope, 'mismatch', undefined, judged)
  }

  /**
   * The claim is gone. Usually another consumer has the message now. But the claim of a redelivery is written without
   * waiting for the disk, so after a server crash the broker's copy may be the only one. It must not be acknowledged yet.
   */
  #fenced(envelope: Envelope): Disposition {
    this.#events.report('leaseLost', envelope)
    return envelope.delivery === undefined ? WAITING : { kind: 'again', afterMs: UNRESOLVED_PAUSE_MS, reclaim: true }
  }

  async #failed(envelope: Envelope, error: unknown): Promise<Disposition> {
    if (isPartitionThrottled(error)) return await this.#failedFor(envelope, error)
    this.#events.threw(envelope, error)
    const { undecodable, notDecoded, attempt } = envelope.message
    if (notDecoded !== undefined && (notDecoded.isLate === true || isOutage(notDecoded.error))) {
      return await this.#waitUncounted(envelope, notDecoded.error)
    }
    const limits = limitsFor(envelope, this.#settings)
    const isUndecodable = undecodable !== undefined || (notDecoded !== undefined && attempt >= limits.attemptsMax)
    return await this.#carryOut(envelope, afterFailure(error, isUndecodable, attempt, limits), error)
  }

  async #carryOut(envelope: Envelope, decision: Decision, error?: unknown): Promise<Disposition> {
    switch (decision.kind) {
      case 'settle':
        if (envelope.claim !== undefined) await this.#store.discard(envelope.claim)
        return DUPLICATE
      case 'again':
        envelope.marksFirst = true
        return decision
      case 'quarantine':
        return await this.#quarantine(envelope, decision.reason, error)
      case 'wait':
        return await this.#wait(envelope, decision, error)
    }
  }

  async #wait(envelope: Envelope, wait: WaitDecision, error?: unknown): Promise<Disposition> {
    const { holdingTypes } = this.#settings
    const freesKey = wait.reason === 'no-handler' && holdingTypes !== undefined && envelope.key !== undefined
    if (envelope.claim === undefined) {
      if (isRetriedByHost(envelope, this.#settings)) return returned(envelope, wait, error)
      const [result] = await this.#store.wait([waitingRow(envelope, wait, this.#toStore(error))])
      if (result === 'mismatch') return await this.#verdict(envelope, result)
      if (result === 'stored') this.#events.cameAgain(envelope, 'busy')
    } else {
      const { reason, dueInMs } = wait
      const result = await this.#store.postpone(envelope.claim, { reason, dueInMs, error: this.#toStore(error) })
      if (result === 'fenced') return this.#fenced(envelope)
    }
    if (freesKey) await this.#store.setAside?.(envelope.mark.consumer, holdingTypes, envelope.mark.id)
    this.#events.waiting(envelope, wait, error)
    return WAITING
  }

  /** @param cause - Explains the reason if no error does. */
  async #quarantine(
    envelope: Envelope,
    reason: InboxQuarantineReason,
    error?: unknown,
    cause?: string | Difference,
  ): Promise<Disposition> {
    const { mark, message, claim } = envelope
    const stopsKey = this.#stopsKey(envelope, reason)
    const why = { reason, stopsKey, error: (typeof cause === 'object' ? cause.text : cause) ?? this.#toStore(error) }
    const attempts = claim?.attempts ?? (reason === 'exhausted' || error !== undefined ? message.attempt : 0)
    if (claim === undefined) {
      const { redelivered } = message
      await this.#store.quarantine([{ ...why, mark, delivery: envelope.stored(), attempts, redelivered }])
    } else if ((await this.#store.quarantineClaimed(claim, why)) === 'fenced') {
      return this.#fenced(envelope)
    }
    this.#events.quarantined(envelope, reason, attempts, error, cause)
    return QUARANTINED
  }

  /** With the other reasons, the handler or a mark has decided about the message. (I8) */
  #stopsKey({ key, message }: Envelope, reason: InboxQuarantineReason): boolean {
    const { stopKeyOnQuarantine, quarantinesType } = this.#settings
    if (!stopKeyOnQuarantine || key === undefined) return false
    if (reason === 'refused') return quarantinesType(message.type)
    return reason === 'exhausted' || reason === 'undecodable'
  }

  #toStore(error: unknown): string | undefined {
    if (error === undefined) return undefined
    return failureText(summaryOf(error), this.#events.stream.storesDetails ? detailsOf(originalOf(error)) : undefined)
  }
}

export function refused(verdict: InboxVerdict): NotApplied {
  return { kind: 'refused', verdicts: [verdict] }
}

function waitingRow(envelope: Envelope, { reason, dueInMs }: WaitDecision, error?: string): NewWaiting {
  const attempts = reason === 'failed' ? envelope.message.attempt : 0
  return { mark: envelope.mark, delivery: envelope.stored(), reason, attempts, dueInMs, error }
}

function quarantineRow({ mark, stored, reason, error, delivery, stopsKey }: Refusal, text = error): NewQuarantine {
  return { mark, delivery: stored, reason, attempts: 0, error: text, redelivered: delivery.redelivered, stopsKey }
}

/** The codes and words of this package stay as they are, because programs compare them. */
function summaryOf(error: unknown): string {
  const summary = describeError(error)
  const isOurs = isOnceError(error) || (isError(error) && isOwnError(error))
  return isOurs || placeIn(summary) !== undefined ? summary : withPlace(summary, sourceOf(error))
}
