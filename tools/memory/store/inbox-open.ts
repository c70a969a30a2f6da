/**
 * The hooks of a message's transaction in memory: marks, versions and the end of a claim are written together at the commit.
 *
 * @module
 */

import type {
  InboxMark,
  InboxOpenOptions,
  InboxRun,
  InboxVerdict,
  WaitingClaim,
} from '../../../src/contracts/store/inbox/inbox-store.ts'
import type { InboxTransaction } from '../../../src/contracts/store/transaction/guarded-transaction.ts'
import { sameBytes } from '../../../src/shared/bytes-equal.ts'
import type { MemoryDatabase, MemoryTx } from './database.ts'
import { MemoryGuardedTransaction, type MemoryHooks, type MemoryHost } from './transaction.ts'

/** The part of the memory inbox that a transaction uses. */
interface InboxTables {
  readonly database: MemoryDatabase
  readonly marks: Map<
    string,
    Pick<InboxMark, 'consumer' | 'fingerprint' | 'memberDigests'> &
      Partial<Pick<InboxMark, 'messageId'>> & {
        readonly handledAtMs: number
        readonly expiresAtMs: number
        readonly result?: string | undefined
      }
  >
  readonly waiting: Map<string, unknown>
  readonly working: Set<string>
  readonly versions: Map<string, bigint>
  readonly locks: Map<string, Promise<void>>
  held(claim: WaitingClaim): unknown
  known(mark: InboxMark): InboxVerdict | undefined
  isBehind(mark: InboxMark, stopKey: string | undefined, passed: ReadonlySet<string>): boolean
}

export function inboxTransaction(
  host: MemoryHost,
  store: InboxTables,
  runs: readonly InboxRun[],
  options: InboxOpenOptions,
): InboxTransaction<MemoryTx> {
  const hooks = new MemoryInboxHooks(store, runs, options)
  const transaction = new MemoryGuardedTransaction(host, hooks)
  return Object.assign(transaction, {
    async ifNewer(consumer: string, entity: string, version: bigint) {
      transaction.statement()
      return await hooks.ifNewer(JSON.stringify([consumer, entity]), version)
    },
    keepResults(results: ReadonlyMap<string, string>) {
      hooks.results = results
    },
  })
}

class MemoryInboxHooks implements MemoryHooks<readonly InboxVerdict[], undefined> {
  results: ReadonlyMap<string, string> | undefined
  readonly #store: InboxTables
  readonly #runs: readonly InboxRun[]
  readonly #options: InboxOpenOptions
  readonly #versions: Map<string, bigint> = new Map()
  /** Unlocks the entities that `ifNewer` has locked. */
  readonly #unlocks: (() => void)[] = []
  #verdicts: readonly InboxVerdict[] | undefined

  constructor(store: InboxTables, runs: readonly InboxRun[], options: InboxOpenOptions) {
    this.#store = store
    this.#runs = runs
    this.#options = options
  }

  async ifNewer(name: string, version: bigint): Promise<boolean> {
    if (!this.#versions.has(name)) await this.#lock(name)
    const seen = this.#versions.get(name) ?? this.#store.versions.get(name)
    if (seen !== undefined && seen >= version) return false
    this.#versions.set(name, version)
    return true
  }

  record(): 'committed' | 'fenced' {
    const claims = this.#runs.flatMap(({ claim }, index) => (this.#verdicts?.[index] === 'new' && claim) || [])
    if (claims.some((claim) => this.#store.held(claim) === undefined)) return 'fenced'
    const handledAtMs = this.#store.database.now()
    const expiresAtMs = handledAtMs + this.#options.retentionMs
    for (const { mark } of this.#marked()) {
      this.#store.marks.set(mark.id, {
        consumer: mark.consumer,
        handledAtMs,
        fingerprint: mark.fingerprint,
        memberDigests: mark.memberDigests,
        expiresAtMs,
        messageId: mark.messageId,
        result: this.results?.get(mark.id),
      })
    }
    for (const [name, version] of this.#versions) this.#store.versions.set(name, version)
    for (const claim of claims) this.#store.waiting.delete(claim.id)
    return 'committed'
  }

  ask(): readonly InboxVerdict[] {
    const own = new Map<string, InboxMark>()
    const passed = new Set<string>()
    const verdicts = this.#runs.map(({ mark, claim, stopKey, override }): InboxVerdict => {
      const twin = own.get(mark.id)
      if (twin !== undefined) return sameBytes(twin.fingerprint, mark.fingerprint) ? 'duplicate' : 'mismatch'
      const isBehind = this.#store.isBehind(mark, stopKey, passed)
      if (claim !== undefined && !isBehind) passed.add(mark.id)
      if (this.#options.unmarked === true) return isBehind ? 'behind' : 'new'
      if (this.#store.working.has(mark.id)) return 'busy'
      if (isBehind) return 'behind'
      const known = this.#store.known(mark)
      if (known !== undefined && !(known === 'expired' && override === true)) return known
      own.set(mark.id, mark)
      return 'new'
    })
    const together = !this.#options.marksFirst && this.#runs.length > 1 && verdicts.some((verdict) => verdict !== 'new')
    this.#verdicts = together ? verdicts.map(() => 'busy') : verdicts
    for (const { mark } of this.#marked()) this.#store.working.add(mark.id)
    return this.#verdicts
  }

  /** The runs whose marks this transaction writes. */
  #marked(): readonly InboxRun[] {
    if (this.#options.unmarked === true) return []
    return this.#runs.filter((_, index) => this.#verdicts?.[index] === 'new')
  }

  /** Other transactions that use the entity wait until this one ends. */
  async #lock(name: string): Promise<void> {
    const before = this.#store.locks.get(name)
    const { promise: over, resolve: unlock } = Promise.withResolvers<void>()
    this.#store.locks.set(name, over)
    this.#unlocks.push(() => {
      if (this.#store.locks.get(name) === over) this.#store.locks.delete(name)
      unlock()
    })
    await before
  }

  release(): void {
    for (const { mark } of this.#marked()) this.#store.working.delete(mark.id)
    for (const unlock of this.#unlocks) unlock()
  }
}
