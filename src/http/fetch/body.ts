/**
 * Body on fetch: reads the bytes of a `Request`, and makes a request from which the handler can read them again.
 *
 * @module
 */

import { soon } from '../../shared/fake-timer-safe-waits.ts'
import type { ReadBody } from '../exchange.ts'
import { addChunk } from '../request/body-chunks.ts'
import { NO_BODY } from '../response/response.ts'

/** Uses up the request's body, and passes it to `keep` if it is complete. */
export async function consumeBody(
  request: Request,
  bytesMax: number,
  keep: (bytes: Uint8Array) => void,
): Promise<ReadBody> {
  const kept = (bytes: Uint8Array): ReadBody => {
    keep(bytes)
    return { bytes, contentDecoded: false }
  }
  const declared = Number(request.headers.get('content-length') ?? Number.NaN)
  if (declared > bytesMax) return 'too-large'
  // A server ends a body at its declared length, and hosts read such bodies without making a stream of them.
  if (declared >= 0) {
    const whole = await request.arrayBuffer().catch(() => undefined)
    if (whole === undefined) return 'gone'
    return whole.byteLength > bytesMax ? 'too-large' : kept(new Uint8Array(whole))
  }
  const read = await readStream(request, bytesMax)
  return typeof read === 'string' ? read : kept(read)
}

/** Leaves the request readable. */
export async function readClonedBody(request: Request, bytesMax: number): Promise<ReadBody> {
  // A clone that is not read would keep all of the body in memory.
  if (Number(request.headers.get('content-length')) > bytesMax) return 'too-large'
  const read = await readStream(request.clone(), bytesMax)
  return typeof read === 'string' ? read : { bytes: read, contentDecoded: false }
}

async function readStream(request: Request, bytesMax: number): Promise<Uint8Array | 'too-large' | 'gone'> {
  if (request.body === null) return NO_BODY
  const reader = request.body.getReader()
  const chunks: Uint8Array[] = []
  let size = 0
  try {
    for (;;) {
      const { done, value } = await reader.read()
      if (done) return Buffer.concat(chunks)
      size += value.byteLength
      if (size > bytesMax) {
        cancelLater(reader)
        return 'too-large'
      }
      addChunk(chunks, value)
    }
  } catch {
    return 'gone'
  }
}

/** Without the signal: a caller that hangs up does not stop the work. */
export function withBody(raw: Request, bytes: Uint8Array): Request {
  const { method, headers, url } = raw
  const made = new Request(url, {
    method,
    headers,
    ...(bytes.byteLength === 0 ? {} : { body: bytes as Uint8Array<ArrayBuffer> }),
  })
  return withMembers(made, raw)
}

/** Forwards the members that the host adds to its requests, such as `nextUrl`, `cookies` and `params`. */
function withMembers(made: Request, raw: Request): Request {
  for (let owner: object | null = raw; owner !== null; owner = Object.getPrototypeOf(owner) as object | null) {
    if (owner === Request.prototype) break
    for (const name of Object.getOwnPropertyNames(owner)) {
      if (name in made) continue
      const get = (): unknown => {
        const value: unknown = Reflect.get(raw, name)
        return typeof value === 'function' ? (value.bind(raw) as unknown) : value
      }
      const set = (value: unknown) => void Reflect.set(raw, name, value)
      Object.defineProperty(made, name, { configurable: true, enumerable: true, get, set })
    }
  }
  return made
}

/**
 * Cancels in a later turn. A web stream over a Node.js stream throws an uncatchable error if it is cancelled during a read.
 */
export function cancelLater(stream: Pick<ReadableStreamDefaultReader, 'cancel'> | null): void {
  soon(() => {
    stream?.cancel().catch(() => {})
  })
}
