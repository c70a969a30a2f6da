/**
 * Exchange on node: what the adapters of frameworks on node's own server have in common.
 *
 * @module
 */

import { AsyncResource } from 'node:async_hooks'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Exchange, GuardAnswer, HandlerContext, Raised } from '../exchange.ts'
import type { Guard } from '../guard.ts'
import { failureProblem } from '../response/problem.ts'
import { formattedRefusal } from '../response/refusal.ts'
import { NO_BODY, type Produced, RECORDED, type WholeResponse } from '../response/response.ts'
import { knownBody, type ParsedRequest, peekBody, readBody } from './body.ts'
import { HeldResponse } from './held-response.ts'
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

/** Stands for an answer that a timeout of the application sent while the guard waited. It releases the key. */
const ANSWERED_ALREADY: Produced = { kind: 'whole', response: { status: 408, headers: [], body: NO_BODY } }

/** Guards one request. */
export function guardNode<Tx, Req>(guard: Guard<Tx, Req>, exchange: NodeExchange<Req>, turns: NodeTurns<Tx>): void {
  guarded(guard, exchange, turns).then(
    (isGuarded) => {
      if (!isGuarded) turns.unguarded()
    },
    (error: unknown) => turns.failed(error),
  )
}

async function guarded<Tx, Req>(
  guard: Guard<Tx, Req>,
  exchange: NodeExchange<Req>,
  turns: NodeTurns<Tx>,
): Promise<boolean> {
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
  let answer: GuardAnswer
  try {
    answer = await guard.handle(facts)
  } catch (error) {
    if (held === undefined) throw error
    onError(error, exchange.request)
    answer = formattedRefusal(
      guard.policy,
      exchange.request,
      failureProblem(problems, 'The request was not processed.'),
    )
  }
  switch (answer.kind) {
    case 'unguarded': {
      const { ended } = answer
      if (ended !== undefined) whenAnswered(response, () => ended(response.statusCode, headerList(response)))
      return false
    }
    case 'gone':
      return true
    case 'handler':
      held?.release(answer.recorded ? RECORDED : undefined)
      return true
    case 'instead':
      if (held !== undefined) held.replace(answer.response)
      else if (answer.raised !== undefined && turns.lacksErrorHandler !== true) throw raisedOn(response, answer.raised)
      else if (turns.send === undefined) sendWhole(response, answer.response)
      else turns.send(answer.response)
      return true
  }
}

/** If the caller hangs up, `close` comes while the handler still runs, and `finish` never. `prefinish` follows its `end()`. */
function whenAnswered(response: ServerResponse, listener: () => void): void {
  response.once('close', () => {
    if (response.headersSent) listener()
    else response.once('prefinish', listener)
  })
}

/**
 * Node emits the rest of a body in the async context of the socket. A handler that continues from such an event would
 * write outside its transaction.
 */
function bindEvents(request: IncomingMessage): void {
  const resource = new AsyncResource('effectively-once')
  const emit: (name: string) => boolean = Reflect.get(request, 'emit')
  request.emit = (...event: unknown[]) => resource.runInAsyncScope(emit, request, ...event)
}

/** Sets the headers of a refusal, and returns its error for the application's error handler. */
export function raisedOn(response: ServerResponse, { error, headers }: Raised): Error {
  if (!response.headersSent) writeHeaders(response, headers)
  return error
}

/** The field lines of the key, one by one: `headers` has them joined, and hosts without a server have only that. */
export function keyLines({ rawHeaders, headers }: Pick<IncomingMessage, 'rawHeaders' | 'headers'>): string[] {
  const joined = headers['idempotency-key']
  if (rawHeaders.length === 0) return joined === undefined ? [] : [joined].flat()
  const lines: string[] = []
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    if (rawHeaders[at]?.toLowerCase() === 'idempotency-key') lines.push(rawHeaders[at + 1] ?? '')
  }
  return lines
}
