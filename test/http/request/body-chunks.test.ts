import { expect, test } from 'vitest'
import { addChunk } from '../../../src/http/request/body-chunks.ts'

test.each([1, 7, 1_000, 5_000])('T6, B03: bytes in chunks of %i are held in few objects, in their order', (size) => {
  const whole = Buffer.from(Uint8Array.from({ length: 300_000 }, (_, at) => (at * 7) % 251))
  const chunks: Uint8Array[] = []
  for (let at = 0; at < whole.byteLength; at += size) addChunk(chunks, whole.subarray(at, at + size))
  expect(chunks.length).toBeLessThanOrEqual(2_048)
  expect(Buffer.concat(chunks).equals(whole)).toBe(true)
})
