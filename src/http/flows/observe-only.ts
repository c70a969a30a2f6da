/**
 * Observe only: lets every request through, and counts and reports those that the guard would have refused or replayed.
 *
 * It remembers requests in memory, so that it needs no tables and cannot slow down or fail with the database. The price: it does
 * not see a repeat that reaches another process.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { identify } from '../../domain/operation/identity.ts'
import { hasMissingValue } from '../../domain/operation/missing-value.ts'
import type { NamedCounts } from '../../domain/operation/route-counts.ts'
import { processWide } from '../../shared/process-wide.ts'
import type { Exchange, GuardAnswer } from '../exchange.ts'
import { awaitHook } from '../hooks.ts'
import type { Policy } from '../policy.ts'
import { InvalidBody } from '../reports/setup-error.ts'
import { doubleSubmitIntent, doubleSubmitPolicy } from '../request/double-submit.ts'
import { fingerprintOfRequest, type Intent, operationOf, tenantIfAny, tenantOf } from '../request/operation-identity.ts'
import { peekKey } from '../request/read-key.ts'
import { weaknessOfSent } from '../request/weak-key.ts'
import { isStoredStatus } from '../response/commit-decision.ts'
import { PLAIN_CODES } from '../response/problem.ts'
import { type HeaderList, headerOf, isEventStream } from '../response/response.ts'
import { countRefusal, countRequest, reportCount } from '../routes/key-adoption-counts.ts'

/** Operations that one process remembers; the oldest is forgotten first. */
const OBSERVED_MAX = 50_000

/** Stands for the record that the guard would have. */
interface Observed {
  readonly payload: string
  running: boolean
  /** By `performance.now()`: the time-out while it runs, then the end of its retention. */
  untilMs: number
}

const observed = /* @__PURE__ */ processWide('observed', () => new WeakMap<object, Map<string, Observed>>())

const PASS: GuardAnswer = { kind: 'unguarded' }

export class Observer<Req> {
  readonly #engine: Engine<unknown>
  readonly #policy: Policy<Req>
  /** By the id of the operation, over all routes. */
  readonly #observed: Map<string, Observed>

