/**
 * Live response: reads the handler's `Response` into a streamed body (../stream/streamed-body.ts), and gives the host one that follows it.
 *
 * @module
 */

import type { Produced } from '../response/response.ts'
import type { StreamedBody, StreamHost } from '../stream/streamed-body.ts'
import { cancelLater } from './body.ts'
import type { Captured } from './capture-response.ts'

export class LiveResponse implements StreamHost {
  readonly #source: Response
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>
  readonly #body: StreamedBody
  readonly #send: (response: Response) => void
  /** Set while the caller reads. */
  #controller: ReadableStreamDefaultController<Uint8Array> | undefined

  /** @param send - Gets the response for the caller, if it goes out before its end. */
  constructor(source: Response, body: StreamedBody, send: (response: Response) => void) {
    this.#source = source
    this.#reader = (source.body as ReadableStream<Uint8Array>).getReader()
    this.#body = body
    this.#send = send
  }

  /** Reads to the end, also after the caller has left. Rejects with the error of the handler's stream. */
  async read(): Promise<Captured> {
    const { promise, resolve } = Promise.withResolvers<Produced>()
    this.#body.attach(this, resolve)
    this.#body.begin({ status: this.#source.status, headers: [...this.#source.headers] })
    for (let read = await this.#reader.read(); !read.done; read = await this.#reader.read()) {
      // A copy, because the writer may use its buffer again.
      const slow = this.#body.write(Buffer.from(read.value))
      if (slow !== undefined) await slow
    }
    this.#body.end()
    return { produced: await promise, response: () => this.#finish(), drop: () => this.drop() }
  }

  open(): void {
    const stream = new ReadableStream<Uint8Array>({
      start: (controller) => {
        this.#controller = controller
      },
      pull: () => this.#body.drained(),
      cancel: () => {
        this.#controller = undefined
        this.#body.leave()
      },
    })
    this.#send(this.#withBody(stream))
  }

  write(bytes: Uint8Array): boolean {
    if (bytes.byteLength > 0) this.#controller?.enqueue(bytes)
    return (this.#controller?.desiredSize ?? 1) > 0
  }

  cut(): void {
    this.#controller?.error(new Error('The response is not recorded; send the request again'))
    this.#controller = undefined
  }

  /** The record is stored. @returns the response, unless it has gone out. */
  #finish(): Response {
    this.#controller?.close()
    this.#controller = undefined
    const whole = this.#withBody(this.#body.wasOpened ? null : (this.#body.bytes as Uint8Array<ArrayBuffer>))
    // The host adds a length, and clients refuse a response with both.
    whole.headers.delete('transfer-encoding')
    return whole
  }

  drop(): void {
    this.cut()
    cancelLater(this.#reader)
  }

  #withBody(body: ConstructorParameters<typeof Response>[0]): Response {
    const { status, statusText, headers } = this.#source
    return new Response(body, { status, statusText, headers: [...headers] })
  }
}

/** Reads `source` until the request has its answer. `body` gets no head, so it sends nothing. */
export function readUnsent(source: ReadableStream<Uint8Array>, body: StreamedBody, answer: Promise<unknown>): void {
  const over = new AbortController()
  const sink = new WritableStream<Uint8Array>({ write: (bytes) => body.write(Buffer.from(bytes)) })
  source.pipeTo(sink, { signal: over.signal }).catch(() => {})
  answer.finally(() => over.abort()).catch(() => {})
}
