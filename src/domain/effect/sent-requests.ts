/**
 * Sent requests: the requests that one call sends with `fetch` or `node:http`, as their diagnostics channels report them.
 *
 * Clients follow redirects and retry, often without a trace in their errors. Some count both there
 * (../provider/earlier-requests.ts).
 *
 * @module
 */

import type { EarlierRequests } from '../provider/earlier-requests.ts'
import type { AnswerHeaders, ProviderAnswer } from '../provider/index.ts'
import { runStep, stepAround } from '../transaction/current-work.ts'

interface Sent {
  readonly target: string
  readonly isSafe: boolean
  hasLeft: boolean
  /** Of undici or of `node:http`. */
  response?: { readonly statusCode: number; readonly headers: AnswerHeaders | unknown[]; readonly complete?: boolean }
  /** Stands for `complete`, which undici's response lacks. */
  hasEnded?: true
}

interface Message {
  readonly request: {
    readonly method: string
    readonly path: string
    /** undici has the origin, and `node:http` the methods. */
    readonly origin?: unknown
    getHeader?(name: string): unknown
    once?(event: 'finish', listener: () => void): void
  }
  readonly response: NonNullable<Sent['response']>
}

const SAFE_METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS'])
const REQUEST_TIMEOUT = 408

export class SentRequests {
  static #isSubscribed = false
  readonly #all: Sent[] = []
  /** A timer or a socket that the call has created keeps its async context after the call has ended. */
  #isOver = false

  async watch<T>(call: () => T): Promise<Awaited<T>> {
    if (!SentRequests.#isSubscribed) SentRequests.#subscribe()
    try {
      return await runStep(this, call)
    } finally {
      this.#isOver = true
    }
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
    return status < 400 ? undefined : { status, headers: Array.isArray(headers) ? byName(headers) : headers }
  }

  static #subscribe(): void {
    SentRequests.#isSubscribed = true
    const byRequest = new WeakMap<object, Sent>()
    const { subscribe } = process.getBuiltinModule('node:diagnostics_channel')
    const on = (channel: string, change: (message: Message) => Partial<Sent>) =>
      subscribe(channel, (message) =>
        Object.assign(byRequest.get((message as Message).request) ?? {}, change(message as Message)),
      )
    const begin = (message: unknown) => {
      const { request } = message as Message
      const call = stepAround(SentRequests)
      // A CONNECT only opens the tunnel through a proxy.
      if (call === undefined || call.#isOver || request.method === 'CONNECT' || byRequest.has(request)) return
      const target = `${String(request.origin ?? request.getHeader?.('host'))}${request.path}`
      const sent = { target, isSafe: SAFE_METHODS.has(request.method), hasLeft: false }
      call.#all.push(sent)
      byRequest.set(request, sent)
      request.once?.('finish', () => (sent.hasLeft = true))
    }
    // Only these channels run in the caller's async context.
    for (const channel of ['undici:request:create', 'http.client.request.created', 'http.client.request.start'])
      subscribe(channel, begin)
    on('undici:client:sendHeaders', () => ({ hasLeft: true }))
    on('undici:request:trailers', () => ({ hasEnded: true }))
    for (const channel of ['undici:request:headers', 'http.client.response.finish'])
      on(channel, ({ response }) => ({ hasLeft: true, response }))
  }
}

function mayHaveTakenEffect(sent: Sent): boolean {
  const status = sent.response?.statusCode
  return status === undefined || status >= 500 || status === REQUEST_TIMEOUT || isCutSuccess(sent)
}

/** A 2xx whose body has broken off or stalls. Some clients retry it. */
function isCutSuccess({ response, hasEnded }: Sent): boolean {
  return response !== undefined && response.statusCode < 300 && (response.complete ?? hasEnded) !== true
}

/** undici lists names and values in turn, as bytes. */
function byName(list: readonly unknown[]): AnswerHeaders {
  return Object.fromEntries(list.flatMap((name, at) => (at % 2 === 0 ? [[String(name), String(list[at + 1])]] : [])))
}
