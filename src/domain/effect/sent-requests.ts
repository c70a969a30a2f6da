/**
 * Sent requests: what the requests of one call show, if it sends them with `fetch` or `node:http`.
 *
 * Clients follow redirects and retry, often without a trace in their errors. Some count both there
 * (../provider/earlier-requests.ts).
 *
 * @module
 */

import { byName, type Sent, subscribeToRequests } from '../../patches/request-channels.ts'
import type { EarlierRequests } from '../provider/earlier-requests.ts'
import { isPlainText } from '../provider/fetch-response.ts'
import type { ProviderAnswer } from '../provider/index.ts'
import { runStep, stepAround } from '../transaction/current-work.ts'
import { KeySearch } from './key-search.ts'

/** The key of a `keyed` call, which its requests are searched for. */
export interface SoughtKey {
  readonly key: string
  /** Gets `lacksKey` whenever a request has been read. */
  searched(lacksKey: boolean): void
}

const REQUEST_TIMEOUT = 408
/** A gateway has stopped waiting for the provider, which may still work. 524 is Cloudflare's. */
const GATEWAY_TIMEOUTS: ReadonlySet<number> = new Set([504, 524])
/** The last part of the path at which services hand out access tokens. */
const FOR_TOKEN = /^[^?]*\/(o?auth2?|authenticat\w+|log-?in|sign-?in|[\w-]*tokens?)\/?(\?|$)/i

export class SentRequests {
  static #isSubscribed = false
  readonly #all: Sent[] = []
  /** A timer or a socket that the call has created keeps its async context after the call has ended. */
  #isOver = false
  #sought: SoughtKey | undefined

  async watch<T>(call: () => T, sought?: SoughtKey): Promise<Awaited<T>> {
    if (!SentRequests.#isSubscribed) SentRequests.#subscribe()
    this.#sought = sought
    try {
      return await runStep(this, call)
    } finally {
      this.#isOver = true
    }
  }

  add(target: string, isSafe: boolean): Sent {
    const search = isSafe || this.#sought === undefined ? undefined : new KeySearch(this.#sought.key)
    const sent = { target, isSafe, hasLeft: false, search }
    this.#all.push(sent)
    if (this.#all.length > 1) this.searched()
    return sent
  }

  searched(): void {
    this.#sought?.searched(this.#lacksKey)
  }

  /** Unsafe requests were sent, and certainly none of them has the key. */
  get #lacksKey(): boolean {
    const acts = this.#acts
    return acts.length > 0 && acts.every(({ search }) => search?.isWhole === true && !search.mayHaveKey)
  }

  /** The unsafe requests, apart from those for a token. */
  get #acts(): Sent[] {
    return this.#all.filter((sent) => !sent.isSafe && !asksForToken(sent))
  }

  /**
   * The last request has left, and the provider itself has not answered it. So it may still be working, and bill that.
   *
   * @param reported - The status in the call's error.
   */
  isUnanswered(reported: number | undefined): boolean {
    const last = this.#all.at(-1)
    const status = last?.response?.statusCode ?? reported
    return last?.hasLeft === true && !asksForToken(last) && (status === undefined || GATEWAY_TIMEOUTS.has(status))
  }

  /** The last request is the only unsafe one, and has got a whole 2xx that is empty or plain text. A repeat would get the same. */
  get endsWithPlainSuccess(): boolean {
    const [act] = this.#acts
    if (act?.response === undefined || act !== this.#all.at(-1) || !this.endsWithSuccess || isCutSuccess(act))
      return false
    const {
      'content-type': type = '',
      'content-length': length,
      'content-encoding': coding,
    } = byName(act.response.headers)
    if (length === '0' || act.response.statusCode === 204) return true
    const start = coding === undefined ? act.bodyStart : undefined
    return start === undefined ? !/json|html|xml|event-stream/i.test(type) : isPlainText(start, type)
  }

  /** A request to another target, such as one for a token, is no attempt of this call. */
  get earlier(): EarlierRequests {
    const target = this.#all.at(-1)?.target
    const sent = this.#all.slice(0, -1).filter(({ hasLeft, isSafe }) => hasLeft && !isSafe)
    return {
      isRetry: sent.some((one) => one.target === target && mayHaveTakenEffect(one)),
      isRedirect: sent.some(({ response }) => Math.trunc((response?.statusCode ?? 0) / 100) === 3),
    }
  }

  get endsWithCutSuccess(): boolean {
    const last = this.#all.at(-1)
    return last?.isSafe === false && isCutSuccess(last)
  }

  get endsWithSuccess(): boolean {
    return (this.#all.at(-1)?.response?.statusCode ?? Number.NaN) < 300
  }

  /** There were requests, and each has found no connection or got an error. */
  get areTurnedAway(): boolean {
    return (
      this.#all.length > 0 && this.#all.every(({ hasLeft, response }) => !hasLeft || (response?.statusCode ?? 0) >= 400)
    )
  }

  /** There were unsafe requests, and each has got an error or no response. */
  get hasOnlyFailed(): boolean {
    return this.hasUnsafe && this.#all.every(({ response }) => (response?.statusCode ?? 400) >= 400)
  }

  get hasUnsafe(): boolean {
    return this.#all.some(({ isSafe }) => !isSafe)
  }

  /** The 4xx or 5xx of the call's last request, if that is its only unsafe one. */
  get onlyFailure(): ProviderAnswer | undefined {
    const first = this.#all.find(({ isSafe }) => !isSafe)
    if (first?.response === undefined || first !== this.#all.at(-1)) return undefined
    const { statusCode: status, headers } = first.response
    return status < 400 ? undefined : { status, headers: byName(headers) }
  }

  static #subscribe(): void {
    SentRequests.#isSubscribed = true
    subscribeToRequests(() => {
      const call = stepAround(SentRequests)
      return call === undefined || call.#isOver ? undefined : call
    })
  }
}

function asksForToken({ target, search }: Sent): boolean {
  return search?.asksForToken === true || FOR_TOKEN.test(target)
}

function mayHaveTakenEffect(sent: Sent): boolean {
  const status = sent.response?.statusCode
  return status === undefined || status >= 500 || status === REQUEST_TIMEOUT || isCutSuccess(sent)
}

/** A 2xx whose body has broken off or stalls. Some clients retry it. */
function isCutSuccess({ response, hasEnded }: Sent): boolean {
  return response !== undefined && response.statusCode < 300 && (response.complete ?? hasEnded) !== true
}
