/**
 * Answer in error: finds the provider's response in the error of an SDK or HTTP client.
 *
 * @module
 */

import { isOnceError } from '../../shared/errors.ts'
import { memberOf } from '../../shared/unknown-values.ts'
import type { AnswerHeaders, ProviderAnswer } from './classify-answer.ts'
import { objectAt, statusAt, textAt } from './error-members.ts'
import { isFetched } from './fetch-response.ts'
import { isInventedStatus } from './network-failure.ts'

/** Braintree's SDK keeps nothing of a response but this `type`. */
const STATUS_OF_TYPE: ReadonlyMap<unknown, number> = new Map([
  ['authenticationError', 401],
  ['authorizationError', 403],
  ['notFoundError', 404],
  ['requestTimeoutError', 408],
  ['tooManyRequestsError', 429],
  ['serverError', 500],
  ['serviceUnavailableError', 503],
  ['gatewayTimeoutError', 504],
])

const RATE_LIMIT = /rate.?limit/i
const TOO_MANY_REQUESTS = 429

const readBodies = /* @__PURE__ */ new WeakMap<object, string>()

/** ky throws before it reads the body, as does `throw response`. The error stays as it is for `classify`. */
export async function readBodyOf(thrown: unknown): Promise<void> {
  const response = responseIn(thrown) ?? thrown
  if (isFetched(response) && response.bodyUsed === false)
    readBodies.set(thrown as object, await response.text().catch(() => ''))
}

/** Undefined if the error has no status, or one that its client has invented. */
export function answerOf(thrown: unknown): ProviderAnswer | undefined {
  // Our own time-out and abort have the status 503, which a profile may take for "nothing happened".
  if (isOnceError(thrown) && thrown.status === 503) return undefined
  const response = responseIn(thrown)
  const status =
    statusAt(thrown, 'statusCode', 'status', 'httpStatusCode', 'httpStatus', 'http_status_code', 'status_code') ??
    statusAt(response, 'status', 'statusCode') ??
    statusAt(objectAt(thrown, '$metadata'), 'httpStatusCode') ??
    // Shopify. In other errors, `code` may be the provider's own number.
    (memberOf(response, 'statusText') === undefined ? undefined : statusAt(response, 'code')) ??
    // SendGrid.
    (memberOf(response, 'headers') === undefined ? undefined : statusAt(thrown, 'code')) ??
    // Clients of Telegram.
    statusAt(
      [thrown, response].find((body) => memberOf(body, 'ok') === false),
      'error_code',
    ) ??
    // Slack.
    (memberOf(thrown, 'retryAfter') && RATE_LIMIT.test(textAt(thrown, 'code')) ? TOO_MANY_REQUESTS : undefined) ??
    STATUS_OF_TYPE.get(memberOf(thrown, 'type'))
  if (status === undefined) return undefined
  // Square's `rawResponse` gives only the headers: after an abort it has the invented status 499.
  const headers =
    objectAt(thrown, 'headers') ??
    objectAt(thrown, 'responseHeaders') ??
    objectAt(response ?? memberOf(thrown, 'rawResponse'), 'headers')
  if (headers === undefined && response === undefined && isInventedStatus(thrown, status)) return undefined
  return { status, headers: headers as AnswerHeaders | undefined, body: bodyOf(thrown, response) }
}

function responseIn(thrown: unknown): object | undefined {
  const context = memberOf(thrown, 'context')
  return objectAt(thrown, 'response') ?? objectAt(thrown, '$response') ?? (isFetched(context) ? context : undefined)
}

function bodyOf(thrown: unknown, response: object | undefined): unknown {
  const whole = [
    readBodies.get(thrown as object),
    memberOf(thrown, 'body'),
    memberOf(thrown, 'responseBody'),
    // graphql-request spreads the body into `response`, so `data` is only a part of it.
    Array.isArray(memberOf(response, 'errors')) ? response : undefined,
    ...['data', 'text', 'body'].map((name) => memberOf(response, name)),
    isFetched(response) ? memberOf(thrown, 'data') : undefined,
  ].find(isContent)
  const ofShopify = memberOf(whole, 'errors', 'graphQLErrors')
  if (ofShopify !== undefined) return { data: memberOf(whole, 'data'), errors: ofShopify }
  if (whole !== undefined) return whole
  // stripe: `raw` is the body's `error`.
  const raw = objectAt(thrown, 'raw')
  if (raw !== undefined) return { error: raw }
  // AWS: the error's name is the code. Mollie and others copy fields of the body to the error.
  const [__type, errors, title, field, detail] = ['name', 'errors', 'title', 'field', 'message'].map((name) =>
    memberOf(thrown, name),
  )
  return { __type, errors, title, field, detail }
}

/** Not a stream, and not the method that reads one. */
function isContent(body: unknown): boolean {
  return typeof body === 'string' || (typeof body === 'object' && body !== null && !(Symbol.asyncIterator in body))
}
