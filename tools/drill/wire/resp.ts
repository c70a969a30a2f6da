/**
 * RESP: reads and writes the values of the Redis protocol, versions 2 and 3.
 *
 * @module
 */

export interface Value {
  /** The first byte: `+`, `-`, `:`, `$`, `*`, or one of RESP3. */
  readonly type: string
  /** The content as latin1, which keeps every byte. Empty for lists. */
  readonly text: string
  readonly items: readonly Value[]
  readonly isNil: boolean
  /** The offset after its last byte. */
  readonly end: number
}

const BULK = '$!='
const LIST = '*~>'
const PAIRS = '%|'

/** The value that starts at `at`; undefined while it is incomplete. */
export function readValue(bytes: Buffer, at = 0): Value | undefined {
  const lineEnd = bytes.indexOf('\r\n', at)
  if (lineEnd < 0) return undefined
  const type = bytes.toString('latin1', at, at + 1)
  const line = bytes.toString('latin1', at + 1, lineEnd)
  const value: Value = { type, text: '', items: [], isNil: false, end: lineEnd + 2 }
  if (!`${BULK}${LIST}${PAIRS}`.includes(type)) return { ...value, text: line, isNil: type === '_' }
  if (!/^\d+$/.test(line)) return { ...value, isNil: true }
  const size = Number(line)
  if (BULK.includes(type)) {
    const end = value.end + size + 2
    return end > bytes.length ? undefined : { ...value, text: bytes.toString('latin1', value.end, end - 2), end }
  }
  const items: Value[] = []
  let { end } = value
  while (items.length < (PAIRS.includes(type) ? 2 * size : size)) {
    const item = readValue(bytes, end)
    if (item === undefined) return undefined
    items.push(item)
    end = item.end
  }
  // Attributes belong to the value after them.
  return type === '|' ? readValue(bytes, end) : { ...value, items, end }
}

/** The first command of `bytes`, as a list or as a line of words; undefined while it is incomplete. */
export function readCommand(bytes: Buffer): { readonly words: readonly string[]; readonly end: number } | undefined {
  if (bytes.toString('latin1', 0, 1) === '*') {
    const list = readValue(bytes)
    return list && { words: list.items.map(({ text }) => text), end: list.end }
  }
  const end = bytes.indexOf('\n') + 1
  return end === 0 ? undefined : { words: bytes.toString('latin1', 0, end).match(/\S+/g) ?? [], end }
}

export const commandBytes = (words: readonly string[]): Buffer =>
  Buffer.from(`*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`, 'latin1')

export const isError = ({ type }: Value): boolean => type === '-' || type === '!'
