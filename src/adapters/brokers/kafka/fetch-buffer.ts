/**
 * Fetch buffer: the records of a partition that the client has fetched and the consumer has not got yet.
 *
 * Both clients hand over one batch at a time. If the reader waited until the consumer had room for it, one busy key would stop
 * all other partitions. So records wait here, and partitions share this memory and the `prefetch` by one rule: each may use a
 * multiple of the room that is still free. Pure.
 *
 * @module
 */

import type { IncomingRecord } from './client.ts'

/** Of all partitions of a reader. Only the last batch can exceed it. */
export const BUFFER_BYTES_MAX: number = 32 * 1_024 * 1_024
/** V8 lets the heap grow to several times its live records, so a consumer that keeps up must not fill the buffers. */
const PARTITION_BYTES_MAX = 1_024 * 1_024
/** The objects and headers of a record. */
const RECORD_BYTES = 1_024
/** One busy partition gets eight ninths of the prefetch. */
const PREFETCH_SHARE = 8

const bytesOf = ({ key, value }: IncomingRecord): number => RECORD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)

/** Above this size a partition is no longer fetched. */
export const bufferLimit = (bytesOfOthers: number): number =>
  Math.min(PARTITION_BYTES_MAX, Math.max(0, BUFFER_BYTES_MAX - bytesOfOthers) / 4)

/** Whether a partition with `open` unacknowledged records leaves enough of the prefetch for the others. */
export const isWithinShare = (open: number, free: number): boolean => open < PREFETCH_SHARE * free

export class FetchBuffer {
  #bytes = 0
  #arriving: IncomingRecord[] = []
  /** The oldest record comes last, because `shift` copies a long list. */
  #leaving: IncomingRecord[] = []

  get bytes(): number {
    return this.#bytes
  }

  get first(): IncomingRecord | undefined {
    return this.#leaving.at(-1) ?? this.#arriving[0]
  }

  add(records: readonly IncomingRecord[]): void {
    for (const record of records) {
      this.#arriving.push(record)
      this.#bytes += bytesOf(record)
    }
  }

  removeFirst(): void {
    if (this.#leaving.length === 0) [this.#leaving, this.#arriving] = [this.#arriving.reverse(), []]
    const record = this.#leaving.pop()
    if (record !== undefined) this.#bytes -= bytesOf(record)
  }
}
