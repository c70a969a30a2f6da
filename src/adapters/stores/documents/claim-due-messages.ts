/**
 * Finds and claims the waiting rows that are due.
 *
 * A poll reads a bounded number of rows, however many wait. Rows behind an earlier one of their key are on the shelf
 * `blocked`, which it does not read, and only the rows that it claims are read with their bodies.
 *
 * @module
 */

import type { ClaimDueOptions, ClaimedDue, ClaimedWaiting } from '../../../contracts/store/inbox/inbox-store.ts'
import { storedAttempts } from '../kit/claimed-attempts.ts'
import { fewAtATime, REQUESTS_MAX } from './bounded-concurrency.ts'
import type { HeldMessages } from './chunked-message-storage.ts'
import type { HoldingDocuments } from './compare-and-set-interface.ts'
import type { Shelf } from './documents.ts'
import { toDelivery, toMark, withEvent } from './rows.ts'
import type { Row, WaitingRows } from './waiting-messages.ts'

type Options = Omit<ClaimDueOptions, 'limit'>

/** Rows that a page has beyond those to claim, because other processes may be claiming the first ones. */
const PAGE_EXTRA = 16
/** Pages of one poll. It only reads a further one if it has claimed or blocked the rows of a full page. */
const PAGES_MAX = 8

export class DueClaims {
  readonly #documents: HoldingDocuments
  readonly #messages: HeldMessages
  readonly #rows: WaitingRows

  constructor(documents: HoldingDocuments, messages: HeldMessages, rows: WaitingRows) {
    this.#documents = documents
    this.#messages = messages
    this.#rows = rows
  }

  async claimDue(options: ClaimDueOptions): Promise<ClaimedDue> {
    const nowMs = await (this.#documents.nowMsUnlessPaused?.(options.consumer) ?? this.#documents.nowMs())
    if (nowMs === 'paused') return { claimed: [], suspects: false, paused: true }
    const shelves: Shelf[] = options.headsOnly ? ['ready', 'no-handler'] : ['ready', 'no-handler', 'blocked']
    const suspects = (await this.#page(options, ['claimed'], nowMs, PAGE_EXTRA)).free.length > 0
    const { limit, bytesMax = Number.POSITIVE_INFINITY, perKey = 1 } = { ...options, ...options.prefetch }
    const won: [row: Row, claimed: ClaimedWaiting][] = []
    let bytes = 0
    const room = () => (bytes < bytesMax ? limit - won.length : 0)
    const claimAll = async (rows: Row[]) => {
      while (rows.length > 0 && room() > 0) {
        // The size of a row is only known after its claim, so the groups start small.
        const count = options.prefetch === undefined ? room() : Math.min(room(), REQUESTS_MAX, won.length + 1)
        await fewAtATime(rows.splice(0, count), async (row) => {
          const claimed = await this.#claim(row, options)
          if (claimed === undefined) return
          won.push([row, claimed])
          bytes += claimed.delivery.body.length
        })
      }
    }
    try {
      for (let page = 0; page < PAGES_MAX && room() > 0; page += 1) {
        const { free, isFull } = await this.#page(options, shelves, nowMs, room() + PAGE_EXTRA)
        await claimAll(free)
        if (!isFull) break
      }
      for (const [{ key, attempts }] of perKey > 1 ? [...won] : []) {
        if (key === null || attempts > 0 || room() <= 0) continue
        const rows = (await this.#documents.firstOf?.(key, Math.min(perKey, room() + 1))) ?? []
        await claimAll(rows.filter((row) => row.owner === null && row.attempts === 0 && row.reason === 'behind'))
      }
    } catch (error) {
      // A claim that its owner never gets would count as a crash.
      if (won.length === 0) throw error
    }
    return { suspects, claimed: won.sort(([a], [b]) => a.seq - b.seq).map(([, claimed]) => claimed) }
  }

  async claimSuspect(options: Options): Promise<ClaimedWaiting | undefined> {
    const { free } = await this.#page(options, ['claimed'], await this.#documents.nowMs(), PAGE_EXTRA)
    for (const row of free) {
      const claimed = await this.#claim(row, options)
      if (claimed !== undefined) return claimed
    }
    return undefined
  }

  /** Reads due rows, and returns those that may be claimed. The others are moved, so the next page does not have them. */
  async #page(
    options: Options,
    shelves: Shelf[],
    nowMs: number,
    limit: number,
  ): Promise<{ free: Row[]; isFull: boolean }> {
    const { consumer, types, except, headsOnly } = options
    const rows = await this.#documents.due({ consumer, shelves, nowMs, types, except, limit })
    const firsts = await this.#rows.ends(headsOnly ? rows.map((row) => row.key) : [], 'first')
    const free = new Set(rows)
    await fewAtATime(rows, async (row) => {
      const first = firsts.get(row.key)
      if (row.leaving !== null) await this.#rows.finish(row)
      else if (first !== undefined && first.seq < row.seq) await this.#block(row, first)
      // A suspect goes back to its shelf, where it is claimed alone.
      else if (row.shelf === 'blocked' && row.owner !== null) await this.#rows.unblock(row)
      else return
      free.delete(row)
    })
    return { free: [...free], isFull: rows.length === limit }
  }

  async #block(row: Row, first: Row): Promise<void> {
    await this.#documents.patch('waiting', row.id, row.version, { shelf: 'blocked' })
    // Its own predecessor is leaving, or was deleted by hand.
    if (first.shelf === 'blocked') await this.#rows.unblock(first)
  }

  /** The attempt is counted by the write that claims the row, so it stays counted if the message kills its process. (I15) */
  async #claim(seen: Row, options: Options): Promise<ClaimedWaiting | undefined> {
    const { prefetch, leaseMs } = options
    const { owner } = prefetch ?? options
    const row = await this.#messages.read('waiting', seen.id)
    if (row === undefined || row.leaving !== null || !isUnchanged(seen, row)) return undefined
    const { id, reason, override } = row
    const nowMs = await this.#documents.nowMs()
    const suspect = row.owner !== null
    const claim = { id, owner, attempts: row.attempts + 1, ...(prefetch && { uncounted: true }) }
    const attempts = storedAttempts(claim)
    const history = suspect ? withEvent(row.history, nowMs, { attempt: row.attempts, event: 'vanished' }) : row.history
    const members = { owner, attempts, history, shelf: 'claimed', dueAtMs: nowMs + leaseMs } as const
    if (!(await this.#documents.patch('waiting', id, row.version, members))) return undefined
    const mark = toMark(id, row.messageId, row)
    return { mark, claim, delivery: toDelivery(row), reason, override, suspect }
  }
}

/** A write that changes nothing gives a row a new version, and must not cost it a poll. */
function isUnchanged(before: Row, now: Row): boolean {
  return (['seq', 'owner', 'attempts', 'dueAtMs', 'reason'] as const).every((name) => before[name] === now[name])
}