  constructor(engine: Engine<unknown>, policy: Policy<Req>) {
    this.#engine = engine
    this.#policy = policy
    this.#observed = observed.get(engine) ?? new Map<string, Observed>()
    observed.set(engine, this.#observed)
  }

  /** Always lets the handler run. */
  async observe(exchange: Exchange<unknown, Req>): Promise<GuardAnswer> {
    const { key, error } = await peekKey(this.#policy, exchange)
    const counts = countRequest(this.#engine, this.#policy, exchange, error !== 'missing')
    try {
      if (key !== undefined) return await this.#withKey(exchange, counts, key)
      if (error !== 'missing') return this.#wouldRefuse(counts, 'IDEMPOTENCY_KEY_INVALID')
      if (this.#policy.required) return this.#wouldRefuse(counts, 'IDEMPOTENCY_KEY_MISSING')
      return await this.#withoutKey(exchange, counts)
    } catch (error) {
      if (error instanceof InvalidBody) return this.#wouldRefuse(counts, PLAIN_CODES[400])
      this.#policy.warnings.failed(error, exchange)
      return this.#wouldRefuse(counts, PLAIN_CODES[500])
    }
  }

  async #withKey(exchange: Exchange<unknown, Req>, counts: NamedCounts, key: string): Promise<GuardAnswer> {
    const policy = this.#policy
    const rule = policy.weakKeys
    if (rule === 'refuse' ? weaknessOfSent(key) !== undefined : rule === 'report' && hasMissingValue(key)) {
      return this.#wouldRefuse(counts, 'IDEMPOTENCY_KEY_INVALID')
    }
    const tenant = tenantOf(policy, await awaitHook(policy, policy.scopeOf(exchange.request)))
    const body = await exchange.peekBody(policy.bodyBytesMax)
    if (body === 'gone') return PASS
    if (body === 'too-large') return this.#wouldRefuse(counts, PLAIN_CODES[413])
    return this.#compare(policy, exchange, counts, {
      tenant,
      key,
      fingerprint: fingerprintOfRequest(policy, exchange, body),
    })
  }

  async #withoutKey(exchange: Exchange<unknown, Req>, counts: NamedCounts): Promise<GuardAnswer> {
    const { doubleSubmitMs } = this.#policy
    if (doubleSubmitMs === undefined) return this.#unrecorded(counts)
    const policy = doubleSubmitPolicy(this.#policy, doubleSubmitMs)
    const intent = await doubleSubmitIntent(this.#engine, policy, exchange, await tenantIfAny(policy, exchange))
    return typeof intent === 'object' ? this.#compare(policy, exchange, counts, intent) : this.#unrecorded(counts)
  }

  /** The time limit also applies to a request that would leave no record. */
  #unrecorded(counts: NamedCounts): GuardAnswer {
    const untilMs = performance.now() + this.#policy.transaction.timeoutMs
    const ended = (_status: number, headers: HeaderList): void => {
      if (isLate(untilMs, headers)) this.#wouldRefuse(counts, 'TOO_BUSY')
    }
    return { kind: 'unguarded', ended }
  }

  #compare(policy: Policy<Req>, exchange: Exchange<unknown, Req>, counts: NamedCounts, intent: Intent): GuardAnswer {
    const { tenant, key, fingerprint } = intent
    const { id } = identify(policy.uniqueWithin === 'tenant' ? tenant : [...tenant, operationOf(policy, exchange)], key)
    const payload = Buffer.from(fingerprint.value).toString('base64')
    const first = this.#observed.get(id)
    if (first !== undefined && performance.now() < first.untilMs) {
      if (first.payload !== payload) return this.#wouldRefuse(counts, 'IDEMPOTENCY_KEY_REUSED')
      const isRefused = first.running && policy.whenInProgress === 'reject'
      return isRefused ? this.#wouldRefuse(counts, 'OPERATION_IN_PROGRESS') : this.#wouldReplay(counts)
    }
    const own = { payload, running: true, untilMs: performance.now() + policy.transaction.timeoutMs }
    this.#remember(id, own)
    const ended = (status: number, headers: HeaderList): void => {
      try {
        const code = refusalOfResponse(policy, own, status, headers)
        if (code !== undefined) this.#wouldRefuse(counts, code)
        const isStored = code === undefined && isStoredStatus(status, policy)
        own.running = false
        own.untilMs = isStored ? performance.now() + policy.transaction.retentionMs : 0
      } catch (error) {
        policy.warnings.failed(error, exchange)
      }
    }
    return { kind: 'unguarded', ended }
  }

  #remember(id: string, own: Observed): void {
    this.#observed.delete(id)
    this.#observed.set(id, own)
    if (this.#observed.size <= OBSERVED_MAX) return
    // A tenth at once: finding the first entry of a Map takes longer with every entry that was deleted before it.
    for (const oldest of this.#observed.keys()) {
      if (this.#observed.size <= OBSERVED_MAX * 0.9) break
      this.#observed.delete(oldest)
    }
  }

  #wouldRefuse(counts: NamedCounts, code: string): GuardAnswer {
    const text = `would have been refused with ${code}. They ran, because the route has observe: true.`
    reportCount(this.#engine, counts, { code: 'would-refuse', count: countRefusal(counts, code), text })
    return PASS
  }

  #wouldReplay(counts: NamedCounts): GuardAnswer {
    counts.replayed += 1
    const text = 'were repeats and ran again. Remove observe: true to give them the first response instead.'
    reportCount(this.#engine, counts, { code: 'would-replay', count: counts.replayed, text })
    return PASS
  }
}

/** The code with which the guard would have replaced this response, as far as its head shows. */
function refusalOfResponse<Req>(
  policy: Policy<Req>,
  own: Observed,
  status: number,
  headers: HeaderList,
): string | undefined {
  if (isLate(own.untilMs, headers)) return 'TOO_BUSY'
  if (policy.passUnstorable || !isStoredStatus(status, policy)) return undefined
  const isTooLarge = Number(headerOf(headers, 'content-length')) > policy.responseBytesMax
  return isTooLarge || isEventStream(headers) ? 'RESPONSE_NOT_STORABLE' : undefined
}

/** The transaction of an event stream ends with its head, so the stream may last longer than `timeoutMs`. */
function isLate(untilMs: number, headers: HeaderList): boolean {
  return performance.now() > untilMs && !isEventStream(headers)
}
