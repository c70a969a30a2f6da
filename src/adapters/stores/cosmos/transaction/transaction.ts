/**
 * The guarded transaction as one transactional batch: the record or mark first, then the work's writes, then one
 * document with all messages.
 *
 * Nothing locks, so the question only saves work, and the id of the first document decides. After a lost answer the same
 * batch is sent again: a read cannot show that the first one is not still on its way. (I1, I9)
 *
 * @module
 */

import type { Isolation } from '../../../../contracts/store/operation/operation-store.ts'
import type { OutboxRow } from '../../../../contracts/store/outbox/outbox-store.ts'
import type {
  AnyVerdict,
  CommitEnd,
  GuardedTransaction,
} from '../../../../contracts/store/transaction/guarded-transaction.ts'
import { lateUse } from '../../../../domain/transaction/current-work.ts'
import { endByVerdict } from '../../../../domain/transaction/early-end.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import { inOwnWords } from '../../../../shared/error-name.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { backoffMs, pause } from '../../../../shared/waiting.ts'
import type { Account } from '../connection/call-runner.ts'
import { AGAIN, type BatchEnd, type Body, isRace, Partition, put, type Write } from '../connection/partition.ts'
import type { Layout } from '../connection/settings-check.ts'
import { FORMAT, idOf, type Messages, NEVER, readable, type Stamp, type Stored } from '../documents.ts'
import { BATCH_BYTES_MAX, bytesIn, refusal, WRITES_MAX } from '../limits.ts'
import { type CosmosTx, Handle, tooManyWrites } from './handle.ts'

/** The document that goes first. Without `ttl` it is one that the work creates. */
export interface First {
  readonly id: string
  readonly stamp: Stamp
  readonly ttl?: number | undefined
  /** The version of an expired record or mark, which is replaced. */
  readonly etag?: string | undefined
  /** The stamp must be stored even if the work has written nothing. */
  readonly isNeeded?: boolean | undefined
}

/** The part that differs between operations and messages. */
export interface CosmosHooks<Verdict, Record> {
  readonly partition: string
  /** Set if the question is left to the batch, unless the work reads. */
  readonly presumed?: Verdict | undefined
  readonly busy: Verdict
  ask(): Promise<Verdict>
  first(record: Record): First
  /** The end after another batch has written the first document. */
  lost(winner: Stored): Verdict | 'exists'
  isFenced?(): Promise<boolean>
  /** Must not reject. */
  committed?(): Promise<void>
}

/** Sends of one batch whose answer was lost, or whose winner cannot be read yet. */
const SENDS_MAX = 4

