/**
 * Request channels: the facts about each request of `fetch` or `node:http`, as their diagnostics channels report them.
 *
 * @module
 */

type Headers = Readonly<Record<string, string>>

/** Looks for a call's idempotency key in a request (../domain/effect/key-search.ts). */
interface KeySearch {
  readonly mayHaveKey: boolean
  readonly asksForToken: boolean
  isWhole: boolean
  readHead(path: string, headers: Headers): void
  readBody(chunk: unknown): void
}

export interface Sent {
  readonly target: string
  readonly isSafe: boolean
  hasLeft: boolean
  /** Of undici or of `node:http`. */
  response?: { readonly statusCode: number; readonly headers: Headers | unknown[]; readonly complete?: boolean }
  /** Stands for `complete`, which undici's response lacks. */
  hasEnded?: true
  /** The first bytes of the response's body. Undefined if the client reports no chunks. */
  bodyStart?: string | undefined
  /** Set for an unsafe request of a `keyed` call. */
  readonly search: KeySearch | undefined
}

export interface Watcher {
  /** Adds the request to the call. */
  add(target: string, isSafe: boolean): Sent
  /** The search of a request has found the key, or has ended. */
  searched(): void
}

interface Request {
  readonly method: string
  readonly path: string
  /** undici has these three, and `node:http` the methods. */
  readonly origin?: string | URL
  readonly headers?: unknown[]
  readonly body?: unknown
  getHeaders?(): Headers
  once?(event: 'finish', listener: () => void): void
}

interface Message {
  readonly request: Request
  readonly response: NonNullable<Sent['response']>
  readonly chunk: Buffer
}

const SAFE_METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS'])
const BODY_START_BYTES = 64

/** Call it once. @param watcherAround - The call in whose async context a request is made. */
export function subscribeToRequests(watcherAround: () => Watcher | undefined): void {
  const byRequest = new WeakMap<Request, { readonly sent: Sent; readonly watcher: Watcher }>()
  const { subscribe } = process.getBuiltinModule('node:diagnostics_channel')
  const on = (channel: string, change: (sent: Sent, message: Message, watcher: Watcher) => void) =>
    subscribe(channel, (message) => {
      const known = byRequest.get((message as Message).request)
      if (known !== undefined) change(known.sent, message as Message, known.watcher)
    })
  const begin = (message: unknown) => {
    const { request } = message as Message
    const watcher = watcherAround()
    // A CONNECT only opens the tunnel through a proxy.
    if (watcher === undefined || request.method === 'CONNECT' || byRequest.has(request)) return
    const target = `${String(request.origin ?? request.getHeaders?.()['host'])}${request.path}`
    const sent = watcher.add(target, SAFE_METHODS.has(request.method))
    byRequest.set(request, { sent, watcher })
    request.once?.('finish', () => (sent.hasLeft = true))
    if (request.body === null) sent.bodyStart = ''
    if (sent.search !== undefined) beginSearch(request, sent.search, watcher)
  }
  // Only these channels run in the caller's async context.
  for (const channel of ['undici:request:create', 'http.client.request.created', 'http.client.request.start'])
    subscribe(channel, begin)
  on('undici:client:sendHeaders', (sent) => (sent.hasLeft = true))
  // An undici before 7.11 reports no chunks, neither of the request nor of the response.
  on('undici:request:bodyChunkSent', (sent, { chunk }) => {
    sent.bodyStart ??= ''
    sent.search?.readBody(chunk)
  })
  on('undici:request:bodySent', ({ search, bodyStart }, _, watcher) => {
    if (search !== undefined) search.isWhole = bodyStart !== undefined
    watcher.searched()
  })
  on('undici:request:bodyChunkReceived', (sent, { chunk }) => {
    sent.bodyStart ||= chunk.toString('latin1', 0, BODY_START_BYTES).trim()
  })
  on('undici:request:trailers', (sent) => (sent.hasEnded = true))
  for (const channel of ['undici:request:headers', 'http.client.response.finish'])
    on(channel, (sent, { response }) => Object.assign(sent, { hasLeft: true, response }))
}

function beginSearch(request: Request, search: KeySearch, watcher: Watcher): void {
  const readHead = () => search.readHead(request.path, request.getHeaders?.() ?? byName(request.headers ?? []))
  readHead()
  if (search.mayHaveKey || request.getHeaders === undefined) return
  // `node:http` has no channel for a body, and takes headers until the first write.
  for (const method of ['write', 'end']) {
    const own = Reflect.get(request, method) as (...given: unknown[]) => unknown
    Reflect.set(request, method, (...given: unknown[]) => {
      search.readBody(given[0])
      return Reflect.apply(own, request, given)
    })
  }
  request.once?.('finish', () => {
    readHead()
    // Headers that were given as a list cannot be read, and then lack the host too.
    search.isWhole = request.getHeaders?.()['host'] !== undefined
    watcher.searched()
  })
}

/** With names in lower case. undici lists names and values in turn, in a response as bytes. */
export function byName(headers: Headers | unknown[]): Headers {
  if (!Array.isArray(headers)) return headers
  const pairs = headers.flatMap((name, at) => (at % 2 === 0 ? [[name, headers[at + 1]]] : []))
  return Object.fromEntries(pairs.map(([name, value]) => [String(name).toLowerCase(), String(value)]))
}
