import { inOwnWords } from '../../../shared/error-name.ts'
import { after } from '../../../shared/fake-timer-safe-waits.ts'

/** Writes the body, which ends when this callback has ended. */
export type StreamCallback = (stream: StreamWriter) => unknown

/** Gets the error of the callback before the body breaks. It cannot prevent that, and its own errors are ignored. */
export type OnStreamError = (error: Error, stream: StreamWriter) => unknown

/** One server-sent event. */
export interface SSEMessage {
  /** Any text. The reader gets each of its line breaks as `\n`. */
  readonly data: string | Promise<string>
  readonly event?: string | undefined
  readonly id?: string | undefined
  /** How long an `EventSource` waits before it connects again, milliseconds. */
  readonly retry?: number | undefined
}

const LINE_BREAK = /\r\n?|\n/g
const encoder = /* @__PURE__ */ new TextEncoder()

/** The argument of the callback of `stream`, `streamText` and `streamSSE`. */
export class StreamWriter {
  readonly #writer: WritableStreamDefaultWriter<Uint8Array>
  readonly #aborted: PromiseWithResolvers<void> = Promise.withResolvers()
  /** The body must not end before these, even if the callback does not await them. */
  readonly #unfinished: Set<Promise<void>> = new Set()
  #isAborted = false
  #isClosed = false

  private constructor(writer: WritableStreamDefaultWriter<Uint8Array>) {
    this.#writer = writer
    writer.closed.catch(() => this.abort())
  }

  /** @internal */
  static bodyOf(callback: StreamCallback, onError: OnStreamError | undefined): ReadableStream<Uint8Array> {
    // It has no buffer, so an awaited write reaches the guard while its step still runs.
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>()
    new StreamWriter(writable.getWriter()).#run(callback, onError).catch(() => {})
    return readable
  }

  async #run(callback: StreamCallback, onError: OnStreamError | undefined): Promise<void> {
    try {
      await callback(this)
      await Promise.all(this.#unfinished)
    } catch (error) {
      try {
        if (error instanceof Error) await onError?.(error, this)
      } finally {
        this.#break(error)
      }
      return
    }
    this.#isClosed = true
    await this.#writer.close()
  }

  /** The body is cancelled or aborted. A guarded route reads on after its caller has left, so that does not set it. */
  get aborted(): boolean {
    return this.#isAborted
  }

  get closed(): boolean {
    return this.#isClosed
  }

  /** Resolves when the bytes are read. After `close` or an abort it drops them. */
  async write(chunk: Uint8Array | string): Promise<this> {
    if (this.#isClosed) return this
    await this.#writer.write(typeof chunk === 'string' ? encoder.encode(chunk) : chunk).catch(() => {})
    return this
  }

  writeln(text: string): Promise<this> {
    return this.write(`${text}\n`)
  }

  /** @throws {TypeError} `event`, `id` or `retry` has a line break, which would begin another field. */
  writeSSE(message: SSEMessage): Promise<void> {
    return this.#beforeEnd(async () => {
      const { event, data, id, retry } = message
      // Text is written at once, to keep its place among writes that are not awaited.
      const text = typeof data === 'string' ? data : await textOf(await data)
      const lines = `data: ${text.replace(LINE_BREAK, '\ndata: ')}\n`
      await this.write(`${field('event', event || undefined)}${lines}${field('id', id)}${field('retry', retry)}\n`)
    })
  }

  /** Writes all of `source`, and rejects with its error. */
  pipe(source: ReadableStream): Promise<void> {
    return this.#beforeEnd(async () => {
      const stop = new AbortController()
      this.onAbort(() => stop.abort())
      const sink = new WritableStream<Uint8Array | string>({ write: async (chunk) => void (await this.write(chunk)) })
      await source.pipeTo(sink, { signal: stop.signal })
    })
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => after(ms, resolve))
  }

  /** Drops later writes. The body still ends with the callback, because a later error must break it. */
  async close(): Promise<void> {
    this.#isClosed = true
  }

  /** Breaks the body. */
  abort(): void {
    this.#isAborted = true
    this.#aborted.resolve()
    this.#break(inOwnWords(new Error('The stream was aborted')))
  }

  /** Calls `listener` when `aborted` becomes true, and ignores its errors. */
  onAbort(listener: () => unknown): void {
    this.#aborted.promise.then(listener).catch(() => {})
  }

  #break(error: unknown): void {
    this.#isClosed = true
    this.#writer.abort(error).catch(() => {})
  }

  #beforeEnd(work: () => Promise<void>): Promise<void> {
    const done = work().finally(() => this.#unfinished.delete(done))
    this.#unfinished.add(done)
    return done
  }
}

/** Hono's JSX may render to a promise. */
const textOf = (data: { toString(): string | Promise<string> }): string | Promise<string> => data.toString()

function field(name: string, value: string | number | undefined): string {
  if (value === undefined) return ''
  if (/[\r\n]/.test(String(value))) throw inOwnWords(new TypeError(`writeSSE: ${name} must not have a line break`))
  return `${name}: ${value}\n`
}
