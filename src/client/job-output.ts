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

export class JobOutput {
  /** For `Last-Event-ID`. */
  lastId = ''
  /** No more output can come, so the status resource has the answer. */
  isOver = false
  /** The error of the callback. */
  thrown: { readonly error: unknown } | undefined
  readonly #onOutput: OnOutput
  #emitted: Emitted[] = []
  #isTruncated = false

  constructor(onOutput: OnOutput) {
    this.#onOutput = onOutput
  }

  /** Reads one connection. An event that it cuts off comes again on the next one. */
  async read(body: ReadableStream<Uint8Array>): Promise<void> {
    const reader = body.getReader()
    const decoder = new TextDecoder()
    let [rest, reportedId] = ['', this.lastId]
    let timer: ReturnType<typeof setTimeout> | undefined
    const report = () => {
      clearTimeout(timer)
      timer = undefined
      if (this.lastId === reportedId || this.thrown !== undefined) return
      reportedId = this.lastId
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
        // A report has all values, so one for each chunk would make a long backlog quadratic.
        timer ??= setTimeout(report)
      }
    } finally {
      report()
    }
  }

  #take(block: string): void {
    const [, id, type, data = ''] = EVENT.exec(block) ?? []
    if (type === 'end' || type === 'status') this.isOver = true
    if (id === undefined || this.isOver) return
    const emitted = JSON.parse(data) as Emitted
    if (type === 'output') this.#emitted.push(emitted)
    if (type === 'reset') this.#emitted = this.#emitted.filter(({ step }) => step !== emitted.step)
    this.#isTruncated ||= type === 'truncated'
    this.lastId = id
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
