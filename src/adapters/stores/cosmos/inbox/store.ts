/**
 * The inbox: a mark lies in the partition of its handler's writes, as a document of its own or inside the document that
 * the handler creates. Waiting and quarantine are the shared holding.
 *
 * @module
 */

import type {
  FirstContent,
  InboxMark,
  InboxOpenOptions,
  InboxRun,
  InboxStore,
} from '../../../../contracts/store/inbox/inbox-store.ts'
import type { Purged } from '../../../../contracts/store/purge.ts'
import type { InboxTransaction, InboxVerdict } from '../../../../contracts/store/transaction/guarded-transaction.ts'
import { hash, randomUUID } from '../../../../shared/crypto.ts'
import { fewAtATime } from '../../documents/bounded-concurrency.ts'
import { base64 } from '../../documents/rows.ts'
import { Holding } from '../../documents/waiting-and-quarantine.ts'
import type { Account } from '../connection/call-runner.ts'
import { InternalPartition } from '../connection/internal-partitions.ts'
import {
  bytesOf,
  type EntityVersion,
  FORMAT,
  idOf,
  type MarkStamp,
  NEVER,
  readable,
  type Stored,
  ttlOf,
} from '../documents.ts'
import { refusal } from '../limits.ts'
import type { CosmosTx } from '../transaction/handle.ts'
import { BatchTransaction, refuseSerializable } from '../transaction/transaction.ts'
import { MarkPeriods } from './mark-periods.ts'
import { Marks, type MarkVerdict, NO_PARTITION } from './marks.ts'
import { CosmosHoldingDocuments } from './waiting-and-quarantine.ts'

/** A mark stays this long after its retention, so that a late repeat is reported as `expired` and not applied again. */
const GRACE_MS = 7 * 86_400_000

export class CosmosInbox extends Holding implements InboxStore<CosmosTx> {
  readonly #account: Account
  readonly #marks: Marks
  readonly #held: InternalPartition
  readonly #periods: MarkPeriods

  constructor(account: Account, markInDocument: readonly string[]) {
    const marks = new Marks(account, markInDocument)
    super(new CosmosHoldingDocuments(account), (mark) => marks.verdictOn(mark))
    this.#account = account
    this.#marks = marks
    this.#held = new InternalPartition(account, 'inbox')
    this.#periods = new MarkPeriods(this.#held)
  }

  async admit(): Promise<void> {
    await this.#account.layout()
  }

  async openGuarded(runs: readonly InboxRun[], options: InboxOpenOptions): Promise<InboxTransaction<CosmosTx>> {
    const [run] = runs
    if (run === undefined || runs.length > 1) throw refusal('Cosmos DB commits one message at a time')
    refuseSerializable(options.isolation)
    const { mark, claim, stopKey, override } = run
    const marks = this.#marks
    const isInDocument = marks.isInDocument(mark)
    let old: Stored<MarkStamp> | undefined
    const transaction: MessageTransaction = new MessageTransaction(this.#account, await this.#account.layout(), {
      partition: mark.partition ?? NO_PARTITION,
      // The create is the check, so a new message costs one request. A message that has waited asks first.
      presumed: isInDocument && claim === undefined && stopKey === undefined ? ['new'] : undefined,
      busy: ['busy'],
      ask: async () => {
        // Another process may just have stored an earlier message of the key. A claim has caught up by its own write. (I8)
        const catchingUp = stopKey !== undefined && claim === undefined ? this.#held.catchUp() : undefined
        const noting = isInDocument
          ? undefined
          : this.#periods.note(mark.consumer, this.#account.nowMs(), options.retentionMs + GRACE_MS)
        const [found] = await Promise.all([marks.read(mark), catchingUp, noting])
        if ((await this.behind(runs))[0] === true) return ['behind']
        old = found
        const verdict = marks.judge(mark, old)
        return [verdict === 'expired' && override === true ? 'new' : verdict]
      },
      first: () => {
        const { id, consumer, messageId, fingerprint, memberDigests } = mark
        const stamp: MarkStamp = {
          format: FORMAT,
          token: randomUUID(),
          id,
          consumer,
          messageId,
          fingerprint: base64(fingerprint),
          memberDigests: memberDigests && base64(memberDigests),
          expiresAtMs: isInDocument ? undefined : this.#account.nowMs() + options.retentionMs,
          result: transaction.results?.get(id),
        }
        if (isInDocument) return { id: messageId, stamp, isNeeded: stamp.result !== undefined }
        return { id: idOf('mark', id), stamp, ttl: ttlOf(options.retentionMs + GRACE_MS), etag: old?._etag }
      },
      lost: (winner) => [marks.judge(mark, winner as Stored<MarkStamp>)],
      ...(claim !== undefined && {
        isFenced: async () => !(await this.holds(claim)),
        committed: () => this.applied(claim),
      }),
    })
    return transaction
  }

  lookup(marks: readonly InboxMark[]): Promise<readonly MarkVerdict[]> {
    return fewAtATime(marks, (mark) => this.#marks.verdictOn(mark))
  }

  async firstContent(id: string, partition?: string): Promise<FirstContent | undefined> {
    const stamp = await this.#marks.find(id, partition)
    if (stamp === undefined) return await this.waitingContent(id)
    const { fingerprint, memberDigests } = stamp
    return {
      fingerprint: bytesOf(fingerprint),
      memberDigests: memberDigests === undefined ? undefined : bytesOf(memberDigests),
      waits: false,
    }
  }

  async readResult(id: string, partition?: string): Promise<string | undefined> {
    return (await this.#marks.find(id, partition))?.result
  }

  /** The store refuses containers with unique keys. */
  async missingConstraints(constraints: readonly string[]): Promise<readonly string[]> {
    return constraints
  }

  failureOf(): 'other' {
    return 'other'
  }

  async purgeMarks(): Promise<Purged> {
    return { removed: 0, after: undefined }
  }

  purgedUntilMs(consumer: string): Promise<number> {
    return this.#periods.goneUntilMs(consumer, this.#account.nowMs())
  }

  async overdueMarksMs(): Promise<number> {
    return 0
  }
}

class MessageTransaction
  extends BatchTransaction<readonly InboxVerdict[], undefined>
  implements InboxTransaction<CosmosTx>
{
  results: ReadonlyMap<string, string> | undefined
  #comparing: Promise<unknown> = Promise.resolve()

  readonly keepResults = (results: ReadonlyMap<string, string>): void => {
    this.results = results
  }

  /** One call at a time, so that each sees the version of the one before. */
  ifNewer(consumer: string, entity: string, version: bigint): Promise<boolean> {
    const id = idOf('version', hash('sha256', JSON.stringify([consumer, entity]), 'hex').slice(0, 32))
    const comparing = this.#comparing.then(() => this.#raise(id, version))
    this.#comparing = comparing.catch(() => {})
    return comparing
  }

  async #raise(id: string, version: bigint): Promise<boolean> {
    const seen = readable((await this.handle.read(id))?.['effectivelyOnce'] as EntityVersion | undefined)
    if (seen !== undefined && BigInt(seen.version) >= version) return false
    const next: EntityVersion = { format: FORMAT, version: String(version) }
    this.handle.add({ operationType: 'Upsert', id, resourceBody: this.own(id, NEVER, next) })
    return true
  }
}
