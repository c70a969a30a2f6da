/**
 * Turns the result of a finishing job into the record that a route would have stored. Replays and the status resource
 * then need to know nothing about the job.
 *
 * @module
 */

import type { KeyRing } from '../../../encryption/key-ring.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { EffectRefused } from '../../effect/refused-error.ts'
import { encodeOutcome } from '../../operation/outcome.ts'
import {
  isFinalStatus,
  keptHeaders,
  META_VERSION,
  NO_BODY,
  REFERENCE_LENGTH_MAX,
  type ResponseMeta,
  type WholeResponse,
} from '../../operation/response.ts'
import { encodeResponse } from '../../operation/stored-response.ts'
import type { ResponseRules } from '../../operation/unfinished-request-data.ts'
import { Ending, endingOf } from '../../operation/work-result.ts'

/** The largest `responseBytesMax` of a route. */
const BODY_BYTES_MAX = 16_777_216
const BODY = { name: 'The response of the job', limit: 'a fixed limit', hint: 'Return a reference to the data.' }
const JSON_HEADERS = [['content-type', 'application/json; charset=utf-8']] as const
/** A fixed text: the provider's own words are not meant for the caller. (T16) */
const REFUSED = { message: 'Another service refused the request.' }

export async function responseOfJob(
  run: () => unknown,
  status: number,
  onRefused: (error: EffectRefused) => void,
): Promise<WholeResponse> {
  try {
    const result = await run()
    if (isResponse(result)) return await wholeOf(result)
    const { state, value } = endingOf(result)
    return state === 'succeeded' ? jsonOf(status, value) : rejectedResponse(value)
  } catch (error) {
    if (!(error instanceof EffectRefused) || error.isGivenUp) throw error
    onRefused(error)
    return refusedResponse()
  }
}

export function rejectedResponse(rejection: unknown): WholeResponse {
  return jsonOf(422, rejection)
}

/** The response for a provider's refusal that a handler did not catch, in a route or in its job. */
export function refusedResponse(): WholeResponse {
  return jsonOf(402, REFUSED)
}

export function endingOfJob(
  response: WholeResponse,
  id: string,
  { keepMs, restricted }: ResponseRules,
  ring: KeyRing | undefined,
  resource?: string,
): Ending {
  const { status, headers, body } = response
  const reference = resource ?? headers.find(([name]) => name === 'location')?.[1]
  const isKept = keepMs > 0 && body.byteLength <= BODY_BYTES_MAX
  const meta: ResponseMeta = {
    http: META_VERSION,
    status,
    body: isKept ? 'kept' : 'not-kept',
    ...(reference !== undefined && reference.length <= REFERENCE_LENGTH_MAX ? { reference } : {}),
    ...(restricted && { restricted }),
  }
  const kept = isKept ? { bytes: encodeResponse(response, id, ring), retentionMs: keepMs } : undefined
  return new Ending(status < 400 ? 'succeeded' : 'rejected', meta, kept)
}

/** Hono's server replaces the global class, so `instanceof` would miss some responses. */
function isResponse(result: unknown): result is Response {
  return typeof (result as Partial<Response> | undefined)?.arrayBuffer === 'function' && 'status' in (result as object)
}

async function wholeOf(response: Response): Promise<WholeResponse> {
  const { status } = response
  if (status < 200 || !isFinalStatus(status)) {
    throw inOwnWords(new Error(`the job returned a response with status ${status}, which is never stored`))
  }
  const headers = keptHeaders([...response.headers])
  return { status, headers, body: new Uint8Array(await response.arrayBuffer()) }
}

function jsonOf(status: number, value: unknown): WholeResponse {
  const text = status === 204 || status === 205 ? null : encodeOutcome(value, BODY_BYTES_MAX, BODY)
  return text === null
    ? { status, headers: [], body: NO_BODY }
    : { status, headers: JSON_HEADERS, body: Buffer.from(text) }
}
