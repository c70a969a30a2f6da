/**
 * Body: one line of JSON, and for an upload the bytes after it.
 *
 * @module
 */

import { bounded } from '../../src/shared/waiting.ts'
import { Refusal } from './handler-types.ts'
import type { Incoming } from './hosts.ts'

export const JSON_BYTES_MAX = 1_048_576
const DRAIN_MS = 30_000
const NEWLINE = 10

/** It never ends the host's stream, because Node.js would then close the connection before the answer is sent. */
export class Body {
  isRead = false
  readonly #chunks: AsyncIterator<Uint8Array> | Iterator<Uint8Array>
  readonly #declaredBytes: number
  #left: Uint8Array = new Uint8Array()

  constructor({ body, header }: Incoming) {
    this.#chunks = Symbol.asyncIterator in body ? body[Symbol.asyncIterator]() : body[Symbol.iterator]()
    this.#declaredBytes = Number(header('content-length'))
  }

  /** @param fileBytesMax - Set if a file follows the line. */
  async given(fileBytesMax?: number): Promise<object> {
    if (this.#declaredBytes > JSON_BYTES_MAX + (fileBytesMax ?? 0)) throw tooLarge(fileBytesMax ?? JSON_BYTES_MAX)
    const parts: Uint8Array[] = []
    let bytes = 0
    for await (const chunk of this.rest(Infinity)) {
      const end = fileBytesMax === undefined ? -1 : chunk.indexOf(NEWLINE)
      parts.push(end === -1 ? chunk : chunk.subarray(0, end))
      bytes += end === -1 ? chunk.length : end
      if (bytes > JSON_BYTES_MAX) throw tooLarge(JSON_BYTES_MAX)
      if (end === -1) continue
      this.#left = chunk.subarray(end + 1)
      break
    }
    try {
      const given: unknown = JSON.parse(Buffer.concat(parts).toString())
      if (typeof given === 'object' && given !== null) return given
    } catch {}
    throw new Refusal('invalid', 'The request is not a JSON object.')
  }

  async *rest(bytesMax: number): AsyncGenerator<Uint8Array> {
    let bytes = 0
    for (let chunk: Uint8Array | undefined = this.#left; chunk !== undefined; chunk = await this.#next()) {
      bytes += chunk.length
      if (bytes > bytesMax) throw tooLarge(bytesMax)
      if (chunk.length > 0) yield chunk
    }
  }

  /** A browser shows the answer only after it has sent the whole request. */
  async drain(): Promise<void> {
    const skipping = async (): Promise<void> => {
      while (!this.isRead) await this.#next()
    }
    await bounded(skipping(), DRAIN_MS).catch(() => {})
    this.isRead = true
  }

  async #next(): Promise<Uint8Array | undefined> {
    try {
      const next = await this.#chunks.next()
      if (next.done !== true) return next.value
    } catch {
      throw new Refusal('invalid', 'The request was cut off.')
    }
    this.isRead = true
    return undefined
  }
}

function tooLarge(bytesMax: number): Refusal {
  return new Refusal('invalid', `The console takes at most ${bytesMax.toLocaleString('en')} bytes here.`)
}
