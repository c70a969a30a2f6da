/**
 * Exchange on Node.js: shows a request to the guard, runs the handler on a held response, and sends the guard's answer.
 *
 * @module
 */

import type { IncomingMessage, ServerResponse } from 'node:http'
import { withoutWork } from '../../domain/transaction/current-work.ts'
import { bindEvents } from '../../patches/http/request-overlay.ts'
import { microtask } from '../../shared/fake-timer-safe-waits.ts'
import type { Exchange, GuardAnswer, Instead, LiveRouteContext, Raised } from '../exchange.ts'
import type { Guard } from '../guard.ts'
import { formattedRefusal } from '../response/custom-error-format.ts'
import { failureProblem } from '../response/problem.ts'
import { headOf, NO_BODY, type Produced, type WholeResponse } from '../response/response.ts'
import { knownBody, type ParsedRequest, peekBody, rawHeadersOf, readBody } from './body.ts'
import { HeldResponse } from './held-response.ts'
import { headerList, sendWhole, writeHeaders } from './whole-response.ts'

/** One request on the server of Node.js, with the framework's additions. */
export interface NodeExchange<Req> {
  /** The framework's request, for hooks. */
  readonly request: Req
  readonly raw: IncomingMessage
  readonly response: ServerResponse
  /** Path and query as received; frameworks rewrite `url`. */
  readonly target: string
  readonly template: string | undefined
  readonly pattern?: string | undefined
  readonly ownTemplate?: string | undefined
  /** The object on which the framework keeps a parsed body. */
  readonly parsed: ParsedRequest
}

/** The adapter's callbacks for one request. */
export interface NodeAdapter<Tx> {
  /**
   * Starts the handler on the held response; does not throw. `failed` takes its error if no framework does, and `swallowed`
   * an error that the framework answers without logging it. `threw` takes any error that goes to the framework.
   */
  start(
    context: LiveRouteContext<Tx>,
    failed: (error: unknown) => void,
    swallowed: (error: unknown) => void,
    threw: (error: unknown) => void,
  ): void
  /** Runs the handler as if nothing were there. */
  unguarded(): void
  /** Takes an error of a hook; nothing was started. */
  failed(error: unknown): void
  /** true: `failed` leads to no error handler of the application, so it gets no refusals. */
  readonly lacksErrorHandler?: true
  /** Sends an answer if the handler did not run. Default: on the response itself. */
  send?(answer: WholeResponse): void
}

/** Stands for an answer that a timeout of the application sent while the guard waited. It releases the key. */
const ANSWERED_ALREADY: Produced = { kind: 'whole', response: { status: 408, headers: [], body: NO_BODY } }

