/**
 * A provider that can be made to fail: a real HTTP server with a ledger of its effects.
 *
 * `POST /anything` applies an effect and answers with its object. It takes any body, and reads the optional fields `amount`,
 * `currency`, `reference` and `decline` from JSON or a form.
 * `GET /anything/id`, `GET /anything?reference=` and `GET /anything?starting_after=&limit=` look effects up. Keys are
 * treated as in one of the profiles in `providers`, so test results carry over to the real provider.
 *
 * @module
 */

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import type { ProviderProfile } from '../../../src/domain/provider/index.ts'
import { randomUUID } from '../../../src/shared/crypto.ts'
import { STOPS_AT_DISPOSAL } from '../../../src/shared/disposal.ts'
import { choiceOption, integerOption, refuseUnknownOptions } from '../../../src/shared/options.ts'
import { isError } from '../../../src/shared/unknown-values.ts'
import { type ControlCommand, obey } from './control.ts'
import type { ProviderFault, SeededFaults } from './fault.ts'
import { type Ending, handleRequest } from './handle-request.ts'
import type { ProviderEffect, ProviderRequest } from './ledger.ts'
import { type LookUpSettings, look, PROVIDER_LOOK_UPS, type ProviderLookUp } from './look-up.ts'
import { type Mode, modeOf, PROVIDER_KEYS, type ProviderKeys } from './mode.ts'
import { bodyOf } from './request-body.ts'
import { type HeldFilter, type HeldRequest, Provider, type ProviderState } from './state.ts'
import type { WaitOptions } from './wait-until.ts'

export interface FakeProviderOptions {
  /** How the provider treats idempotency keys. Default `stripe-v1`. */
  readonly keys?: ProviderKeys | undefined
  /** How effects can be looked up. Default `reference`. */
  readonly lookUp?: ProviderLookUp | undefined
  /** Effects can be found this long after they happened, by the provider's clock, milliseconds. Default 0. */
  readonly lookUpDelayMs?: number | undefined
  /** Random faults, in addition to those added with `fault`. Default: none. */
  readonly faults?: SeededFaults | undefined
  /** Port on 127.0.0.1. The start fails with EADDRINUSE if it is taken. Default: a free one. */
  readonly port?: number | undefined
}

/** A running fake provider. */
export interface FakeProvider extends AsyncDisposable {
  /** Base URL, without a slash at the end. */
  readonly url: string
  /** Address for {@link remoteProvider} in another process. Contains a random token. */
  readonly controlUrl: string
  /** The profile that the provider follows. */
  readonly profile: ProviderProfile
  /** Effects that really happened, oldest first. */
  effects(): readonly ProviderEffect[]
  /** Number of effects, in total or with this reference. More than 1 for one reference means a double effect. */
  count(reference?: string): number
  /** The last 100_000 requests, oldest first. */
  requests(): readonly ProviderRequest[]
  /** Requests that are held open. */
  held(): readonly HeldRequest[]
  /** Adds faults after those that are already waiting. */
  fault(...faults: readonly ProviderFault[]): void
  /** Removes faults that no request has met yet. */
  clearFaults(): void
  /** Moves the provider's clock forward, milliseconds. It does not move by itself. */
  advance(ms: number): void
  /**
   * Continues held requests, even if their callers have left.
   *
   * @returns Their number.
   */
  release(filter?: HeldFilter): number
  /** Makes the provider forget a key, or all keys. */
  forget(key?: string): void
  /**
   * Waits until the state fulfils the condition.
   *
   * @throws {Error} After `timeoutMs` (default 10_000), with the state at that time.
   */
  waitFor(reached: (state: ProviderState) => boolean, options?: WaitOptions): Promise<ProviderState>
  /** Stops the server and closes every connection. Held requests are continued first. */
  stop(): Promise<void>
}

const BODY_MAX = 1_048_576

/**
 * Starts a fake provider on a free port of 127.0.0.1.
 *
 * @remarks
 * A POST to any path is an effect, and gets `{ id, status, amount }`. The effect's `body` is the parsed JSON, the fields of a
 * form, `{}` for an empty body, or else `{ text }`. In a form, a repeated field is an array, and a file is `{ name, type,
 * base64 }`.
 *
 * `amount` is 0 if the body has none, or has an object there. Any other `amount` must be a whole number above 0, and
 * `reference` and `currency` must be text. Otherwise the response is 400, as it is for malformed JSON and for a body of more
 * than 1 MiB. The provider does not stream.
 *
 * @example
 * const provider = await fakeProvider({ keys: 'stripe-v1' })
 * provider.fault({ kind: 'answerLost', reference: 'order-7' })
 * // ... the code under test charges order-7, and retries with the same key ...
 * assert.equal(provider.count('order-7'), 1)
 * await provider.stop()
 */
