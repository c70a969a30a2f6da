/**
 * Response capture: reads the handler's `Response` for the store, and keeps it ready to be sent after the commit.
 *
 * @module
 */

import { isFinalStatus } from '../../domain/operation/response.ts'
import { addChunk } from '../request/body-chunks.ts'
import {
  type BodyLimits,
  type HeaderList,
  isEventStream,
  isStream,
  NO_BODY,
  type Produced,
} from '../response/response.ts'
import { cancelLater } from './body.ts'
import { peekLightResponse } from './hono-node-response.ts'

export interface Captured {
  readonly produced: Produced
  /** Returns the handler's response, to be sent. */
  response(): Response
  /** Frees a response that will not be sent. */
  drop(): void
}

/**
 * @param live - Takes a successful response of unknown length.
 */
export async function captureResponse(
  response: Response,
  limits: BodyLimits,
  passUnstorable: boolean,
  live?: (response: Response) => Promise<Captured>,
): Promise<Captured> {
  checkResponse(response)
  const light = captureLight(response, limits.responseBytesMax)
  if (light !== undefined) return light
  const mayStream = response.status < 300 && response.body !== null && !response.headers.has('content-length')
  return await (live !== undefined && mayStream ? live(response) : captureStream(response, limits, passUnstorable))
}

function captureLight(response: Response, bytesMax: number): Captured | undefined {
  const light = peekLightResponse(response)
  if (light === undefined) return undefined
  const { text, headers } = light
  // An event stream may pass, and with a transfer encoding the host could not send the response as it is.
  if (isStream(headers)) return undefined
  const body = text === null ? NO_BODY : Buffer.from(text, 'utf8')
  if (body.byteLength > bytesMax) return undefined
  return { produced: whole(response.status, headers, body), response: () => response, drop: () => {} }
}

async function captureStream(response: Response, limits: BodyLimits, pass: boolean): Promise<Captured> {
  const { status } = response
  const headers: HeaderList = [...response.headers]
  const untouched = () => response
  const bytesMax = isStream(headers) ? limits.streamBytesMax : limits.responseBytesMax
  // An error status releases the key, so its stream need not be held.
  if (isEventStream(headers) && (pass || !isFinalStatus(status))) {
    return {
      produced: { kind: 'unstorable', status, headers, reason: 'event-stream' },
      response: untouched,
      drop: () => cancelLater(response.body),
    }
  }
  if (response.body === null) {
    return { produced: whole(status, headers, NO_BODY), response: untouched, drop: () => {} }
  }
  const reader = response.body.getReader()
  const chunks: Uint8Array[] = []
  let size = 0
  const again = (body: ConstructorParameters<typeof Response>[0]) => () => {
    const made = new Response(body, { status, statusText: response.statusText, headers: [...response.headers] })
    // `streamText` for Hono sets this header. The host adds a length to a buffered body, and clients refuse a response with
    // both.
    made.headers.delete('transfer-encoding')
    return made
  }
  for (;;) {
    const { done, value } = await reader.read()
    if (done) break
    addChunk(chunks, value)
    size += value.byteLength
    if (size > bytesMax) {
      const drop = () => cancelLater(reader)
      const rest = pass || status >= 400 ? again(continued(chunks, reader)) : untouched
      return { produced: { kind: 'unstorable', status, headers, reason: 'too-big' }, response: rest, drop }
    }
  }
  const body = Buffer.concat(chunks)
  return { produced: whole(status, headers, body), response: again(body), drop: () => {} }
}

/** Refuses an invalid response before the commit. */
function checkResponse(response: Response): void {
  if (!isResponse(response)) throw new TypeError('a guarded handler must return a Response')
  // `Response.error()` has 0.
  if (response.status < 200) throw new RangeError(`an answer cannot have the status ${response.status}`)
}

/** Also accepts a response of another copy of fetch, such as undici from npm. */
function isResponse(response: unknown): response is Response {
  if (response instanceof Response) return true
  if (typeof response !== 'object' || response === null) return false
  const { status, headers, body } = response as Partial<Response>
  return typeof status === 'number' && typeof headers?.get === 'function' && body !== undefined
}

function whole(status: number, headers: HeaderList, body: Uint8Array): Produced {
  return { kind: 'whole', response: { status, headers, body } }
}

/** A stream of the chunks that were read, followed by the rest. */
function continued(
  chunks: Uint8Array[],
  reader: ReadableStreamDefaultReader<Uint8Array<ArrayBuffer>>,
): ReadableStream<Uint8Array> {
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      const kept = chunks.shift()
      if (kept !== undefined) {
        controller.enqueue(kept)
        return
      }
      const { done, value } = await reader.read()
      if (done) controller.close()
      else controller.enqueue(value)
    },
    cancel: (reason) => reader.cancel(reason),
  })
}
