/**
 * Sends one operation: stores it first, retries until there is an answer, then deletes it from the storage.
 *
 * The loop checks the time of the next attempt (`nextAt`) after every wait, because timers may fire early. ./classify-answer.ts
 * classifies the answers and ./backoff.ts computes the waits.
 *
 * @module
 */

import { answerOf, statusOf, statusUrlOf } from './accepted-status.ts'
import { type Answer, type Attempted, type AttemptRequest, attempt, isEventStream, responseOf } from './attempt.ts'
import { backoffMs } from './backoff.ts'
import { type Decision, decide, type Seen, turnedAway } from './classify-answer.ts'
import { type GivenHeaders, headersOfAttempt, pairsOf } from './headers.ts'
import { JobOutput } from './job-output.ts'
import { keyHeader } from './key.ts'
import { problemOf, problemOfRefusal } from './problem.ts'
import type { GaveUpReason, LastSeen, OperationResult, UnknownReason } from './result.ts'
import { retryAfterMs } from './retry-after.ts'
import { hostBudget, type RetryBudget, type RetryCause } from './retry-budget.ts'
import type { Entry } from './save-and-remove-entry.ts'
import type { HeldTurn } from './sender-lock.ts'
import type { Settings } from './settings.ts'
import type { OperationRecord } from './stored-record.ts'

interface Accepted {
  readonly answer: Answer
  readonly statusUrl: string
  /** Whether the 202 said itself that the operation goes on there. */
  readonly ours: boolean
  /** Whether sending the operation again returns the same 202. */
  readonly recorded: boolean
}

/** The polling interval if the status resource sends no Retry-After. */
const ASK_MS = 1_000

export class Sending {
  #record: OperationRecord
  readonly #entry: Entry
  readonly #turn: HeldTurn
  readonly #settings: Settings
  #deadlineAt: number
  readonly #signal: AbortSignal | undefined
  readonly #budget: RetryBudget
  /** The lifetime before the service has shortened it in this call. */
  readonly #lifetimeMs: number
  #nextAt: number
  /** The latest time read from the clock. */
  #seenAt = 0
  #retries = 0
  #paid: RetryCause | undefined
  #last: LastSeen | undefined
  /** The 202 whose status resource is asked instead of sending again. */
  #accepted: Accepted | undefined
  readonly #output: JobOutput | undefined
  /** The time limit of the call. */
  readonly #deadlineMs: number

  constructor(
    record: OperationRecord,
    entry: Entry,
    turn: HeldTurn,
    settings: Settings,
    deadlineAt: number,
    signal: AbortSignal | undefined,
  ) {
    this.#record = record
    this.#lifetimeMs = record.lifetimeMs
    this.#entry = entry
    this.#turn = turn
    this.#settings = settings
    this.#deadlineAt = deadlineAt
    this.#deadlineMs = deadlineAt - settings.clock.now()
    this.#output = settings.onOutput && new JobOutput(settings.onOutput)
    this.#signal = signal
    this.#budget = settings.budget ?? hostBudget(new URL(record.url).host)
    this.#nextAt = (record.notBeforeAt ?? 0) - setBackMs(record, settings.clock.now())
  }

