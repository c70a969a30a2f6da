/**
 * Body chunks: collects the chunks of a body without using much more memory than their bytes.
 *
 * A chunk is an object of a hundred bytes and more, and the sender decides how small it is: a body of a megabyte in chunks
 * of one byte would take more than a hundred megabytes.
 *
 * @module
 */

/** Small chunks are joined each time this many have gathered. */
const PIECES = 1_024
/** Below this many bytes the overhead of the object matters. */
const SMALL_BYTES = 1_024

/** All chunks as one buffer. A single buffer is not copied. */
export function joinChunks(chunks: readonly Uint8Array[]): Buffer {
  return chunks.length === 1 && Buffer.isBuffer(chunks[0]) ? chunks[0] : Buffer.concat(chunks)
}

/** Appends a chunk, and now and then joins the small ones at the end. */
export function addChunk(chunks: Uint8Array[], chunk: Uint8Array): void {
  chunks.push(chunk)
  if (chunks.length % PIECES !== 0) return
  let from = chunks.length
  while (from > 0 && (chunks[from - 1]?.byteLength ?? 0) < SMALL_BYTES) from -= 1
  if (from < chunks.length) chunks.push(Buffer.concat(chunks.splice(from)))
}
