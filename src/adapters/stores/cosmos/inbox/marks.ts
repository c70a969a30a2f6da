/**
 * Marks: finds the mark of a message, and judges a delivery by it.
 *
 * @module
 */

import type { InboxMark } from '../../../../contracts/store/inbox/inbox-store.ts'
import { base64 } from '../../documents/rows.ts'
import type { Account } from '../connection/call-runner.ts'
import { Partition } from '../connection/partition.ts'
import { idOf, type MarkStamp, readable, type Stored } from '../documents.ts'
import { idFault } from '../limits.ts'
import { fitsPartition } from '../transaction/transaction.ts'

export type MarkVerdict = 'new' | 'duplicate' | 'mismatch' | 'expired'

/** For the probe of a consumer, whose mark comes without a partition. */
export const NO_PARTITION = 'effectively-once'

export class Marks {
  readonly #account: Account
  readonly #inDocument: readonly string[]

  constructor(account: Account, inDocument: readonly string[]) {
    this.#account = account
    this.#inDocument = inDocument
  }

  isInDocument({ consumer }: InboxMark): boolean {
    return this.#inDocument.includes(consumer)
  }

  async verdictOn(mark: InboxMark): Promise<MarkVerdict> {
    return this.judge(mark, await this.read(mark))
  }

  /** A document that has lost its mark, or has that of another message, is a mismatch: its content cannot be compared. */
  judge(mark: InboxMark, document: Stored<MarkStamp> | undefined): MarkVerdict {
    if (document === undefined) return 'new'
    const stamp = readable(document.effectivelyOnce)
    if (stamp?.id !== mark.id || stamp.fingerprint !== base64(mark.fingerprint)) return 'mismatch'
    return (stamp.expiresAtMs ?? Infinity) > this.#account.nowMs() ? 'duplicate' : 'expired'
  }

  /** A message whose id or partition no document can have is new. Its commit is refused, which counts as its failure. */
  async read(mark: InboxMark): Promise<Stored<MarkStamp> | undefined> {
    const id = this.isInDocument(mark) ? mark.messageId : idOf('mark', mark.id)
    const partition = await this.#partition(mark.partition ?? NO_PARTITION)
    return idFault(id) === undefined ? await partition?.read(id) : undefined
  }

  /** Without the id of its message, only a query finds a mark inside a document. */
  async find(id: string, key: string = NO_PARTITION): Promise<MarkStamp | undefined> {
    const partition = await this.#partition(key)
    const own = await partition?.read<Stored<MarkStamp>>(idOf('mark', id))
    if (own !== undefined || this.#inDocument.length === 0) return readable(own?.effectivelyOnce)
    const query = 'select c.effectivelyOnce from c where c.effectivelyOnce.id = @id'
    return readable((await partition?.query<Stored<MarkStamp>>(query, { id }))?.[0]?.effectivelyOnce)
  }

  async #partition(key: string): Promise<Partition | undefined> {
    const fits = fitsPartition(key, await this.#account.layout())
    return fits ? new Partition(this.#account, this.#account.container, key) : undefined
  }
}
