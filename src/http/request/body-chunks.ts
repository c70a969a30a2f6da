/**
 * Pieces: collects the chunks of a body without using much more memory than their bytes.
 *
 * A piece is an object of a hundred bytes and more, and the sender decides how small it is: a body of a megabyte in chunks
 * of one byte would take more than a hundred megabytes.
 *
 * @module
 */

/** Small pieces are joined each time this many have gathered. */
const PIECES = 1_024
/** Below this many bytes the overhead of the object matters. */
const SMALL_BYTES = 1_024

/** All pieces as one buffer. A single buffer is not copied. */
export function joinPieces(pieces: readonly Uint8Array[]): Buffer {
  return pieces.length === 1 && Buffer.isBuffer(pieces[0]) ? pieces[0] : Buffer.concat(pieces)
}

/** Appends a piece, and now and then joins the small ones at the end. */
export function addPiece(pieces: Uint8Array[], piece: Uint8Array): void {
  pieces.push(piece)
  if (pieces.length % PIECES !== 0) return
  let from = pieces.length
  while (from > 0 && (pieces[from - 1]?.byteLength ?? 0) < SMALL_BYTES) from -= 1
  if (from < pieces.length) pieces.push(Buffer.concat(pieces.splice(from)))
}