  async run(): Promise<OperationResult> {
    const { clock } = this.#settings
    for (;;) {
      const now = this.#now()
      const { firstSentAt } = this.#record
      // A question to the status resource cannot run the operation again.
      const lifetimeMs = this.#accepted === undefined ? this.#record.lifetimeMs : this.#lifetimeMs
      // With a clock that is off by more than the lifetime, the age of the operation is unknown.
      if (firstSentAt !== null && Math.abs(now - firstSentAt) >= lifetimeMs) return this.#unknown('lifetime')
      if (this.#signal?.aborted === true) return this.#gaveUp('aborted')
      if (now >= this.#deadlineAt || this.#nextAt >= this.#deadlineAt) return this.#gaveUp('deadline')
      if (now < this.#nextAt) {
        await this.#turn.extend(this.#nextAt)
        const wait = this.#nextAt - now
        await clock.sleep(wait, this.#signal)
        if (this.#now() < now) this.#setBack(wait)
        continue
      }
      const result = this.#accepted === undefined ? await this.#send() : await this.#ask(this.#accepted)
      if (result !== undefined) return result
    }
  }

  /**
   * The clock may be set back while a call runs. Its deadline and its next attempt move with it, so that the call does not
   * last longer by that.
   */
  #now(): number {
    const now = this.#settings.clock.now()
    const back = this.#seenAt - now
    this.#seenAt = now
    if (back > 0) this.#setBack(back)
    return now
  }

  #setBack(ms: number): void {
    this.#deadlineAt -= ms
    this.#nextAt -= ms
  }

  /** One attempt of the operation; undefined = another one is needed. */
  async #send(): Promise<OperationResult | undefined> {
    const { key, url, method, headers, body, quotedKey } = this.#record
    const extra = await this.#attemptHeaders(url)
    if (extra === undefined) return this.#again(null, 'failure')
    const all = headersOfAttempt(headers, keyHeader(key, quotedKey), extra)
    await this.#turn.extend(this.#now())
    const attempts = this.#record.attempts + 1
    const firstSentAt = this.#record.firstSentAt ?? this.#now()
    const { unanswered } = this.#record
    this.#record = { ...this.#record, attempts, firstSentAt, notBeforeAt: null, unknown: null, unanswered: true }
    await this.#entry.save(this.#record)
    if (this.#now() >= this.#deadlineAt) return this.#gaveUp('deadline')

    const ageMs = this.#now() - firstSentAt
    const attempted = await this.#attempt(method, url, all, body)
    if (attempted.kind !== 'answer') return this.#failed(attempted)
    const { answer } = attempted
    this.#shortenLifetime(ageMs, answer.headers.get('idempotency-retention'))
    const seen = { ...this.#seen(answer), unanswered: unanswered || leavesDoubt(answer) }
    if (turnedAway(seen)) this.#record = { ...this.#record, unanswered: seen.unanswered }
    this.#last = { kind: 'answer', status: answer.status, problem: seen.problem }
    return this.#follow(decide(seen), answer, seen)
  }

  /** After its retention the service would run a repeat again. @param ageMs - Of the operation when the attempt began. */
  #shortenLifetime(ageMs: number, seconds: string | null): void {
    if (seconds === null || !/^\d{1,10}$/.test(seconds)) return
    const lifetimeMs = Math.min(this.#lifetimeMs, Math.max(1, ageMs + Number(seconds) * 1_000))
    this.#record = { ...this.#record, lifetimeMs }
  }

  async #follow(decision: Decision, answer: Answer, seen: Seen): Promise<OperationResult | undefined> {
    switch (decision.kind) {
      case 'again': {
        const { waitMsMin } = decision
        if (answer.status === 409 || answer.status === 202) return this.#again(waitMsMin, 'progress')
        return this.#again(waitMsMin, waitMsMin === null ? 'failure' : 'paced')
      }
      case 'ask':
        this.#accepted = { answer, statusUrl: decision.statusUrl, ours: seen.accepted, recorded: seen.recorded }
        return this.#again(decision.waitMsMin ?? 0, 'progress')
      case 'later':
        return this.#gaveUp(decision.reason)
      case 'unknown':
        this.#budget.refund(this.#paid)
        return this.#unknown(decision.reason)
      case 'completed':
        return this.#completed(answer)
      case 'refused': {
        const { safeNewKey } = decision
        const { status } = answer
        return this.#answered({ state: 'refused', status, problem: seen.problem, safeNewKey, ...this.#parts(answer) })
      }
    }
  }

  /** Asks the status resource once; undefined = go on. */
  async #ask(accepted: Accepted): Promise<OperationResult | undefined> {
    const { statusUrl, ours } = accepted
    const output = ours && this.#output?.isOver === false ? this.#output : undefined
    const url = output?.urlOf(statusUrl) ?? statusUrl
    const extra = await this.#attemptHeaders(url)
    if (extra === undefined) return this.#again(ASK_MS, 'failure')
    await this.#turn.extend(this.#now())
    const headers = new Headers(
      pairsOf(extra, 'attemptHeaders').map(([name, value]): [string, string] => [name, value]),
    )
    const attempted = await (output === undefined
      ? this.#attempt('GET', url, headers, null)
      : this.#readOutput(output, url, headers))
    if (attempted.kind !== 'answer') return this.#failed(attempted)
    const { answer } = attempted
    // This answer is about the status resource, not about an attempt.
    const seen = { ...this.#seen(answer), unanswered: false }
    this.#last = { kind: 'answer', status: answer.status, problem: seen.problem }
    if (output !== undefined && (isEventStream(answer.headers) || answer.status === 403)) {
      // A caller may be allowed to see the state of a job, but not its output.
      output.isOver ||= answer.status === 403
      if (!output.isOver) return this.#again(output.retryMs, output.hasFailed ? 'failure' : 'progress')
      this.#retries = 0
      return undefined
    }
    const status = statusOf(answer.body)
    switch (status?.state) {
      case 'in-progress':
        return this.#again(seen.retryAfterMs ?? ASK_MS, 'progress')
      case 'unknown':
        return this.#unknown('outcome-unknown')
      case 'completed':
        if (status.result !== undefined) {
          const stored = answerOf(status.result, answer.headers)
          const found = this.#seen(stored)
          // A stored 202 may point to this very resource.
          const replay = { ...found, recorded: true, accepted: found.accepted && found.statusUrl !== statusUrl }
          this.#last = { kind: 'answer', status: stored.status, problem: replay.problem }
          return this.#follow(decide(replay), stored, replay)
        }
        break
      case 'not-found':
        break
      case undefined: {
        if (answer.status === 401 || answer.status === 407) return this.#gaveUp('login')
        const decision = answer.status >= 400 ? decide(seen) : undefined
        if (decision?.kind === 'again') return this.#again(decision.waitMsMin ?? ASK_MS, 'failure')
        // Not our status document, so the 202 was the final answer and the caller can follow its Location.
        if (!ours) return this.#completed(accepted.answer)
        // The recorded 202 of a job stays, also after an operator has ended that job.
        if (accepted.recorded && seen.problem?.code === 'NOT_APPLIED') return this.#follow(decide(seen), answer, seen)
      }
    }
    if (accepted.recorded) {
      // Its result was too large for an earlier release, or the service withholds it.
      if (status?.state === 'completed') return this.#unknown('result-unavailable')
      // The job may still fail, and sending the operation again would only return the same 202.
      return this.#gaveUp(answer.status === 403 || seen.page ? 'login' : 'fault')
    }
    // Completed without its result, or not found: sending the operation again returns its answer.
    this.#accepted = undefined
    return this.#again(0, 'paced')
  }

  async #readOutput(output: JobOutput, url: string, headers: Headers): Promise<Attempted> {
    const { lastId } = output
    headers.set('accept', 'text/event-stream, application/json')
    const attempted = await this.#attempt('GET', url, headers, null, (body) => output.read(body))
    if (output.thrown !== undefined) throw output.thrown.error as Error
    if (output.lastId !== lastId) {
      this.#deadlineAt = this.#now() + this.#deadlineMs
      this.#retries = 0
    }
    return attempted
  }

  #attempt(
    method: string,
    url: string,
    headers: Headers,
    body: Uint8Array<ArrayBuffer> | null,
    readEvents?: AttemptRequest['readEvents'],
  ): Promise<Attempted> {
    const { attemptTimeoutMs, fetch, redirect, responseBytesMax } = this.#settings
    const { credentials } = this.#record
    const timeoutMs = Math.min(attemptTimeoutMs, this.#deadlineAt - this.#now())
    const signal = this.#signal
    return attempt({
      fetch,
      url,
      method,
      headers,
      body,
      credentials,
      redirect,
      timeoutMs,
      responseBytesMax,
      signal,
      readEvents,
    })
  }

  async #attemptHeaders(url: string): Promise<GivenHeaders | undefined> {
    const { key, owner } = this.#record
    try {
      return await this.#settings.attemptHeaders({ key, url, owner })
    } catch (error) {
      this.#last = { kind: 'network', error }
      return undefined
    }
  }

  #failed(attempted: Exclude<Attempted, { kind: 'answer' }>): Promise<OperationResult | undefined> {
    if (attempted.kind === 'aborted') return this.#gaveUp('aborted')
    this.#last = attempted
    return this.#again(null, attempted.kind === 'timeout' ? 'timeout' : 'failure')
  }

