/**
 * Written bytes: the body of a streamed route in a few blocks, in which each writer has ranges. An object for each write of a token would
 * take thirty times its size, and a buffer that grows would leave its copies with a slow caller. Pure.
 *
 * @module
 */

const BLOCK_BYTES_MAX = 65_536

interface Range {
  /** Undefined for the handler. */
  readonly writer: object | undefined
  readonly block: Buffer
  readonly start: number
  end: number
}

export class WrittenBytes {
  length = 0
  readonly #ranges: Range[] = []

  add(writer: object | undefined, bytes: Uint8Array): void {
    const last = this.#ranges.at(-1)
    const fits = last !== undefined && last.end + bytes.byteLength <= last.block.length
    const block = fits ? last.block : Buffer.alloc(Math.max(bytes.byteLength, Math.min(this.length, BLOCK_BYTES_MAX)))
    const start = fits ? last.end : 0
    block.set(bytes, start)
    if (fits && last.writer === writer) last.end += bytes.byteLength
    else this.#ranges.push({ writer, block, start, end: start + bytes.byteLength })
    this.length += bytes.byteLength
  }

  /** The bytes at the end. They never change, so a host may keep them. */
  last(count: number): Buffer {
    const views: Buffer[] = []
    for (let at = this.#ranges.length - 1, left = count; at >= 0 && left > 0; at--) {
      const view = viewOf(this.#ranges[at] as Range).subarray(-left)
      views.push(view)
      left -= view.length
    }
    return views.length === 1 ? (views[0] as Buffer) : Buffer.concat(views.reverse())
  }

  of(writer: object): Buffer {
    return Buffer.concat(this.#ranges.filter((range) => range.writer === writer).map(viewOf))
  }

  without(writer: object): WrittenBytes {
    const rest = new WrittenBytes()
    for (const range of this.#ranges) if (range.writer !== writer) rest.add(range.writer, viewOf(range))
    return rest
  }
}

function viewOf({ block, start, end }: Range): Buffer {
  return block.subarray(start, end)
}
