/** A PNG with a small palette. For flat colours and text it is a third of Chromium's own, and sharper than WebP. */
import { crc32, deflateSync } from 'node:zlib'

const COLOURS_MAX = 40
/** The edges of letters have many similar colours; those within this squared distance share an entry. */
const NEAR = 2_000
/** A colour with this many pixels is a background or a line, and stays exact. */
const FLAT_PIXELS = 1_500
const SIGNATURE = Buffer.from('89504e470d0a1a0a', 'hex')

/** @param rgba - Four bytes for each pixel, row by row. */
export function palettePng(rgba: Buffer, width: number): Buffer {
  const pixels = Array.from({ length: rgba.length / 4 }, (_, index) => rgba.readUIntBE(4 * index, 3))
  const counts = new Map<number, number>()
  for (const colour of pixels) counts.set(colour, (counts.get(colour) ?? 0) + 1)
  const palette: number[] = []
  for (const [colour, count] of [...counts].sort((a, b) => b[1] - a[1])) {
    const isNew = count >= FLAT_PIXELS || palette.every((other) => distance(colour, other) > NEAR)
    if (isNew && palette.length < COLOURS_MAX) palette.push(colour)
  }
  const nearest = new Map(
    [...counts.keys()].map((colour) => {
      const distances = palette.map((other) => distance(colour, other))
      return [colour, distances.indexOf(Math.min(...distances))]
    }),
  )
  // Each row starts with the number of its filter, which stays 0.
  const height = pixels.length / width
  const rows = Buffer.alloc(height * (width + 1))
  for (const [index, colour] of pixels.entries()) rows[index + Math.floor(index / width) + 1] = nearest.get(colour) ?? 0
  const eightBitPalette = Buffer.from([8, 3, 0, 0, 0])
  return Buffer.concat([
    SIGNATURE,
    chunk('IHDR', Buffer.concat([uint32(width), uint32(height), eightBitPalette])),
    chunk('PLTE', Buffer.from(palette.flatMap(channels))),
    chunk('IDAT', deflateSync(rows, { level: 9 })),
    chunk('IEND', Buffer.alloc(0)),
  ])
}

const channels = (colour: number): number[] => [colour >> 16, (colour >> 8) & 255, colour & 255]

function distance(a: number, b: number): number {
  const other = channels(b)
  return channels(a).reduce((sum, value, index) => sum + (value - (other[index] ?? 0)) ** 2, 0)
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

function chunk(type: string, data: Buffer): Buffer {
  const body = Buffer.concat([Buffer.from(type), data])
  return Buffer.concat([uint32(data.length), body, uint32(crc32(body))])
}