  #seen(answer: Answer): Seen {
    const { status, headers, opaque, body } = answer
    const recorded = isTrue(headers.get('idempotency-recorded')) || isTrue(headers.get('idempotent-replayed'))
    const said = recorded || opaque || leavesDoubt(answer) ? undefined : this.#settings.isAnswer(responseOf(answer))
    return {
      status,
      opaque,
      recorded: recorded || said === true,
      page: said === false || /^(?:text\/html|application\/xhtml\+xml)\b/i.test(headers.get('content-type') ?? ''),
      unanswered: this.#record.unanswered,
      retryAfterMs: retryAfterMs(headers.get('retry-after'), this.#now()),
      statusUrl: statusUrlOf(this.#record.url, headers.get('location')),
      accepted: status === 202 && statusOf(body)?.state === 'in-progress',
      problem: problemOfRefusal(headers.get('idempotency-refusal')) ?? problemOf(headers.get('content-type'), body),
    }
  }

  /**
   * Sets the time of the next attempt, or ends the call if there will be no attempt. With `progress` the service is
   * working on the operation, so the poll is not a retry and costs no budget.
   */
  async #again(waitMsMin: number | null, cause: RetryCause | 'progress'): Promise<OperationResult | undefined> {
    const { backoff, random } = this.#settings
    const now = this.#now()
    const notBeforeAt = waitMsMin === null || waitMsMin === 0 ? null : now + waitMsMin
    if (cause === 'progress') {
      this.#budget.refund(this.#paid)
      this.#paid = undefined
      // The service named the time of the next poll, so earlier failures no longer lengthen the wait.
      if (notBeforeAt !== null) this.#retries = 0
    }
    this.#nextAt = now + backoffMs(this.#retries, waitMsMin, random, backoff)
    this.#record = { ...this.#record, notBeforeAt }
    if (this.#nextAt >= this.#deadlineAt) return this.#gaveUp('deadline')
    if (cause !== 'progress') {
      if (!this.#budget.take(cause)) return this.#gaveUp('budget')
      this.#paid = cause
    }
    this.#retries += 1
    if (notBeforeAt !== null) await this.#entry.save(this.#record)
    return undefined
  }

  #completed(answer: Answer): Promise<OperationResult> {
    return this.#answered({ state: 'completed', ...this.#parts(answer) })
  }

  #parts(answer: Answer) {
    const { key, attempts } = this.#record
    const replayed = isTrue(answer.headers.get('idempotent-replayed'))
    return { key, attempts, replayed, response: responseOf(answer), bodyOmitted: answer.bodyOmitted }
  }

