import { expect, test } from 'vitest'
import { addPiece } from '../../../src/http/request/body-chunks.ts'

test.each([1, 7, 1_000, 5_000])('T6, B03: bytes in pieces of %i are held in few objects, in their order', (size) => {
  const whole = Buffer.from(Uint8Array.from({ length: 300_000 }, (_, at) => (at * 7) % 251))
  const pieces: Uint8Array[] = []
  for (let at = 0; at < whole.byteLength; at += size) addPiece(pieces, whole.subarray(at, at + size))
  expect(pieces.length).toBeLessThanOrEqual(2_048)
  expect(Buffer.concat(pieces).equals(whole)).toBe(true)
})
