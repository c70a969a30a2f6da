/**
 * Pieces: bytes that come in pieces, held for about what they weigh.
 *
 * A piece is an object of a hundred bytes and more, and whoever sends it decides how small it is: a body of a megabyte in
 * chunks of one byte would take more than a hundred megabytes.
 *
 * @module
 */

/** So many pieces are looked at for small ones. */
const PIECES = 1_024
/** Below this many bytes the object weighs. */
const SMALL_BYTES = 1_024

/** All pieces as one buffer. A single buffer is not copied. */
export function joinPieces(pieces: readonly Uint8Array[]): Buffer {
  return pieces.length === 1 && Buffer.isBuffer(pieces[0]) ? pieces[0] : Buffer.concat(pieces)
}

/** Adds a piece behind the others; now and then the small ones at the end are put together. */
export function addPiece(pieces: Uint8Array[], piece: Uint8Array): void {
  pieces.push(piece)
  if (pieces.length % PIECES !== 0) return
  let from = pieces.length
  while (from > 0 && (pieces[from - 1]?.byteLength ?? 0) < SMALL_BYTES) from -= 1
  if (from < pieces.length) pieces.push(Buffer.concat(pieces.splice(from)))
}