  async #answered(result: Extract<OperationResult, { state: 'completed' | 'refused' }>): Promise<OperationResult> {
    this.#budget.refund(this.#paid)
    // The receiver may read the body; the caller gets one that is not read yet.
    await this.#settings.onAnswer({ ...result, response: result.response.clone() })
    await this.#entry.remove()
    return this.#ended(result)
  }

  async #unknown(reason: UnknownReason): Promise<OperationResult> {
    this.#record = { ...this.#record, unknown: reason }
    await this.#entry.save(this.#record)
    const { key, attempts } = this.#record
    const problem = this.#last?.kind === 'answer' ? this.#last.problem : undefined
    return this.#ended({ state: 'unknown', reason, problem, key, attempts })
  }

  async #gaveUp(reason: GaveUpReason): Promise<OperationResult> {
    await this.#entry.save(this.#record)
    const { key, attempts, notBeforeAt } = this.#record
    return this.#ended({ state: 'gaveUp', reason, last: this.#last, notBeforeAt, key, attempts })
  }

  #ended<T extends OperationResult>(result: T): T {
    return this.#entry.error === undefined ? result : { ...result, storageError: this.#entry.error }
  }
}

/** A refusal that may follow work of its own attempt: of a half-done operation, or of the page that a redirect led to. */
function leavesDoubt({ status, headers, redirected }: Answer): boolean {
  return status >= 400 && (redirected || headers.get('idempotency-recorded')?.toLowerCase() === 'partly')
}

function isTrue(header: string | null): boolean {
  return header?.toLowerCase() === 'true'
}

/** A lower bound on how far the clock was set back since the first attempt. The stored times are ahead by that much. */
function setBackMs({ firstSentAt }: OperationRecord, now: number): number {
  return firstSentAt === null ? 0 : Math.max(0, firstSentAt - now)
}
