/**
 * Body weight: the bytes of heap that a body takes while it is parsed. A limit on its size does not bound that: `{},` takes twenty
 * times its three bytes. The costs are those of V8 on 64 bits.
 *
 * @module
 */

/** Counts in `heap_size_limit`, and holds no large body. */
const YOUNG_GENERATION_BYTES = 201_326_592
const WEIGHT_MAX_AT_LEAST = 67_108_864
/** `shape`: a member after names that it has not followed before. `wide`: a member of an object that has become a hash table. */
const COST = { byte: 3, object: 56, list: 48, value: 12, string: 24, shape: 200, wide: 64, bigint: 320, field: 320 }
const PER_BYTE_MAX = 80
const SHAPES_MAX = 10_000
const WIDE_MEMBERS = 128
const BIGINT_DIGITS = 16

let max: number | undefined

/** A quarter of the heap: one body may be parsed twice, while others are in their handlers. */
export function weightMax(): number {
  if (max !== undefined) return max
  const heapBytes = process.getBuiltinModule('node:v8')?.getHeapStatistics?.().heap_size_limit ?? 0
  return (max = Math.max(WEIGHT_MAX_AT_LEAST, (heapBytes - YOUNG_GENERATION_BYTES) / 4))
}

/** 0 for a body that weighs at most `free`. It stops counting above `weightMax`. */
export function weightOf(body: Uint8Array, free: number = weightMax()): number {
  if (body.length * PER_BYTE_MAX <= free) return 0
  // This skips a byte order mark, and the zeros of UTF-16.
  const first = body.find((byte) => byte > 0x20 && byte < 0x7f)
  const weight = first === 0x5b || first === 0x7b ? weightOfJson(body) : body.length * COST.byte
  return weight <= free ? 0 : weight
}

/** Whether the fields of a form weigh more than `weightMax`. */
export function isFormTooHeavy(form: Uint8Array): boolean {
  let room = weightMax() / COST.field
  for (let at = form.indexOf(0x26); at !== -1 && room > 0; at = form.indexOf(0x26, at + 1)) room -= 1
  return room <= 0
}

function weightOfJson(body: Uint8Array): number {
  const limit = weightMax()
  const shapes = new Set<number>()
  const outer: number[] = []
  // Random, so that a sender cannot make new shapes look like known ones.
  const factor = (Math.random() * 2 ** 32) | 0x1000001
  let [weight, shape, members, name, digits, isIndex] = [body.length * COST.byte, 1, 0, 0, 0, false]
  for (let at = 0; at < body.length && weight <= limit; at += 1) {
    const byte = body[at] as number
    // The digits of a fraction count for nothing.
    digits = isDigit(byte) ? digits + 1 : byte === 0x2e ? Number.NEGATIVE_INFINITY : 0
    if (digits === BIGINT_DIGITS) weight += COST.bigint
    else if (byte === 0x2c) weight += COST.value
    else if (byte === 0x5b) weight += COST.list
    else if (byte === 0x22) {
      weight += COST.string
      isIndex = isDigit(body[at + 1] ?? 0) || body[at + 1] === 0x5c
      name = shape
      for (let isEscaped = false; ++at < body.length && (isEscaped || body[at] !== 0x22);) {
        isEscaped = !isEscaped && body[at] === 0x5c
        name = Math.imul(name ^ (name >>> 15) ^ (body[at] as number), factor)
      }
    } else if (byte === 0x3a) {
      shape = (name >> 2) + 1
      members += 1
      if (isIndex || !shapes.has(shape)) weight += COST.shape
      else weight += members < WIDE_MEMBERS ? -COST.string : COST.wide
      if (shapes.size < SHAPES_MAX) shapes.add(shape)
    } else if (byte === 0x7b) {
      weight += COST.object
      outer.push(shape, members)
      ;[shape, members] = [1, 0]
    } else if (byte === 0x7d) [members = 0, shape = 1] = [outer.pop(), outer.pop()]
  }
  return weight
}

function isDigit(byte: number): boolean {
  return byte >= 0x30 && byte <= 0x39
}
