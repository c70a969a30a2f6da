/**
 * Change feed: moves committed messages from the change feed into the relay's partition, and numbers them in the feed's order.
 *
 * A copy commits together with the feed's progress, so each message is copied once, whichever process reads. The original
 * is deleted after the position has passed it. Publishing straight from the feed would save the copy, but a new owner
 * could then not know which messages of a document were sent at most once, were parked, or had crashed a relay.
 *
 * @module
 */

import type { OutboxRow } from '../../../../contracts/store/outbox/outbox-store.ts'
import { isPartitionThrottled } from '../../../../domain/inbox/partition-throttled-error.ts'
import { fewAtATime } from '../../documents/bounded-concurrency.ts'
import type { Account } from '../connection/call-runner.ts'
import { errorOf } from '../connection/classify.ts'
import type { InternalPartition } from '../connection/internal-partitions.ts'
import { Partition, type Write } from '../connection/partition.ts'
import { idOf, type Messages, readable, type Stored } from '../documents.ts'
import type { CosmosFeed, CosmosFeedStart } from '../driver-types.ts'
import { bytesIn, WRITES_MAX } from '../limits.ts'
import { type Entry, type FeedProgress, messageId } from './documents.ts'
import { firstPosition, NOT_MODIFIED, nextPage } from './feed-start.ts'

const PAGE_DOCUMENTS = 200
/** Pages of one pull. The relay renews its lease between two pulls. */
const PAGES_MAX = 10
/** A batch of copies ends here, unless its only message is larger. The progress may need the rest of the request. */
const COPIES_BYTES_MAX = 1_000_000
/** A position that has only passed the application's documents is stored this often. */
const SAVE_EVERY_MS = 30_000
/** Sends of one delete whose answer is lost. */
const DELETES_MAX = 3
/**
 * Originals that may wait for throttled partitions; with more the relay waits too. The progress names each original, and each
 * partition costs a step the client's retries.
 */
const UNDELETED_MAX = { originals: 100, partitions: 4 }

type Spent = FeedProgress['spent']

interface Known {
  progress: FeedProgress
  etag: string | undefined
}

interface Page {
  readonly documents: readonly Stored<Messages>[]
  readonly position: string
}

interface Reader extends Known {
  readonly feed: CosmosFeed
  /** The page whose messages are only partly copied. */
  page?: Page | undefined
  /** Originals whose partition has throttled their delete. They are tried again from `deleteAtMs` on. */
  undeleted: Spent
  deleteAtMs: number
  savedAtMs: number
  hasMoved: boolean
}

export interface Pulled {
  readonly copied: number
  /** The feed was not read to its end. */
  readonly more: boolean
}

export class ChangeFeed {
  readonly #account: Account
  readonly #own: InternalPartition
  readonly #start: CosmosFeedStart
  #reader: Reader | undefined
  #last: Promise<unknown> = Promise.resolve()
  #behindSinceMs: number | undefined

  constructor(account: Account, own: InternalPartition, start: CosmosFeedStart) {
    this.#account = account
    this.#own = own
    this.#start = start
  }

  /** Reads until the feed ends or `wanted` messages are copied. */
  pull(wanted: number): Promise<Pulled> {
    const pulling = this.#last.then(() => this.#pull(wanted))
    this.#last = pulling.catch(() => {})
    return pulling
  }

  /** How long this process has been reading without reaching the end. An unread message may have waited all that time. */
  get behindMs(): number {
    return this.#behindSinceMs === undefined ? 0 : Math.max(0, this.#account.nowMs() - this.#behindSinceMs)
  }

  async known(): Promise<Known & { readonly isForeign: boolean }> {
    const { resourceId: container } = await this.#account.layout()
    const stored = readable(await this.#own.read<{ format: number; _etag: string; progress: FeedProgress }>('feed'))
    const progress = stored?.progress ?? { container, position: null, nextSeq: 1, lanes: [], copied: {}, spent: [] }
    return { progress, etag: stored?._etag, isForeign: progress.container !== container }
  }

  /** Forgets the position, if it is that of another container. @returns false after a lost race. */
  async adopt(audit: Write): Promise<boolean> {
    const { resourceId: container } = await this.#account.layout()
    const { progress, etag, isForeign } = await this.known()
    const next = isForeign ? { ...progress, container, position: null } : progress
    return typeof (await this.#own.swap([this.#put(next, etag), audit])) !== 'number'
  }

  /** If no position is stored, stores one after the application's old documents. @returns The progress after that. */
  async skipOld(): ReturnType<ChangeFeed['known']> {
    const known = await this.known()
    if (known.isForeign || known.progress.position !== null) return known
    const position = await firstPosition(this.#account, this.#start)
    // After a lost race another process has stored its own position.
    if (position !== null) await this.#own.swap([this.#put({ ...known.progress, position }, known.etag)])
    return await this.known()
  }

  #put(progress: FeedProgress, etag: string | undefined): Write {
    return this.#own.put('feed', 'feed', { progress }, etag)
  }

  async #pull(wanted: number): Promise<Pulled> {
    const reader = this.#reader ?? (await this.#open())
    if (reader === undefined) return { copied: 0, more: false }
    // After an error or a lost race the iterator is ahead of the stored position, so it must not be used again.
    this.#reader = undefined
    if (this.#account.nowMs() >= reader.deleteAtMs) {
      reader.undeleted = await this.#deleteSpent(reader.undeleted, [])
      reader.deleteAtMs = this.#account.nowMs() + SAVE_EVERY_MS
    }
    const from = reader.progress.nextSeq
    this.#behindSinceMs ??= this.#account.nowMs()
    let more = true
    for (let pages = 0; more && pages < PAGES_MAX && reader.progress.nextSeq - from < wanted; pages += 1) {
      let { page } = reader
      if (page === undefined) {
        const { statusCode, result, continuationToken: position } = await nextPage(this.#account, reader.feed)
        more = statusCode !== NOT_MODIFIED
        reader.hasMoved ||= more
        page = {
          position,
          documents: ((result ?? []) as Stored<Messages>[]).filter(({ id }) => id.startsWith(idOf('messages', ''))),
        }
      }
      const isSaveDue = reader.hasMoved && this.#account.nowMs() >= reader.savedAtMs + SAVE_EVERY_MS
      if (page.documents.length === 0 && !isSaveDue) continue
      const end = await this.#copy(reader, page, from + wanted)
      if (end === 'raced') return { copied: 1, more: true }
      reader.page = end === 'enough' ? page : undefined
      const { progress, undeleted } = reader
      reader.undeleted = await this.#deleteSpent(progress.spent.slice(undeleted.length), undeleted)
    }
    if (!more) this.#behindSinceMs = undefined
    this.#reader = reader
    return { copied: reader.progress.nextSeq - from, more }
  }

  async #open(): Promise<Reader | undefined> {
    const { progress, etag, isForeign } = await this.skipOld()
    if (isForeign) return undefined
    const { position, spent: undeleted } = progress
    const feed = this.#account.container.items.getChangeFeedIterator({
      maxItemCount: PAGE_DOCUMENTS,
      changeFeedStartFrom: position === null ? this.#start.Beginning() : this.#start.Continuation(position),
    })
    return { progress, etag, feed, undeleted, deleteAtMs: 0, savedAtMs: this.#account.nowMs(), hasMoved: false }
  }