export class BatchTransaction<Verdict extends AnyVerdict, Record>
  implements GuardedTransaction<CosmosTx, Verdict, Record>
{
  readonly tx: CosmosTx
  readonly conflict: undefined = undefined
  protected readonly handle: Handle
  readonly #account: Account
  readonly #layout: Layout
  readonly #hooks: CosmosHooks<Verdict, Record>
  readonly #partition: Partition
  #verdict: Promise<Verdict> | undefined
  #isOver = false
  #isRefused = false

  constructor(account: Account, layout: Layout, hooks: CosmosHooks<Verdict, Record>) {
    this.#account = account
    this.#layout = layout
    this.#hooks = hooks
    this.#partition = new Partition(account, account.container, hooks.partition)
    this.handle = new Handle(this.#partition, layout.member, {
      admit: () => this.#admit(),
      assertOpen: () => this.#assertOpen(),
    })
    this.tx = this.handle.tx
  }

  get isAsked(): boolean {
    return this.#verdict !== undefined
  }

  ask(): Promise<Verdict> {
    const { presumed } = this.#hooks
    return presumed === undefined || this.isAsked ? this.#ask() : Promise.resolve(presumed)
  }

  async now(): Promise<Date> {
    await this.#admit()
    return new Date(this.#account.nowMs())
  }

  async commit(record: Record, rows: readonly OutboxRow[]): Promise<CommitEnd> {
    if (this.#isOver) throw ended()
    this.#isOver = true
    if (endByVerdict(await this.ask()) !== undefined) return 'refused'
    if ((await this.#hooks.isFenced?.()) === true) return 'fenced'
    const first = this.#hooks.first(record)
    const batch = this.#batchOf(first, rows)
    const end = batch.length === 0 ? 'committed' : await this.#send(batch, first)
    if (end === 'committed') await this.#hooks.committed?.()
    return end
  }

  async untouched(): Promise<boolean> {
    return true
  }

  async rollback(): Promise<'rolledBack'> {
    this.#isOver = true
    return 'rolledBack'
  }

  abort(): void {
    this.#isOver = true
  }

  /** One of our documents in this partition. */
  protected own(id: string, ttl: number, own: object): Body {
    return { id, [this.#layout.member]: this.#partition.key, ttl, effectivelyOnce: own }
  }

  #ask(): Promise<Verdict> {
    this.#verdict ??= this.#hooks.ask().then((verdict) => {
      this.#isRefused = endByVerdict(verdict) !== undefined
      return verdict
    })
    return this.#verdict
  }

  async #admit(): Promise<void> {
    this.#assertOpen()
    await this.#ask()
    this.#assertOpen()
  }

  #assertOpen(): void {
    if (this.#isOver || this.#isRefused) throw ended()
    refuseLongPartition(this.#partition.key, this.#layout)
  }

  #batchOf(first: First, rows: readonly OutboxRow[]): Write[] {
    refuseLongPartition(this.#partition.key, this.#layout)
    const { writes } = this.handle
    if (first.ttl === undefined && first.isNeeded !== true && writes.length + rows.length === 0) return []
    const batch =
      first.ttl === undefined
        ? withMarkIn(first, writes)
        : [put(this.own(first.id, first.ttl, first.stamp), first.etag), ...writes]
    if (rows.length > 0) {
      const messages: Messages = { format: FORMAT, createdAtMs: this.#account.nowMs(), rows }
      batch.push(put(this.own(idOf('messages', randomUUID()), NEVER, messages), undefined))
    }
    if (batch.length > WRITES_MAX) throw tooManyWrites()
    const bytes = bytesIn(batch)
    if (bytes <= BATCH_BYTES_MAX) return batch
    throw refusal(
      `A Cosmos DB batch has at most ${BATCH_BYTES_MAX} bytes; the result, writes and messages have ${bytes}`,
    )
  }

  async #send(batch: readonly Write[], first: First): Promise<CommitEnd> {
    let isInDoubt = false
    try {
      for (let sends = 1; sends <= SENDS_MAX; sends += 1) {
        if (sends > 1) await pause(backoffMs(sends, AGAIN))
        const end = await this.#partition.batch(batch)
        if (end.kind === 'done') return 'committed'
        if (end.kind === 'unknown') isInDoubt = true
        else if (end.index > 0 || (end.code !== 409 && end.code !== 412)) return this.#refused(batch, end, isInDoubt)
        else {
          // Also without a doubt of ours: the client itself repeats some requests.
          const winner = await this.#partition.read<Stored>(first.id)
          if (readable(winner?.effectivelyOnce)?.token === first.stamp.token) return 'committed'
          if (winner !== undefined && winner._etag !== first.etag) return this.#lose(this.#hooks.lost(winner))
        }
      }
    } catch (error) {
      if (!isInDoubt) throw error
    }
    return isInDoubt ? 'unresolved' : this.#lose(this.#hooks.busy)
  }

  #lose(end: Verdict | 'exists'): CommitEnd {
    if (end === 'exists') return end
    this.#verdict = Promise.resolve(end)
    return 'refused'
  }

  #refused(batch: readonly Write[], { index, code }: BatchEnd & { kind: 'refused' }, isInDoubt: boolean): CommitEnd {
    const write = batch[index] as Write
    // An etag never returns, so only after 412 is it certain that an earlier send cannot succeed later.
    if (isInDoubt && code !== 412) return 'unresolved'
    if (isRace(code) && this.handle.dependsOnRead(write)) return 'conflict'
    const message = `Cosmos DB refused write ${index + 1} of the batch, ${write.operationType}, with ${code}`
    throw Object.assign(inOwnWords(new Error(message)), { code })
  }
}

export function fitsPartition(key: string, { partitionBytesMax }: Layout): boolean {
  return Buffer.byteLength(key) <= partitionBytesMax
}

export function refuseLongPartition(key: string, layout: Layout): void {
  if (!fitsPartition(key, layout))
    throw refusal(`partition has at most ${layout.partitionBytesMax} bytes in this container`)
}

/** A document that the work only reads may change before the commit. */
export function refuseSerializable(isolation: Isolation | undefined): void {
  if (isolation === 'serializable') throw refusal('Cosmos DB has no isolation "serializable"')
}

/** The work's document goes first, and each later version of it in this batch has the mark too. */
function withMarkIn({ id, stamp }: First, writes: readonly Write[]): Write[] {
  const own = writes.filter((write) => write.id === id)
  if (own[0]?.operationType !== 'Create' || own.some(({ operationType }) => operationType === 'Delete')) {
    throw refusal(
      'With markInDocument, a handler that writes must call tx.create with the id of its message, and keep that document',
    )
  }
  const marked = own.map((write) =>
    write.operationType === 'Patch'
      ? write
      : { ...write, resourceBody: { ...write.resourceBody, effectivelyOnce: stamp } },
  )
  return [...marked, ...writes.filter((write) => write.id !== id)]
}

function ended(): OnceError {
  const hint = 'Use `tx` only inside the callback, and await its reads.'
  return lateUse(new OnceError('NOT_A_TRANSACTION', '`tx` was used after its transaction had ended', { hint }))
}
