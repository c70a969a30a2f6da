/**
 * Fastify's reply: sends replays and refusals for the adapters of Fastify and of NestJS on Fastify.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import { currentWork } from '../../domain/transaction/current-work.ts'
import { noteAnswer } from '../../domain/transaction/refused-write.ts'
import { groupedHeaders, headerOf, type StatusResponse, type WholeResponse } from '../response/response.ts'
import { sendWhole } from './whole-response.ts'

/** The part of Fastify's reply that is used. */
export interface FastifyReply {
  readonly raw: ServerResponse
  code(status: number): unknown
  header(name: string, value: unknown): unknown
  send(body?: unknown): unknown
  hijack(): unknown
  getHeaders(): object
}

/** Call it in the work. The `onSend` hooks run before the response ends, and a session store among them must be able to write. */
export function noteAnswerAtSend(reply: FastifyReply): void {
  const work = currentWork()
  const send = reply.send.bind(reply)
  reply.send = (...given) => {
    noteAnswer(work)
    return send(...given)
  }
}

/** Whether an answer is a stored one, and not a problem. */
export function isReplay({ headers }: WholeResponse, replayHeader: string): boolean {
  return headerOf(headers, replayHeader) === 'true'
}

/** Through the reply, so that hooks of the application (CORS, compression) see it. */
export function sendReply(reply: FastifyReply, answer: StatusResponse): void {
  const { status, headers, body, events } = answer
  // A compression in the hooks would hold the events back.
  if (events !== undefined) return sendReplay(reply, answer)
  reply.code(status)
  for (const [name, value] of groupedHeaders(headers)) reply.header(name, value)
  reply.send(body.byteLength === 0 ? undefined : Buffer.from(body))
}

/**
 * Skips the `onSend` hooks, because they have processed the stored response already. Headers that are set on the reply
 * (CORS) stay.
 */
export function sendReplay(reply: FastifyReply, answer: StatusResponse): void {
  const laid = Object.entries(reply.getHeaders()) as [string, number | string | string[] | undefined][]
  reply.hijack()
  for (const [name, value] of laid) if (value !== undefined) reply.raw.setHeader(name, value)
  sendWhole(reply.raw, answer)
}