/** Guards one request. */
export function guardNode<Tx, Req>(guard: Guard<Tx, Req>, exchange: NodeExchange<Req>, adapter: NodeAdapter<Tx>): void {
  const { raw, response } = exchange
  const { problems, warnings } = guard.policy
  let held: HeldResponse | undefined
  let uncaught: unknown
  const facts: Exchange<Tx, Req> = {
    request: exchange.request,
    method: raw.method ?? '',
    target: exchange.target,
    headers: raw.headers,
    keyLines: keyLines(raw, guard.policy.keyHeader),
    template: exchange.template,
    pattern: exchange.pattern,
    ownTemplate: exchange.ownTemplate,
    watch: undefined,
    watchCaller: () => closeWatch(response),
    body: (bodyBytesMax) => knownBody(raw) ?? readBody(raw, bodyBytesMax, exchange.parsed),
    peekBody: (bodyBytesMax) => peekBody(raw, response, bodyBytesMax, exchange.parsed),
    run: (context, passUnstorable) => {
      if (response.writableEnded) return Promise.resolve(ANSWERED_ALREADY)
      if (!raw.readableEnded) bindEvents(raw)
      held = new HeldResponse(response, { limits: guard.policy, passUnstorable, stream: facts.stream })
      guard.handlerStarts(facts)
      adapter.start(context, handlerFailed, swallowed, threw)
      return held.produced
    },
    produced: () => held?.result,
    uncaught: () => uncaught,
  }
  const threw = (error: unknown): void => {
    uncaught = error
    held?.failStream(error)
  }
  const handlerFailed = (error: unknown): void => {
    threw(error)
    held?.fail(failureProblem(problems, 'The request failed.'))
    // Only the guard's answer shows whether the error is the cause or a consequence. `onError` may write, so it leaves the work.
    void withoutWork(() =>
      answering.then(
        (answer) => guard.handlerFailed(error, facts, answer),
        (cause: unknown) => cause === error || warnings.alsoFailed('the handler', error, facts),
      ),
    )
  }
  const swallowed = (error: unknown): void => {
    const report = (answer: GuardAnswer) => {
      if (held?.result !== undefined && headOf(held.result).status >= 500) guard.handlerFailed(error, facts, answer)
    }
    // The start of the handler may throw before `answering` is set. A failure of the guard is reported below.
    microtask(() => void withoutWork(() => answering.then(report, () => {})))
  }
  const answered = (answer: GuardAnswer): void => {
    if (answer.kind === 'unguarded') {
      const { ended } = answer
      if (ended !== undefined) whenAnswered(response, () => ended(response.statusCode, headerList(response)))
      adapter.unguarded()
      return
    }
    try {
      if (answer.kind === 'handler') held?.release(answer.addedHeaders)
      else if (answer.kind === 'instead') sendInstead(answer, response, held, adapter)
    } catch (error) {
      adapter.failed(error)
    }
  }
  const answering = guard.handle(facts)
  answering.then(answered, (error: unknown) => {
    if (held === undefined) return adapter.failed(error)
    // The handler has started, so the framework cannot take the error any more.
    warnings.failed(error, facts)
    answered(formattedRefusal(guard.policy, facts, failureProblem(problems, 'The request was not processed.')))
  })
}

/** A held response hides its socket and its end (../../patches/http/hide-client-disconnect.ts). A response of HTTP/2 has a stream. */
function closeWatch(response: ServerResponse & { readonly stream?: { readonly destroyed?: unknown } }): () => boolean {
  const connection = response.stream ?? response.socket
  return () => response.destroyed || connection?.destroyed === true
}

/** Sends a replay or a refusal, or throws the refusal if the application's error handler is to format it. */
function sendInstead<Tx>(
  answer: Instead,
  response: ServerResponse,
  held: HeldResponse | undefined,
  adapter: NodeAdapter<Tx>,
): void {
  if (held !== undefined) held.replace(answer.response)
  else if (answer.raised !== undefined && adapter.lacksErrorHandler !== true) throw raisedOn(response, answer.raised)
  else if (adapter.send === undefined) sendWhole(response, answer.response)
  else adapter.send(answer.response)
}

/** If the caller hangs up, `close` comes while the handler still runs, and `finish` never. `prefinish` follows its `end()`. */
function whenAnswered(response: ServerResponse, listener: () => void): void {
  response.once('close', () => {
    if (response.headersSent) listener()
    else response.once('prefinish', listener)
  })
}

/** Sets the headers of a refusal, and returns its error for the application's error handler. */
export function raisedOn(response: ServerResponse, { error, headers }: Raised): Error {
  if (!response.headersSent) writeHeaders(response, headers)
  return error
}

/** The field lines of the key, one by one: `headers` has them joined, and hosts without a server have only that. */
export function keyLines(
  request: Pick<IncomingMessage, 'rawHeaders' | 'headers'>,
  header: string | undefined,
): string[] {
  if (header === undefined) return []
  const rawHeaders = rawHeadersOf(request)
  const joined = request.headers[header]
  if (rawHeaders.length === 0) return joined === undefined ? [] : [joined].flat()
  const lines: string[] = []
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = rawHeaders[at]
    if (name?.length === header.length && name.toLowerCase() === header) lines.push(rawHeaders[at + 1] ?? '')
  }
  return lines
}
