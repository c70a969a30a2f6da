/**
 * Events: the beginning and the end of the call (../../domain/operation/call-event.ts) of a request.
 *
 * @module
 */

import { Call } from '../../domain/operation/call-event.ts'
import type { EventStream } from '../../shared/events/stream.ts'
import type { Exchange, GuardAnswer } from '../exchange.ts'
import type { Policy } from '../policy.ts'
import { routeOf } from '../reports/route-name.ts'
import { requestHeader } from '../request/read-header.ts'
import { isProblem } from '../response/problem.ts'
import { headerOf, headOf, type WholeResponse } from '../response/response.ts'

const CORRELATION_ID_CHARS_MAX = 255

export function beginRequest(
  events: EventStream,
  policy: Policy<never>,
  exchange: Pick<Exchange<unknown, unknown>, 'method' | 'template' | 'pattern' | 'headers'>,
): Call<'route'> {
  const { headers } = exchange
  const call = new Call(events, 'route', routeOf(policy, exchange))
  const sent =
    events.identifies && (requestHeader(headers, 'x-correlation-id') ?? requestHeader(headers, 'x-request-id'))
  if (sent) call.add({ identity: { correlationId: sent.slice(0, CORRELATION_ID_CHARS_MAX) } })
  return call
}

export function endRequest(
  call: Call<'route'>,
  policy: Policy<never>,
  exchange: Pick<Exchange<unknown, unknown>, 'produced'>,
  answer: GuardAnswer,
): void {
  if (answer.kind === 'gone') return call.end('invalid', 'gone')
  if (answer.kind === 'instead') return endByResponse(call, policy, answer.response)
  const produced = exchange.produced?.()
  // The application has answered while the guard waited, so the handler did not start.
  if (produced === undefined) call.end('failed', 'answered-already')
  else endByStatus(call, headOf(produced).status)
}

export function endByResponse(call: Call, { replayHeader }: Policy<never>, response: WholeResponse): void {
  if (isProblem(response)) call.refused(response.facts.code)
  else if (headerOf(response.headers, replayHeader) !== undefined) call.end('replayed')
  else endByStatus(call, response.status)
}

function endByStatus(call: Call, status: number): void {
  if (status < 400) call.end('succeeded')
  else call.end(status < 500 ? 'rejected' : 'failed', String(status))
}
