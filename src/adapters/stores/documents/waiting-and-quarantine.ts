/**
 * Waiting and quarantine: waiting and quarantine of the inbox, for stores that write one document at a time. A store's inbox extends
 * this class with its marks.
 *
 * The mark alone decides whether a message is applied. The transaction of a claimed message asks `holds` just before its
 * commit, and calls `applied` after it. If the process dies in between, the row comes back as a suspect and is a duplicate.
 *
 * @module
 */

import type { Act } from '../../../contracts/store/admin-act.ts'
import type {
  ClaimDueOptions,
  ClaimedDue,
  ClaimedWaiting,
  DeliveryClaim,
  FirstContent,
  InboxMark,
  InboxQuarantineEntry,
  InboxRun,
  InboxStore,
  InboxVerdict,
  KeptDelivery,
  NewQuarantine,
  NewWaiting,
  RedriveOptions,
  RedriveResult,
  WaitingClaim,
  WaitingEntry,
} from '../../../contracts/store/inbox/inbox-store.ts'
import { isRedriveFor } from '../../../domain/inbox/fallback/redrive-reason.ts'
import { summaryIn } from '../../../domain/stored/failure-text.ts'
import { fewAtATime } from './bounded-concurrency.ts'
import { contended, HeldMessages, TURNS_MAX } from './chunked-message-storage.ts'
import { DueClaims } from './claim-due-messages.ts'
import type { HoldingDocuments } from './compare-and-set-interface.ts'
import type { QuarantineDocument, WaitingDocument } from './documents.ts'
import { ID_DIGITS, QuarantineEntries, type WholeEntry } from './quarantine.ts'
import {
  base64,
  keyOf,
  shelfOf,
  toDelivery,
  toMark,
  toMessage,
  toQuarantineEntry,
  toWaitingEntry,
  withEvent,
  withFailure,
} from './rows.ts'
import { type Added, isOf, type NewRow, type Row, WaitingRows, type Why } from './waiting-messages.ts'

/** The verdict of the store's marks. Only a mark that no fail-over can undo counts. */
export type MarkVerdict = (mark: InboxMark) => Promise<Exclude<InboxVerdict, 'behind'>>

type Parameter<Name extends 'postpone' | 'listWaiting' | 'listQuarantine'> = Parameters<InboxStore<never>[Name]>

const PAGE = 500

export class Holding {
  readonly #documents: HoldingDocuments
  readonly #verdictOn: MarkVerdict
  readonly #messages: HeldMessages
  readonly #entries: QuarantineEntries
  readonly #rows: WaitingRows
  readonly #claims: DueClaims

  constructor(documents: HoldingDocuments, verdictOn: MarkVerdict) {
    this.#documents = documents
    this.#verdictOn = verdictOn
    this.#messages = new HeldMessages(documents)
    this.#entries = new QuarantineEntries(documents, this.#messages)
    this.#rows = new WaitingRows(documents, this.#messages, this.#entries)
    this.#claims = new DueClaims(documents, this.#messages, this.#rows)
  }

  /** For each run, whether an earlier message of its `stopKey` waits. Sends nothing if no run has one. */
  async behind(runs: readonly InboxRun[]): Promise<boolean[]> {
    const keys = runs.map(({ mark, stopKey }) => (stopKey === undefined ? null : keyOf(mark.consumer, stopKey)))
    const firsts = await this.#rows.ends(keys, 'first')
    const answers: boolean[] = []
    const passed = new Set<string>()
    for (const [index, { mark, claim }] of runs.entries()) {
      const key = keys[index] ?? null
      const first = firsts.get(key)
      if (key !== null && claim !== undefined && first?.id === mark.id) await this.#pass(runs, keys, key, passed)
      if (passed.has(mark.id)) {
        answers.push(false)
        continue
      }
      const isOther = first !== undefined && first.id !== mark.id
      // Rows that two processes stored at once may have one `seq`. Polls take both, so neither is behind.
      const own = isOther && claim !== undefined ? await this.#documents.get('waiting', mark.id) : undefined
      // Only an attempt at the row of a quarantined message can free its key, so a copy of that message waits too.
      answers.push(first?.reason === 'quarantined' || (isOther && (own === undefined || first.seq < own.seq)))
    }
    return answers
  }

