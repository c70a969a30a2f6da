/**
 * Length-prefixed fields: how several texts become one hash input without a delimiter that a sender can forge.
 *
 * `a=b&c` and `a`, `b&c` joined with separators are the same bytes; with 8 bytes of length before each they are not.
 *
 * @module
 */

const LENGTH_BYTES = 8
const TWO_32 = 2 ** 32
const NO_FIELDS = Buffer.alloc(0)

/** Bytes of the fields, one after the other: big-endian 64-bit length, content. */
export function lengthPrefixed(fields: readonly (string | Uint8Array)[]): Buffer {
  if (fields.length === 0) return NO_FIELDS
  let total = 0
  const sizes: number[] = []
  for (const field of fields) {
    const size = sizeOf(field)
    sizes.push(size)
    total += LENGTH_BYTES + size
  }
  const bytes = Buffer.allocUnsafe(total)
  let at = 0
  for (let index = 0; index < fields.length; index++) {
    const field = fields[index] as string | Uint8Array
    const size = sizes[index] as number
    bytes.writeUInt32BE(Math.floor(size / TWO_32), at)
    bytes.writeUInt32BE(size % TWO_32, at + 4)
    at += LENGTH_BYTES
    if (typeof field === 'string') bytes.write(field, at, size, 'utf8')
    else bytes.set(field, at)
    at += size
  }
  return bytes
}

function sizeOf(field: string | Uint8Array): number {
  if (typeof field !== 'string') return field.byteLength
  if (!field.isWellFormed()) throw new TypeError('request: text with a lone surrogate, which UTF-8 cannot represent')
  return Buffer.byteLength(field)
}
