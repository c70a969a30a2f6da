/**
 * Base64, and the checksum that detects a damaged entry. The checksum is no hash, because `crypto.subtle` is missing on insecure pages.
 *
 * @module
 */

/** Undefined if the text is not padded base64. */
export function fromBase64(text: string): Uint8Array<ArrayBuffer> | undefined {
  try {
    return Uint8Array.fromBase64(text, { lastChunkHandling: 'strict' })
  } catch (error) {
    // In a browser without the method, a sound entry must not count as damaged.
    if (error instanceof TypeError) throw error
    return undefined
  }
}

const CRC_TABLE = Uint32Array.from({ length: 256 }, (_, index) => {
  let value = index
  for (let bit = 0; bit < 8; bit += 1) value = value & 1 ? (value >>> 1) ^ 0xed_b8_83_20 : value >>> 1
  return value
})

/** CRC-32 of the text's UTF-8 bytes, eight hexadecimal digits. Finds accidents, not forgers. */
export function checksum(text: string): string {
  let crc = 0xff_ff_ff_ff
  for (const byte of new TextEncoder().encode(text)) crc = (crc >>> 8) ^ (CRC_TABLE[(crc ^ byte) & 0xff] ?? 0)
  return ((crc ^ 0xff_ff_ff_ff) >>> 0).toString(16).padStart(8, '0')
}
