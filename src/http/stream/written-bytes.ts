/**
 * Written bytes: the body of a streamed route in one buffer, in which each writer has ranges. An object for each write of a token would take
 * thirty times its size. Pure.
 *
 * @module
 */

interface Range {
  /** Undefined for the handler. */
  readonly writer: object | undefined
  readonly start: number
  end: number
}

export class WrittenBytes {
  /** Bytes in it never change, because a host may still hold a view of them. */
  #buffer: Buffer = Buffer.alloc(0)
  readonly #ranges: Range[] = []

  get length(): number {
    return this.#ranges.at(-1)?.end ?? 0
  }

  add(writer: object | undefined, bytes: Uint8Array): void {
    const start = this.length
    const end = start + bytes.byteLength
    if (end > this.#buffer.length) this.#buffer = Buffer.concat([this.from(0)], Math.max(end, Math.ceil(1.5 * start)))
    this.#buffer.set(bytes, start)
    const last = this.#ranges.at(-1)
    if (last !== undefined && last.writer === writer) last.end = end
    else this.#ranges.push({ writer, start, end })
  }

  /** A view. */
  from(start: number): Buffer {
    return this.#buffer.subarray(Math.max(0, start), this.length)
  }

  of(writer: object): Buffer {
    return Buffer.concat(this.#ranges.flatMap((range) => (range.writer === writer ? [this.#in(range)] : [])))
  }

  without(writer: object): WrittenBytes {
    const rest = new WrittenBytes()
    for (const range of this.#ranges) if (range.writer !== writer) rest.add(range.writer, this.#in(range))
    return rest
  }

  #in({ start, end }: Range): Buffer {
    return this.#buffer.subarray(start, end)
  }
}