  /**
   * A page can have thousands of messages, whose copies would outlast the relay's lease at a low throughput. So it stops after the
   * batch that reaches `untilSeq`.
   *
   * @returns `raced` if another process has moved the progress.
   */
  async #copy(reader: Reader, { documents, position }: Page, untilSeq: number): Promise<'done' | 'enough' | 'raced'> {
    const { member } = await this.#account.layout()
    const copied = { ...reader.progress.copied }
    const lanes = new Set(reader.progress.lanes)
    let { nextSeq } = reader.progress
    let copies: Write[] = []
    let bytes = 0
    const save = async (end?: Pick<FeedProgress, 'position' | 'spent'>): Promise<boolean> => {
      const spent = [...reader.undeleted, ...(end?.spent ?? [])]
      const progress = { ...reader.progress, nextSeq, lanes: [...lanes], copied: { ...copied }, ...end, spent }
      const etags = await this.#own.swap([this.#put(progress, reader.etag), ...copies])
      if (typeof etags === 'number') return false
      Object.assign(reader, { progress, etag: etags[0], savedAtMs: this.#account.nowMs(), hasMoved: false })
      copies = []
      bytes = 0
      return true
    }
    for (const { id, effectivelyOnce } of documents) {
      const { rows = [], createdAtMs = 0 } = readable(effectivelyOnce) ?? {}
      for (const row of rows.slice(copied[id] ?? 0)) {
        const copy = this.#copyOf(row, nextSeq, createdAtMs)
        const size = bytesIn(copy)
        const isFull = copies.length === WRITES_MAX - 1 || (copies.length > 0 && bytes + size > COPIES_BYTES_MAX)
        if (isFull && !(await save())) return 'raced'
        if (isFull && nextSeq >= untilSeq) return 'enough'
        copies.push(copy)
        bytes += size
        nextSeq += 1
        lanes.add(row.lane)
        copied[id] = (copied[id] ?? 0) + 1
      }
    }
    if (bytes > COPIES_BYTES_MAX && !(await save())) return 'raced'
    for (const { id } of documents) delete copied[id]
    return (await save({ position, spent: documents.map((one) => [one.id, String(one[member])]) })) ? 'done' : 'raced'
  }

  #copyOf(row: OutboxRow, seq: number, createdAtMs: number): Write {
    const { lane, id, topic, orderingKey, payload, encoding, contentType, headers } = row
    const entry: Entry = {
      lane,
      seq,
      id,
      topic,
      orderingKey,
      createdAtMs,
      state: 'pending',
      sinceMs: createdAtMs,
      attempts: 0,
    }
    return this.#own.put(messageId(seq), 'message', { entry, content: { payload, encoding, contentType, headers } })
  }

  /** @returns `undeleted`, and after them those of `spent` whose partition is throttled. */
  async #deleteSpent(spent: Spent, undeleted: Spent): Promise<Spent> {
    const left = [...undeleted]
    const throttled = new Set(left.map(([, key]) => key))
    const hasRoom = () => left.length < UNDELETED_MAX.originals && throttled.size <= UNDELETED_MAX.partitions
    await fewAtATime(spent, async ([id, key]) => {
      if (throttled.has(key) && hasRoom()) return void left.push([id, key])
      await this.#delete(id, key).catch((error: unknown) => {
        throttled.add(key)
        if (!isPartitionThrottled(error) || !hasRoom()) throw error
        left.push([id, key])
      })
    })
    return left
  }

  /** After a failure the next pull starts the list again, so a long list would never end if one lost answer failed it. */
  async #delete(id: string, key: string): Promise<void> {
    const partition = new Partition(this.#account, this.#account.container, key)
    for (let sends = 1; ; sends += 1) {
      const end = await partition.batch([{ operationType: 'Delete', id }])
      if (end.kind === 'done' || (end.kind === 'refused' && end.code === 404)) return
      if (end.kind === 'refused') throw errorOf(end)
      if (sends === DELETES_MAX) throw end.error
    }
  }
}
