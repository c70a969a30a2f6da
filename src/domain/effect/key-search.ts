/**
 * Key search: whether one HTTP request certainly lacks the key of its call.
 *
 * A wrong "lacks" hands a harmless repeat to a person. So a request counts only if all of it was readable, and nothing in it may be a
 * form of the key.
 *
 * @module
 */

/** The application may have hashed the key into such a field. */
const KEY_LIKE = /idempoten|request[-_]?(id|key|token)|(client|retry)[-_]?(key|token)|dedupe|deduplicat|repeatability/
const TEXT_TYPE = /^$|^text\/|^multipart\/|json|xml|urlencoded|graphql/i
/** Marks a request for a token of OAuth 2.0 (RFC 6749, section 4). */
const GRANT = 'grant_type'
/** A match may lie across two chunks. */
const OVERLAP_CHARS = 16
const PART_CHARS = 8

export class KeySearch {
  mayHaveKey = false
  asksForToken = false
  /** Its address, headers and body have all been read. */
  isWhole = false
  readonly #key: string
  #tail = ''

  constructor(key: string) {
    this.#key = key
  }

  readHead(path: string, headers: Readonly<Record<string, string>>): void {
    const isText = headers['content-encoding'] === undefined && TEXT_TYPE.test(headers['content-type'] ?? '')
    this.mayHaveKey ||= !isText || this.#isIn(path + JSON.stringify(headers))
  }

  /** Ignores other values than text and bytes, such as the callback of `end`. */
  readBody(chunk: unknown): void {
    if (this.mayHaveKey) return
    const bytes = chunk instanceof Uint8Array ? Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length) : undefined
    const text = this.#tail + (bytes?.toString('latin1') ?? (typeof chunk === 'string' ? chunk : ''))
    this.mayHaveKey = this.#isIn(text)
    this.asksForToken ||= text.includes(GRANT)
    this.#tail = text.slice(-OVERLAP_CHARS)
  }

  #isIn(text: string): boolean {
    const lower = text.toLowerCase()
    return KEY_LIKE.test(lower) || partsOf(this.#key).some((part) => lower.includes(part))
  }
}

/** The starts of its longest runs of letters and digits, which survive escaping, and most shortening. */
function partsOf(key: string): string[] {
  const runs = key.toLowerCase().split(/[^a-z\d]+/)
  const length = Math.min(PART_CHARS, Math.max(...runs.map((run) => run.length)))
  return runs.flatMap((run) => (run.length < length ? [] : run.slice(0, length)))
}
