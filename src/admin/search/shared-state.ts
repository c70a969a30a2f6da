/**
 * Shared state of a search: the state that the reads of one question share.
 *
 * @module
 */

import type { Finder } from '../../contracts/store/admin/finder.ts'
import type { ProcessPart } from '../../contracts/store/process-rows.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { KEEP_MS, processes } from '../../domain/process/read.ts'
import { isOnceError } from '../../shared/errors.ts'

/** Rows of a table from which names are taken. */
export const SAMPLE_ROWS = 1_000
/** Most hashes that one question looks up. */
export const HASHES_MAX = 5_000
const PROCESS_ROWS = 200

export class Search {
  readonly engine: Engine<unknown>
  readonly finder: Finder
  /** Sentences that name what could not be searched. */
  readonly unsearched: Set<string> = new Set()
  #parts: Promise<readonly ProcessPart[]> | undefined

  constructor(engine: Engine<unknown>, finder: Finder) {
    this.engine = engine
    this.finder = finder
  }

  ifAllowed<Read>(what: string, read: () => Promise<Read>): Promise<Read | undefined> {
    return ifAllowed(this.unsearched, what, read)
  }

  /** The names of such parts in the processes that have run lately. */
  async namesOf(...parts: readonly ProcessPart['part'][]): Promise<string[]> {
    const read = () => processes(this.engine.store, { historyMs: KEEP_MS, limit: PROCESS_ROWS })
    this.#parts ??= this.ifAllowed('the names of running parts', read).then((rows = []) =>
      rows.flatMap((row) => row.parts),
    )
    return [...new Set((await this.#parts).filter(({ part }) => parts.includes(part)).map(({ name }) => name))]
  }
}

/** undefined if the role may not read the table. The other tables may still have the answer. */
export async function ifAllowed<Read>(
  unsearched: Set<string>,
  what: string,
  read: () => Promise<Read>,
): Promise<Read | undefined> {
  try {
    return await read()
  } catch (error) {
    if (!isOnceError(error, 'SCHEMA_MISSING')) throw error
    unsearched.add(`Not searched, because a right or a table is missing: ${what}.`)
    return undefined
  }
}
