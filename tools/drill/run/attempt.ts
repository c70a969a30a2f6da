/**
 * Attempt: sends one request or job to the handler, and classifies the answer as its sender would.
 *
 * @module
 */

import { request } from 'node:http'
import type { Delivery, RequestDelivery } from '../file/format.ts'
import { isJob, isRequest } from '../file/validate.ts'
import type { HandlerProcess } from '../process/handler-process.ts'
import { isRetryStatus } from './retry-statuses.ts'

/** The result of one attempt, as the sender sees it. */
export type Attempt =
  /** Success; the sender does not repeat the delivery. */
  | { readonly kind: 'done'; readonly answer: string }
  /** A final refusal. */
  | { readonly kind: 'refused'; readonly answer: string }
  /** No answer, or one that asks for a retry. `afterMs` comes from Retry-After. */
  | {
      readonly kind: 'again'
      readonly reason: string
      readonly afterMs?: number | undefined
      /**
       * The answer, if it is a 409 without Retry-After. Either another attempt is still running, or the handler has
       * refused permanently; only retries can show which.
       */
      readonly conflict?: string | undefined
    }

const NO_ANSWER: Attempt = { kind: 'again', reason: 'no answer' }

/** Never rejects. @param givenUp - Ends the wait for the answer. */
export async function attempt(process: HandlerProcess, delivery: Delivery, givenUp: AbortSignal): Promise<Attempt> {
  if (givenUp.aborted) return NO_ANSWER
  if (isRequest(delivery)) return send(process.port, delivery, givenUp)
  if (!isJob(delivery)) throw new TypeError('messages are delivered by the broker')
  const late = new Promise<Attempt>((resolve) => {
    givenUp.addEventListener('abort', () => resolve(NO_ANSWER), { once: true })
  })
  const worked = process.job(delivery.job).then(
    (): Attempt => ({ kind: 'done', answer: 'done' }),
    (error: Error): Attempt => ({ kind: 'again', reason: firstLine(error.message) }),
  )
  return Promise.race([worked, late])
}

function send(
  port: number,
  { path, method = 'POST', headers = {}, body }: RequestDelivery,
  givenUp: AbortSignal,
): Promise<Attempt> {
  const lost = (error: Error): Attempt =>
    givenUp.aborted ? NO_ANSWER : { kind: 'again', reason: firstLine(error.message) }
  const text = body === undefined || typeof body === 'string' ? body : JSON.stringify(body)
  const bytes = text === undefined ? undefined : Buffer.from(text)
  return new Promise((resolve) => {
    const outgoing = request(
      {
        host: '127.0.0.1',
        port,
        path,
        method,
        agent: false,
        headers: {
          ...(bytes === undefined ? {} : { 'content-length': String(bytes.length) }),
          ...(typeof body === 'string' || body === undefined ? {} : { 'content-type': 'application/json' }),
          ...headers,
        },
        signal: givenUp,
      },
      (response) => {
        const parts: Buffer[] = []
        response.on('data', (part: Buffer) => parts.push(part))
        response.on('error', (error) => resolve(lost(error)))
        response.on('end', () => {
          const status = response.statusCode ?? 0
          const answer = `${status} ${Buffer.concat(parts).toString()}`
          resolve(meaning(status, answer, response.headers['retry-after']))
        })
      },
    )
    outgoing.on('error', (error) => resolve(lost(error)))
    outgoing.end(bytes)
  })
}

function meaning(status: number, answer: string, retryAfter: string | undefined): Attempt {
  if (status < 400) return { kind: 'done', answer }
  if (!isRetryStatus(status)) return { kind: 'refused', answer }
  const seconds = Number(retryAfter)
  return {
    kind: 'again',
    reason: shortened(answer),
    afterMs: retryAfter === undefined || !Number.isFinite(seconds) ? undefined : seconds * 1_000,
    conflict: status === 409 && retryAfter === undefined ? answer : undefined,
  }
}

export const shortened = (answer: string): string => answer.slice(0, 120)

const firstLine = (text: string): string => text.split('\n', 1)[0] ?? ''
