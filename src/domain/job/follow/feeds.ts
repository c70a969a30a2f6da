/**
 * Feeds: the jobs that the callers of one kind or status route follow in this process.
 *
 * @module
 */

import type { Families } from '../../../contracts/store/job/family.ts'
import type { OutputRow } from '../../../contracts/store/job/output.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { hasKeyOf, isEncrypted, keyMissing } from '../../../encryption/text.ts'
import { nextTurn } from '../../../shared/fake-timer-safe-waits.ts'
import type { Engine } from '../../operation/engine.ts'
import { decryptedOutput } from '../encryption/owner-engine.ts'
import { idsOfLatestRuns } from '../family/newest-runs.ts'
import { Feed } from './feed.ts'
import { type Poll, pollOf } from './poll.ts'
import { type Entry, isLast, Reader } from './reader.ts'

/** Followers get lists, because a write for each event and follower would cost far more than the database. */
const LIST_LENGTH_MAX = 65_536
/** What an entry adds to a list besides its value. */
const ENTRY_LENGTH = 64

export interface Follower {
  readonly feed: Feed
  /** Ends at an abort, or when the job has an outcome, waits for a person or is gone. */
  lists(after: number, signal: AbortSignal | undefined): AsyncGenerator<readonly Entry[], void>
  /** The last follower frees the feed. */
  leave(): void
}

interface Followed {
  readonly feed: Feed
  readonly followers: Set<Follower>
}

export class Feeds {
  readonly #poll: Poll
  readonly #ring: KeyRing | undefined
  readonly #others: () => readonly KeyRing[]
  readonly #families: Families
  readonly #followed: Map<string, Followed> = new Map()
  readonly #asked: Map<string, Promise<string>> = new Map()

  /** @param ring - Also decides whether plain rows are refused. */
  constructor(engine: Engine<unknown>, ring: KeyRing | undefined, others: () => readonly KeyRing[] = () => []) {
    this.#poll = pollOf(engine)
    this.#families = engine.store.jobs.families
    this.#ring = ring
    this.#others = others
  }

  /** Followers that arrive together share the read. A later one must not, because it may have just added a run. */
  latestRunOf(keyId: string): Promise<string> {
    return this.#asked.getOrInsertComputed(keyId, async () => {
      await nextTurn()
      this.#asked.delete(keyId)
      return (await idsOfLatestRuns(this.#families, [keyId]))[0] ?? keyId
    })
  }

  join(id: string): Follower {
    // A job that waits for a person may go on later.
    if (this.#followed.get(id)?.feed.state !== 'processing')
      this.#followed.set(id, { feed: new Feed(id, (row, runId) => this.#open(row, runId)), followers: new Set() })
    const followed = this.#followed.get(id) as Followed
    const follower: Follower = {
      feed: followed.feed,
      lists: (after, signal) => this.#lists(followed.feed, after, signal),
      leave: () => {
        followed.followers.delete(follower)
        if (followed.followers.size === 0 && this.#followed.get(id) === followed) this.#followed.delete(id)
      },
    }
    followed.followers.add(follower)
    return follower
  }

  async *#lists(feed: Feed, after: number, signal: AbortSignal | undefined): AsyncGenerator<readonly Entry[], void> {
    const reader = new Reader(after)
    for (let isBehind = false; signal?.aborted !== true;) {
      const page = await this.#poll.next(feed, reader.position, isBehind, signal)
      if (page === undefined) return
      yield* inLists(reader.entries(page))
      if (isLast(page)) return
      isBehind = page.isCut
    }
  }

  #open(row: OutputRow, id: string): OutputRow {
    const { result } = row
    const ring = (isEncrypted(result) && this.#others().find((known) => hasKeyOf(result, known))) || this.#ring
    return openedRow(row, id, ring)
  }
}

/** @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
export function openedRow(row: OutputRow, id: string, ring: KeyRing | undefined): OutputRow {
  if (ring !== undefined) return decryptedOutput(row, id, ring)
  if (isEncrypted(row.result)) throw keyMissing(row.result)
  return row
}

function* inLists(entries: Iterable<Entry>): Generator<Entry[], void> {
  let list: Entry[] = []
  let length = 0
  for (const entry of entries) {
    list.push(entry)
    length += ENTRY_LENGTH + (entry.type === 'output' ? entry.value.length : 0)
    if (length < LIST_LENGTH_MAX) continue
    yield list
    list = []
    length = 0
  }
  if (list.length > 0) yield list
}
