/**
 * Job output: keeps the values that a job has emitted, from the server-sent events of its status resource.
 *
 * @module
 */

/** `values` are all that stand so far, in their order. With `isTruncated`, some are missing. */
export type OnOutput = (values: readonly unknown[], facts: { readonly isTruncated: boolean }) => void

interface Emitted {
  readonly step: string | null
  readonly value: unknown
}

/** The status resource writes the fields in this order, each on one line. */
const EVENT = /(?:id: (\w+)\n)?event: (\w+)\ndata: ([^\n]*)/
const RETRY = /^retry: (\d+)$/m
const RESUMED = /^: resumed$/m
/** The status resource asks for a shorter pause unless it has failed. */
const FAILURE_PAUSE_MS = 1_000

export class JobOutput {
  lastId = 0
  /** The pause that the latest connection has asked for. */
  retryMs = 0
  /** No more output can come, so the status resource has the answer. */
  isOver = false
  /** The error of the callback. */
  thrown: { readonly error: unknown } | undefined
  readonly #onOutput: OnOutput
  #emitted: Emitted[] = []
  /**
   * The values of a connection that has not resumed, until it has caught up. Skipping known ids would not do: such a connection
   * leaves out values that were taken back, and also their `reset`.
   */
  #resent: Emitted[] | undefined
  #isTruncated = false
  #hasNews = false

  constructor(onOutput: OnOutput) {
    this.#onOutput = onOutput
  }

  get hasFailed(): boolean {
    return this.retryMs >= FAILURE_PAUSE_MS
  }

  /** Across origins, the header `Last-Event-ID` would need a permission of CORS. */
  urlOf(statusUrl: string): string {
    return this.lastId === 0
      ? statusUrl
      : `${statusUrl}${statusUrl.includes('?') ? '&' : '?'}lastEventId=${this.lastId}`
  }

  /** Reads one connection. An event that it cuts off comes again on the next one. */
  async read(body: ReadableStream<Uint8Array>): Promise<void> {
    const reader = body.getReader()
    const decoder = new TextDecoder()
    this.retryMs = 0
    this.#resent = this.lastId === 0 ? undefined : []
    let rest = ''
    let timer: ReturnType<typeof setTimeout> | undefined
    const report = () => {
      clearTimeout(timer)
      timer = undefined
      if (!this.#hasNews || this.thrown !== undefined) return
      this.#hasNews = false
      this.#report()
      if (this.thrown !== undefined) reader.cancel().catch(() => {})
    }
    try {
      for (let read = await reader.read(); !read.done; read = await reader.read()) {
        const text = decoder.decode(read.value, { stream: true })
        rest += text
        if (!text.includes('\n')) continue
        const blocks = rest.split('\n\n')
        rest = blocks.pop() ?? ''
        for (const block of blocks) this.#take(block)
        if (this.hasFailed) return void reader.cancel().catch(() => {})
        // A report has all values, so one for each chunk would make a long backlog quadratic.
        timer ??= setTimeout(report)
      }
    } finally {
      report()
    }
  }

  #take(block: string): void {
    const [, id, type, data = ''] = EVENT.exec(block) ?? []
    if (type === undefined) {
      this.retryMs = Number(RETRY.exec(block)?.[1] ?? this.retryMs)
      if (RESUMED.test(block)) this.#resent = undefined
      return
    }
    this.isOver ||= type === 'end' || type === 'status'
    if (this.#resent !== undefined && (this.isOver || Number(id) > this.lastId)) {
      this.#hasNews ||= this.#resent.length !== this.#emitted.length
      this.#emitted = this.#resent
      this.#resent = undefined
    }
    if (id === undefined || this.isOver) return
    const emitted = JSON.parse(data) as Emitted
    this.#isTruncated ||= type === 'truncated'
    if (this.#resent !== undefined) return void (this.#resent = applied(this.#resent, type, emitted))
    this.#emitted = applied(this.#emitted, type, emitted)
    this.#hasNews = true
    this.lastId = Number(id)
  }

  #report(): void {
    try {
      this.#onOutput(
        this.#emitted.map(({ value }) => value),
        { isTruncated: this.#isTruncated },
      )
    } catch (error) {
      this.thrown = { error }
    }
  }
}

function applied(values: Emitted[], type: string, emitted: Emitted): Emitted[] {
  if (type === 'output') values.push(emitted)
  return type === 'reset' ? values.filter(({ step }) => step !== emitted.step) : values
}
