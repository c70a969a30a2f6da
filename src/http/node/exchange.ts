/**
 * Exchange on node: what the adapters of frameworks on node's own server have in common.
 *
 * @module
 */

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Exchange, GuardAnswer, HandlerContext, Instead, Raised } from '../exchange.ts'
import type { Guard } from '../guard.ts'
import { failureProblem } from '../response/problem.ts'
import { formattedRefusal } from '../response/refusal.ts'
import { NO_BODY, type Produced, RECORDED, type WholeResponse } from '../response/response.ts'
import { knownBody, type ParsedRequest, peekBody, readBody } from './body.ts'
import { HeldResponse } from './held-response.ts'
import { bindEvents } from './request-overlay.ts'
import { headerList, sendWhole, writeHeaders } from './whole.ts'

/** One request on node's server, with what the framework adds. */
export interface NodeExchange<Req> {
  /** The framework's request, for hooks. */
  readonly request: Req
  readonly raw: IncomingMessage
  readonly response: ServerResponse
  /** Path and query as received; frameworks rewrite `url`. */
  readonly target: string
  readonly template: string | undefined
  /** Where the framework keeps a parsed body. */
  readonly parsed: ParsedRequest
}

/** What an adapter does at the turns of one request. */
export interface NodeTurns<Tx> {
  /** Starts the handler on the held response; does not throw. */
  start(context: HandlerContext<Tx>, held: HeldResponse): void
  /** Runs the handler as if nothing were there. */
  unguarded(): void
  /** Takes an error of a hook; nothing was started. */
  failed(error: unknown): void
  /** true: `failed` leads to no error handler of the application, so it gets no refusals. */
  readonly lacksErrorHandler?: true
  /** Sends an answer where the handler did not run. Default: on the response itself. */
  send?(answer: WholeResponse): void
}

const KEY_HEADER = 'idempotency-key'

/** Stands for an answer that a timeout of the application sent while the guard waited. It releases the key. */
const ANSWERED_ALREADY: Produced = { kind: 'whole', response: { status: 408, headers: [], body: NO_BODY } }

/** Guards one request. */
export function guardNode<Tx, Req>(guard: Guard<Tx, Req>, exchange: NodeExchange<Req>, turns: NodeTurns<Tx>): void {
  const { raw, response } = exchange
  const { responseBytesMax: bytesMax, problems, onError } = guard.policy
  let held: HeldResponse | undefined
  const facts: Exchange<Tx, Req> = {
    request: exchange.request,
    method: raw.method ?? '',
    target: exchange.target,
    headers: raw.headers,
    keyLines: keyLines(raw),
    template: exchange.template,
    body: (bodyBytesMax) => knownBody(raw) ?? readBody(raw, bodyBytesMax, exchange.parsed),
    peekBody: (bodyBytesMax) => peekBody(raw, response, bodyBytesMax, exchange.parsed),
    run: (context, passUnstorable) => {
      if (response.writableEnded) return Promise.resolve(ANSWERED_ALREADY)
      if (!raw.readableEnded) bindEvents(raw)
      held = new HeldResponse(response, { bytesMax, passUnstorable })
      turns.start(context, held)
      return held.produced
    },
  }
  const answered = (answer: GuardAnswer): void => {
    if (answer.kind === 'unguarded') {
      const { ended } = answer
      if (ended !== undefined) whenAnswered(response, () => ended(response.statusCode, headerList(response)))
      turns.unguarded()
      return
    }
    try {
      if (answer.kind === 'handler') held?.release(answer.recorded ? RECORDED : undefined)
      else if (answer.kind === 'instead') sendInstead(answer, response, held, turns)
    } catch (error) {
      turns.failed(error)
    }
  }
  guard.handle(facts).then(answered, (error: unknown) => {
    if (held === undefined) return turns.failed(error)
    // The handler has started, so the framework cannot take the error any more.
    onError(error, exchange.request)
    answered(
      formattedRefusal(guard.policy, exchange.request, failureProblem(problems, 'The request was not processed.')),
    )
  })
}

/** Sends a replay or a refusal, or throws the refusal if the application's error handler is to format it. */
function sendInstead<Tx>(
  answer: Instead,
  response: ServerResponse,
  held: HeldResponse | undefined,
  turns: NodeTurns<Tx>,
): void {
  if (held !== undefined) held.replace(answer.response)
  else if (answer.raised !== undefined && turns.lacksErrorHandler !== true) throw raisedOn(response, answer.raised)
  else if (turns.send === undefined) sendWhole(response, answer.response)
  else turns.send(answer.response)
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
export function keyLines({ rawHeaders, headers }: Pick<IncomingMessage, 'rawHeaders' | 'headers'>): string[] {
  const joined = headers[KEY_HEADER]
  if (rawHeaders.length === 0) return joined === undefined ? [] : [joined].flat()
  const lines: string[] = []
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = rawHeaders[at]
    if (name?.length === KEY_HEADER.length && name.toLowerCase() === KEY_HEADER) lines.push(rawHeaders[at + 1] ?? '')
  }
  return lines
}