export async function fakeProvider(options: FakeProviderOptions = {}): Promise<FakeProvider> {
  refuseUnknownOptions('fakeProvider', options, ['keys', 'lookUp', 'lookUpDelayMs', 'faults', 'port'])
  const port = integerOption('port', options.port, { min: 0, max: 65_535, default: 0 })
  const mode = modeOf(choiceOption('keys', options.keys, PROVIDER_KEYS, 'stripe-v1'))
  const lookUpSettings: LookUpSettings = {
    lookUp: choiceOption('lookUp', options.lookUp, PROVIDER_LOOK_UPS, 'reference'),
    lookUpDelayMs: integerOption('lookUpDelayMs', options.lookUpDelayMs, { min: 0, max: 2 ** 40, default: 0 }),
  }
  const provider = new Provider(options.faults)
  const controlPath = `/control/${randomUUID()}`
  const sockets = new Set<Socket>()

  const server = createServer((request, response) => {
    const serve =
      request.url === controlPath ? control(provider, request) : effect(provider, mode, lookUpSettings, request)
    serve.then(
      (ending) => {
        send(response, ending, mode)
      },
      (error: unknown) => {
        // Only reading the request can fail: its caller has gone, or sent too much.
        if (response.headersSent) response.destroy()
        else response.writeHead(400).end(isError(error) ? error.message : '')
      },
    )
  })
  // Closing an idle connection can race with a new request, which would be a fault that no test asked for.
  server.keepAliveTimeout = 0
  server.requestTimeout = 0
  // Callers are expected to be killed in the middle of a request.
  server.on('clientError', (_error, socket) => socket.destroy())
  server.on('connection', (socket) => {
    sockets.add(socket)
    socket.on('error', () => {})
    socket.on('close', () => sockets.delete(socket))
  })
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen(port, '127.0.0.1', resolve)
  })
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`

  return {
    url,
    controlUrl: url + controlPath,
    profile: mode.profile,
    effects: () => [...provider.ledger.effects],
    count: (reference) => provider.count(reference),
    requests: () => [...provider.ledger.requests],
    held: () => provider.state.held,
    fault: (...faults) => {
      for (const fault of faults) provider.fault(fault)
    },
    clearFaults: () => provider.script.clear(),
    advance: (ms) => provider.advance(ms),
    release: (filter = {}) => provider.release(filter),
    forget: (key) => provider.forget(key),
    async waitFor(reached, waiting = {}) {
      refuseUnknownOptions('waitFor', waiting, ['timeoutMs', 'signal'])
      const timeoutMs = integerOption('timeoutMs', waiting.timeoutMs, { min: 1, max: 600_000, default: 10_000 })
      await provider.waiters.until(
        () => reached(provider.state),
        timeoutMs,
        () => stateSummary(provider),
        waiting.signal,
      )
      return provider.state
    },
    ...STOPS_AT_DISPOSAL,
    async stop() {
      provider.release({})
      const closed = new Promise((resolve) => server.close(resolve))
      for (const socket of sockets) socket.destroy()
      await closed
    },
  }
}

/** Records, decides and executes one request. */
async function effect(
  provider: Provider,
  mode: Mode,
  settings: LookUpSettings,
  request: IncomingMessage,
): Promise<Ending> {
  const { ledger, script, waiters } = provider
  const bytes = await read(request)
  const { pathname: path, searchParams: query } = new URL(request.url ?? '/', 'http://provider')
  const isRead = request.method === 'GET'
  const key = headerOf(request, mode.profile.key.name)
  const body = isRead ? undefined : await bodyOf(bytes, headerOf(request, 'content-type'))
  const named = isRead ? query.get('reference') : body?.['reference']
  const reference = typeof named === 'string' ? named : undefined
  const fault = script.take({ on: isRead ? 'lookUp' : 'write', key, reference })
  const number = ledger.open({ method: request.method ?? '', path, key, reference, fault: fault?.kind })
  waiters.changed()
  const hold = () => provider.hold({ request: number, reference, key })
  const ending = isRead
    ? await look(ledger, settings, { path, query, fault, hold })
    : await handleRequest(ledger, mode, { number, path, key, body, fault, hold })
  ledger.close(
    number,
    ending.kind === 'answer' ? (ending.cut === undefined ? ending.answer.status : 'lost') : ending.kind,
    ending.kind === 'answer' && ending.replayed,
  )
  waiters.changed()
  return ending
}

async function control(provider: Provider, request: IncomingMessage): Promise<Ending> {
  const content = await obey(provider, JSON.parse((await read(request)).toString('utf8')) as ControlCommand)
  return { kind: 'answer', answer: { status: 200, body: Buffer.from(JSON.stringify(content)) }, replayed: false }
}

function send(response: ServerResponse, ending: Ending, mode: Mode): void {
  if (ending.kind === 'silent') return
  if (ending.kind === 'lost' || ending.cut === 'whole') {
    response.destroy()
    return
  }
  const { answer, replayed, retryAfterSeconds } = ending
  const { replayMarker } = mode.profile
  response.setHeader('content-type', 'application/json')
  response.setHeader('content-length', answer.body.length)
  if (replayed && replayMarker !== undefined) response.setHeader(replayMarker.name, replayMarker.value ?? 'true')
  if (retryAfterSeconds !== undefined) response.setHeader('retry-after', retryAfterSeconds)
  response.writeHead(answer.status)
  if (ending.cut === undefined) response.end(answer.body)
  else response.write(answer.body.subarray(0, answer.body.length >> 1), () => response.destroy())
}

async function read(request: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = []
  let length = 0
  for await (const chunk of request as AsyncIterable<Buffer>) {
    length += chunk.length
    if (length > BODY_MAX) throw new Error(`a body has at most ${BODY_MAX} bytes here`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

function headerOf(request: IncomingMessage, name: string): string | undefined {
  const value = request.headers[name.toLowerCase()]
  return Array.isArray(value) ? value[0] : value
}

/** A summary of the state, for the error of a wait that timed out. */
function stateSummary({ state }: Provider): string {
  const last = state.requests
    .slice(-5)
    .map(({ method, path, answer, fault }) => `${method} ${path} ${answer} ${fault ?? ''}`)
  return `${state.effects.length} effects, ${state.held.length} held, last requests: ${last.join('; ')}`
}
