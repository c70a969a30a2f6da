/**
 * Typed columns: numbers for each of millions of calls, and an index of them. Objects or entries of a `Map` would need several
 * times the memory.
 *
 * @module
 */

type Chunk = Uint8Array | Uint16Array | Uint32Array | Int32Array | Float64Array

const CHUNK_BITS = 16
const CHUNK_MASK = 2 ** CHUNK_BITS - 1
/** An index keeps only this many calls with one value, so that a constant reference cannot make the work quadratic. */
const SHARED_MAX = 32
const BLOCK_TEXTS = 384
const TEXT_CHARS_MAX = 255

/** Grows in chunks, because a copy would double its memory for a moment. A number that was not set is 0. */
export class Column {
  readonly #chunks: Chunk[] = []
  readonly #type: new (
    length: number,
  ) => Chunk

  constructor(type: new (length: number) => Chunk) {
    this.#type = type
  }

  get(at: number): number {
    return this.#chunks[at >>> CHUNK_BITS]?.[at & CHUNK_MASK] ?? 0
  }

  set(at: number, value: number): void {
    if (value === 0) return
    const chunk = (this.#chunks[at >>> CHUNK_BITS] ??= new this.#type(CHUNK_MASK + 1))
    chunk[at & CHUNK_MASK] = value
  }
}

/** For texts with few values. While all calls have the same, it takes no memory. */
export class WordColumn {
  readonly #words: string[] = []
  readonly #places = new Column(Uint16Array)

  get(at: number): string {
    return this.#words[this.#places.get(at)] ?? ''
  }

  set(at: number, word: string): void {
    const place = this.#words.indexOf(word)
    this.#places.set(at, place < 0 ? this.#words.push(word) - 1 : place)
  }
}

/** Texts that only a difference needs, as bytes outside of the heap. */
export class TextColumn {
  readonly #blocks: Buffer[] = []
  #open: (string | undefined)[] = []
  #read = { block: -1, texts: [] as readonly (string | null)[] }

  get(at: number): string | undefined {
    const block = Math.floor(at / BLOCK_TEXTS)
    const bytes = this.#blocks[block]
    if (bytes === undefined) return this.#open[at % BLOCK_TEXTS]
    if (this.#read.block !== block) this.#read = { block, texts: JSON.parse(bytes.toString()) as (string | null)[] }
    return this.#read.texts[at % BLOCK_TEXTS] ?? undefined
  }

  push(text: string | undefined): void {
    if (this.#open.push(text?.slice(0, TEXT_CHARS_MAX)) < BLOCK_TEXTS) return
    this.#blocks.push(Buffer.from(JSON.stringify(this.#open)))
    this.#open = []
  }
}

/** Hashes of one text of each call. The first `find` builds the index, which lacks later calls until `dropIndex`. */
export class HashColumn extends Column {
  #slots: Uint32Array | undefined
  #hasShared: boolean | undefined

  constructor() {
    super(Float64Array)
  }

  /** The calls with this hash, among the first `count`. */
  find(hash: number, count: number): number[] {
    const found: number[] = []
    if (hash !== 0) this.#probe((this.#slots ??= this.#index(count)), hash, found)
    return found
  }

  /** The other calls with the hash of this one. If no two calls share a hash, no index is kept for that. */
  twinsOf(at: number, count: number): number[] {
    if (this.#hasShared === undefined) this.#index(count)
    return this.#hasShared === true ? this.find(this.get(at), count).filter((other) => other !== at) : []
  }

  dropIndex(): void {
    this.#slots = undefined
    this.#hasShared = undefined
  }

  #index(count: number): Uint32Array {
    this.#hasShared = false
    const slots = new Uint32Array(Math.ceil(count * 1.4) + 1)
    for (let at = 0; at < count; at++) {
      const hash = this.get(at)
      if (hash === 0) continue
      const found: number[] = []
      const free = this.#probe(slots, hash, found)
      if (found.length > 0) this.#hasShared = true
      if (found.length < SHARED_MAX) slots[free] = at + 1
    }
    return slots
  }

  /** Fills `found`, and returns the next free slot. */
  #probe(slots: Uint32Array, hash: number, found: number[]): number {
    for (let slot = hash % slots.length; ; slot = (slot + 1) % slots.length) {
      const at = (slots[slot] ?? 0) - 1
      if (at < 0) return slot
      if (this.get(at) === hash) found.push(at)
    }
  }
}

/**
 * 53 bits, and 0 for no text. Two of a million texts share a hash in one of 18,000 comparisons, and with another `seed` they
 * do not.
 */
export function hashOf(text: string | undefined, seed: number): number {
  if (text === undefined || text === '') return 0
  let low = seed
  let high = ~seed
  for (let at = 0; at < text.length; at++) {
    low = mixed(low ^ text.charCodeAt(at))
    high = mixed(high + low)
  }
  return (high >>> 11) * 2 ** 32 + (mixed(low + high) >>> 0) || 1
}

function mixed(word: number): number {
  const spread = Math.imul(word ^ (word >>> 16), 0x85ebca6b)
  return Math.imul(spread ^ (spread >>> 13), 0xc2b2ae35)
}