  /** Adds the ids of the key's runs for as long as they are its first rows, in their order. */
  async #pass(
    runs: readonly InboxRun[],
    keys: readonly (string | null)[],
    key: string,
    into: Set<string>,
  ): Promise<void> {
    const ids = runs.filter((_, index) => keys[index] === key).map(({ mark }) => mark.id)
    const rows = ids.length > 1 ? await this.#documents.firstOf?.(key, ids.length) : undefined
    for (const [index, { id }] of (rows ?? []).entries()) {
      if (id !== ids[index]) return
      into.add(id)
    }
  }

  /** Whether the claim is still the newest. */
  async holds(claim: WaitingClaim): Promise<boolean> {
    const row = await this.#documents.get('waiting', claim.id)
    return row !== undefined && isHeldBy(claim)(row)
  }

  /** Removes the row of a message that has committed. Never rejects: a row that stays comes back as a duplicate. */
  async applied(claim: WaitingClaim): Promise<void> {
    await this.discard(claim).catch(() => undefined)
  }

  /** `firstContent` of a message that has no mark. */
  async waitingContent(id: string): Promise<FirstContent | undefined> {
    const row = await this.#documents.get('waiting', id)
    if (row === undefined) return undefined
    const { fingerprint, memberDigests } = toMark(id, row.messageId, row)
    return { fingerprint, memberDigests, waits: true }
  }

  /** For an erasure or an undo. A plain delete would leave the message's pieces, and the next row of its key blocked. */
  async removeHeld(
    kind: 'waiting' | 'quarantine',
    id: string,
    isMeant: (row: Row) => boolean = () => true,
  ): Promise<boolean> {
    if (kind === 'waiting') return await this.#rows.leave(id, isMeant)
    return await this.#onEntry(id, false, async (entry) => (await this.#messages.remove(kind, entry)) || undefined)
  }

  async claimDelivery(
    mark: InboxMark,
    delivery: KeptDelivery,
    { owner, leaseMs }: { readonly owner: string; readonly leaseMs: number },
  ): Promise<DeliveryClaim> {
    const verdict = await this.#verdictOn(mark)
    if (verdict !== 'new') return { kind: verdict }
    const twin = { markId: mark.id, fingerprint: base64(mark.fingerprint) }
    if (await this.#entries.changeTwin(twin, {})) return { kind: 'quarantined' }
    const nowMs = await this.#documents.nowMs()
    const row = newRow(mark, delivery, nowMs, { reason: 'claimed', attempts: 1, owner, dueAtMs: nowMs + leaseMs })
    const [kind = 'busy'] = await this.#rows.add([row])
    return kind === 'waiting' ? { kind: 'claimed', claim: { id: mark.id, owner, attempts: 1 } } : { kind }
  }

  async wait(rows: readonly NewWaiting[]): Promise<readonly Added[]> {
    const nowMs = await this.#documents.nowMs()
    return await this.#rows.add(
      rows.map(({ mark, delivery, reason, attempts, dueInMs, error }) => {
        const row = newRow(mark, delivery, nowMs, { reason, attempts, dueAtMs: after(nowMs, dueInMs) })
        return { ...row, ...withFailure(row, error, nowMs) }
      }),
      rows.map(({ bodyId }) => bodyId),
    )
  }

  claimDue(options: ClaimDueOptions): Promise<ClaimedDue> {
    return this.#claims.claimDue(options)
  }

  claimSuspect(options: Omit<ClaimDueOptions, 'limit'>): Promise<ClaimedWaiting | undefined> {
    return this.#claims.claimSuspect(options)
  }

  async renew(claims: readonly WaitingClaim[], leaseMs: number): Promise<readonly string[]> {
    const renewed = new Set<WaitingClaim>()
    await fewAtATime(claims, async (claim) => {
      if (await this.#change(claim, (_, nowMs) => ({ dueAtMs: nowMs + leaseMs }))) renewed.add(claim)
    })
    return claims.filter((claim) => renewed.has(claim)).map((claim) => claim.id)
  }

  async postpone(claim: WaitingClaim, next: Parameter<'postpone'>[1]): Promise<'waiting' | 'fenced'> {
    const isChanged = await this.#change(claim, (row, nowMs) => ({
      ...withFailure({ ...row, attempts: claim.attempts }, next.error, nowMs),
      owner: null,
      reason: next.reason,
      attempts: next.reason === 'failed' ? claim.attempts : claim.attempts - 1,
      dueAtMs: after(nowMs, next.dueInMs),
    }))
    return isChanged ? 'waiting' : 'fenced'
  }

  async release(claims: readonly WaitingClaim[], dueInMs: number): Promise<void> {
    await fewAtATime(claims, (claim) =>
      this.#change(claim, (row, nowMs) => ({
        owner: null,
        attempts: claim.attempts - 1,
        dueAtMs: after(nowMs, dueInMs),
      })),
    )
  }

  async discard(claim: WaitingClaim): Promise<'discarded' | 'fenced'> {
    return (await this.#rows.leave(claim.id, isOf(claim))) ? 'discarded' : 'fenced'
  }

  async quarantineClaimed(claim: WaitingClaim, why: Omit<Why, 'attempts'>): Promise<'quarantined' | 'fenced'> {
    return (await this.#rows.leave(claim.id, isOf(claim), { ...why, attempts: claim.attempts }))
      ? 'quarantined'
      : 'fenced'
  }

  async quarantine(rows: readonly NewQuarantine[]): Promise<void> {
    for (const { mark, delivery, reason, attempts, error = null, redelivered, stopsKey } of rows) {
      const nowMs = await this.#documents.nowMs()
      const history = withEvent([], nowMs, {
        attempt: attempts,
        event: 'quarantined',
        reason,
        error: error && summaryIn(error),
      })
      const state = { reason, attempts, history, lastError: error, receivedAtMs: nowMs, quarantinedAtMs: nowMs }
      const entry = { ...toMessage(mark, delivery), ...state, markId: mark.id, messageId: mark.messageId ?? null }
      // The row comes first, because an entry lets a redelivery be acknowledged.
      if (stopsKey === true && delivery.orderingKey !== undefined) {
        const named = { ...mark, messageId: mark.messageId ?? '' }
        const stopping = { reason: 'quarantined', attempts, dueAtMs: nowMs, lastError: error } as const
        if (await this.#isUnknown(named, entry)) await this.#rows.add([newRow(named, delivery, nowMs, stopping)])
      }
      await this.#entries.add(entry, mark.messageId !== undefined || redelivered ? {} : undefined)
    }
  }

  async redrive(ids: readonly string[], options: RedriveOptions): Promise<readonly RedriveResult[]> {
    const results: RedriveResult[] = []
    for (const id of ids) results.push(await this.#onEntry(id, 'absent', (entry) => this.#redrive(entry, options)))
    return results
  }

  async discardQuarantined(ids: readonly string[], by: Act): Promise<readonly string[]> {
    const discarded: string[] = []
    const discard = async (entry: WholeEntry) => {
      const row = await this.#rows.staying(entry.markId)
      if (await this.#endRedrive(entry, row)) return false
      const act = await this.#entries.begin(entry, { ...by, name: 'inbox.discard', override: false })
      if (act === undefined) return undefined
      if (row !== undefined) await this.#rows.leave(row.id, isStopping(entry))
      return await this.#entries.end(entry.id, act)
    }
    for (const id of ids) if (await this.#onEntry(id, false, discard)) discarded.push(id)
    return discarded
  }

  async setAside(consumer: string, handled: readonly string[], id?: string): Promise<void> {
    const rows = await (id === undefined
      ? (this.#documents.misplaced?.('setAside', consumer, handled, PAGE) ?? [])
      : this.#documents.get('waiting', id).then((row) => (row === undefined ? [] : [row])))
    await fewAtATime(rows, (row) => this.#rows.setAside(row, !handled.includes(row.type ?? '')))
    if (rows.length === PAGE) await this.setAside(consumer, handled)
  }

  async putBack(consumer: string, handled: readonly string[] | undefined): Promise<void> {
    const rows = (await this.#documents.misplaced?.('putBack', consumer, handled, PAGE)) ?? []
    await fewAtATime(rows, (row) => this.#rows.setAside(row, false))
    if (rows.length === PAGE) await this.putBack(consumer, handled)
  }

  async hasten(consumer: string, ids?: readonly string[]): Promise<number> {
    const nowMs = await this.#documents.nowMs()
    const isLate = (row: Row) => row.consumer === consumer && row.owner === null && row.dueAtMs > nowMs
    let count = 0
    const hasten = async (id: string) => {
      if (await this.#rows.change(id, isLate, () => ({ dueAtMs: nowMs }))) count += 1
    }
    for (let isFull = ids === undefined; isFull;) {
      const before = count
      const rows = await this.#documents.notDue(consumer, nowMs, PAGE)
      await fewAtATime(rows, (row) => hasten(row.id))
      isFull = rows.length === PAGE && count > before
    }
    await fewAtATime(ids ?? [], hasten)
    return count
  }

  async listWaiting({ consumer, limit }: Parameter<'listWaiting'>[0]): Promise<readonly WaitingEntry[]> {
    const rows = await this.#documents.waiting(consumer, limit)
    // A row on its way to the quarantine is listed, because its entry may not exist yet.
    return rows.filter(({ leaving }) => leaving?.reason !== null).map(toWaitingEntry)
  }

  async listQuarantine(page: Parameter<'listQuarantine'>[0]): Promise<readonly InboxQuarantineEntry[]> {
    const entries = await this.#documents.quarantined({ ...page, after: page.after?.padStart(ID_DIGITS, '0') })
    return await fewAtATime(entries, async (entry) => ({
      ...toQuarantineEntry(entry),
      waitingBehind: await this.#waitingBehind(entry),
    }))
  }

  async readQuarantined(id: string): Promise<KeptDelivery | undefined> {
    const entry = await this.#messages.read('quarantine', id)
    return entry && toDelivery(entry)
  }

  async #waitingBehind(entry: QuarantineDocument): Promise<number | undefined> {
    const row = entry.orderingKey === null ? undefined : await this.#documents.get('waiting', entry.markId)
    if (row === undefined || row.key === null || !isStopping(entry)(row)) return undefined
    return await this.#documents.countAfter(row.key, row.seq)
  }

  /** Whether the message was neither applied nor quarantined before. */
  async #isUnknown(mark: InboxMark, { fingerprint }: Pick<QuarantineDocument, 'fingerprint'>): Promise<boolean> {
    const twins = await this.#documents.quarantined({ markId: mark.id, fingerprint, limit: 1 })
    return twins.length === 0 && (await this.#verdictOn(mark)) === 'new'
  }

  /** Changes the row of a claim that is still the newest. */
  async #change(claim: WaitingClaim, members: (row: Row, nowMs: number) => Partial<WaitingDocument>): Promise<boolean> {
    const nowMs = await this.#documents.nowMs()
    return await this.#rows.change(claim.id, isHeldBy(claim), (row) => {
      const changes = members(row, nowMs)
      return { ...changes, shelf: shelfOf({ ...row, ...changes }) }
    })
  }

  /** Repeats `act` with the entry as it is now, until it has a result. */
  async #onEntry<Result>(
    id: string,
    absent: Result,
    act: (entry: WholeEntry) => Promise<Result | undefined>,
  ): Promise<Result> {
    for (let turn = 0; turn < TURNS_MAX; turn += 1) {
      const entry = await this.#messages.read('quarantine', id)
      const result = entry === undefined ? absent : await act(entry)
      if (result !== undefined) return result
    }
    throw contended()
  }

  async #redrive(entry: WholeEntry, options: RedriveOptions): Promise<RedriveResult | undefined> {
    const { actor, reason, override, oncePerReason = false } = options
    const { markId, messageId, lastError } = entry
    if (messageId === null) return 'no-identity'
    // A message that fails again before its redrive has ended returns to the same entry.
    if (oncePerReason && entry.history.some(isRedriveFor(reason))) return 'absent'
    const there = await this.#rows.staying(markId)
    if (there !== undefined && !isStopping(entry)(there))
      return (await this.#endRedrive(entry, there)) ? 'redriven' : 'waiting'
    const act = await this.#entries.begin(entry, { name: 'inbox.redrive', actor, reason, override }, oncePerReason)
    if (act === undefined) return undefined
    const nowMs = await this.#documents.nowMs()
    const history = withEvent(entry.history, nowMs, { event: 'redriven', by: actor, reason, override })
    const state = { reason: 'redriven', attempts: 0, dueAtMs: nowMs, override, history, lastError } as const
    if (there === undefined) {
      const [added] = await this.#rows.add([newRow(toMark(markId, messageId, entry), toDelivery(entry), nowMs, state)])
      if (added === 'mismatch') return 'waiting'
    } else if (!(await this.#documents.patch('waiting', markId, there.version, { ...state, shelf: 'ready' }))) {
      return undefined
    }
    await this.#entries.end(entry.id, act)
    return 'redriven'
  }

  /** Ends a redrive that has stored its row and left its entry. False if there is no such redrive. */
  async #endRedrive({ id, act, fingerprint }: WholeEntry, row: Row | undefined): Promise<boolean> {
    if (act?.name !== 'inbox.redrive' || row?.fingerprint !== fingerprint || row.reason === 'quarantined') return false
    await this.#entries.end(id, act)
    return true
  }
}

function newRow(
  mark: InboxMark,
  delivery: KeptDelivery,
  nowMs: number,
  state: Pick<NewRow, 'reason' | 'attempts' | 'dueAtMs'> & Partial<NewRow>,
): NewRow {
  const fresh = { owner: null, override: false, lastError: null, history: [], receivedAtMs: nowMs }
  return { ...toMessage(mark, delivery), id: mark.id, messageId: mark.messageId, ...fresh, ...state }
}

/** Accepts the row by which the message of this entry stops its key. */
function isStopping({ fingerprint }: QuarantineDocument): (row: Row) => boolean {
  return (row) => row.reason === 'quarantined' && row.fingerprint === fingerprint
}

function isHeldBy(claim: WaitingClaim): (row: Row) => boolean {
  return (row) => row.leaving === null && isOf(claim)(row)
}

function after(nowMs: number, ms: number): number {
  return nowMs + Math.max(0, Math.round(ms))
}
