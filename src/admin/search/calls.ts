/**
 * Calls by their reference, or by the id in their result. A text is hashed without a key and with each key of this process, so
 * calls from before the encryption or a rotation are found too.
 *
 * @module
 */

import type { CallFinder, CallRow, HashedPart } from '../../contracts/store/admin/call-finder.ts'
import { stepPlace } from '../../domain/job/encryption/encrypted.ts'
import { knownKeyRings } from '../../domain/job/encryption/known-key-rings.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { firstHashOf, HASHES_OF_KEY, hashOf, providerIdIn, referenceIn } from '../../domain/stored/call-hashes.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { decryptText, isEncrypted } from '../../encryption/text.ts'
import { isOnceError } from '../../shared/errors.ts'

const TEXT_IN = { facts: referenceIn, result: providerIdIn }
const KEY_MISSING =
  'Some calls are encrypted with a key that this process lacks, so their references, ids and amounts are left out. Give a command the keys with --config.'

/** Undefined if the store cannot find calls. */
export async function callSearch(engine: Engine<unknown>, unsearched: Set<string>): Promise<CallSearch | undefined> {
  const finder = await engine.store.callFinder?.()
  return finder && new CallSearch(finder, knownKeyRings(engine), unsearched)
}

/** Returns calls with their `text` decrypted, and adds a sentence to `unsearched` for each gap. */
export class CallSearch {
  readonly finder: CallFinder
  readonly unsearched: Set<string>
  readonly #rings: readonly KeyRing[]
  readonly #keys: readonly (Uint8Array | undefined)[]

  constructor(finder: CallFinder, rings: readonly KeyRing[], unsearched: Set<string>) {
    this.finder = finder
    this.unsearched = unsearched
    this.#rings = rings
    this.#keys = [undefined, ...new Set(rings.flatMap(({ keys }) => [...keys.values()]))]
  }

  /** The calls whose facts have one of these references, or whose result has one of these ids. */
  async matching(part: HashedPart, texts: readonly string[], limit: number): Promise<CallRow[]> {
    const wanted = new Set<string | undefined>(texts.map((text) => text.trim()))
    const hashes = [...wanted].flatMap((text) => this.hashesOf(text))
    const rows = hashes.length === 0 ? [] : await this.finder.withHashes(part, hashes, limit + 1)
    return this.#firstOpened(part, rows, limit).filter(({ text }) => wanted.has(TEXT_IN[part](text)))
  }

  hashesOf(text: string | undefined): number[] {
    return this.#keys.map((key) => hashOf(text, key))
  }

  async withFacts(ids: readonly string[], limit: number): Promise<CallRow[]> {
    return this.#firstOpened('facts', ids.length === 0 ? [] : await this.finder.withFacts(ids, limit + 1), limit)
  }

  /** Undefined if this process lacks its key. */
  opened<Row extends Pick<CallRow, 'operation' | 'effect' | 'text'>>(part: HashedPart, row: Row): Row | undefined {
    if (!isEncrypted(row.text)) return row
    for (const ring of this.#rings) {
      try {
        return { ...row, text: decryptText(row.text, stepPlace(part, row.operation, row.effect), ring) ?? 'null' }
      } catch (error) {
        // Another ring may have its key.
        if (!isOnceError(error)) throw error
      }
    }
    this.unsearched.add(KEY_MISSING)
    return undefined
  }

  /** Names the stored calls that `matching` cannot find, whatever the text. */
  async noteGaps(...parts: readonly HashedPart[]): Promise<void> {
    const times: number[] = []
    for (const part of parts) {
      const atMs = await this.finder.unhashedAtMs(part)
      if (atMs !== undefined) times.push(atMs)
      if (await this.#lacksKey(part)) this.unsearched.add(KEY_MISSING)
    }
    if (times.length === 0) return
    const last = new Date(Math.max(...times)).toISOString()
    this.unsearched.add(
      `Calls that an earlier release stored, the last at ${last}, cannot be found by reference or by the provider's id. The list of their customer shows them.`,
    )
  }

  /** One step through the index for each key. */
  async #lacksKey(part: HashedPart): Promise<boolean> {
    let hash = await this.finder.nextHash(part, firstHashOf(undefined) + HASHES_OF_KEY)
    while (hash !== undefined) {
      const first = hash - (hash % HASHES_OF_KEY)
      if (!this.#keys.some((key) => firstHashOf(key) === first)) return true
      hash = await this.finder.nextHash(part, first + HASHES_OF_KEY)
    }
    return false
  }

  #firstOpened(part: HashedPart, rows: readonly CallRow[], limit: number): CallRow[] {
    if (rows.length > limit) this.unsearched.add(`Only ${limit} of the matching calls were read.`)
    return rows.slice(0, limit).flatMap((row) => this.opened(part, row) ?? [])
  }
}
