/**
 * Operations: a record is a document in the partition of its work. One that comes without a partition has its id as such.
 *
 * @module
 */

import type {
  Attempt,
  CommitVerdict,
  NewRecord,
  OpenOptions,
  OperationRecord,
  OperationTransaction,
  PurgedOperations,
} from '../../../contracts/store/operation/operation-store.ts'
import type { OperationPart } from '../../../contracts/store/partial-store.ts'
import type { OperationVerdict } from '../../../contracts/store/transaction/guarded-transaction.ts'
import { base64 } from '../documents/rows.ts'
import type { Account } from './connection/call-runner.ts'
import { Partition } from './connection/partition.ts'
import { bytesOf, FORMAT, idOf, type RecordStamp, readable, type Stored, ttlOf } from './documents.ts'
import type { CosmosTx } from './transaction/handle.ts'
import { BatchTransaction, refuseLongPartition, refuseSerializable } from './transaction/transaction.ts'

/** A record stays this long after its retention, so that no clock makes it vanish early. A receipt stays this long in all. */
const SPARE_MS = 3_600_000

export class CosmosOperations implements OperationPart<CosmosTx> {
  readonly #account: Account

  constructor(account: Account) {
    this.#account = account
  }

  async openGuarded(attempt: Attempt, { gated, isolation }: OpenOptions): Promise<OperationTransaction<CosmosTx>> {
    const { id, token, partition = id } = attempt
    const layout = await this.#account.layout()
    refuseSerializable(isolation)
    refuseLongPartition(partition, layout)
    let old: Stored<RecordStamp> | undefined
    return new BatchTransaction<OperationVerdict, NewRecord | undefined>(this.#account, layout, {
      partition,
      busy: 'busy',
      ask: async () => {
        if (gated) old = await this.#read(id, partition)
        return this.#live(old) === undefined ? 'claimed' : 'recorded'
      },
      // Without a first document, a batch whose answer was lost could not be sent again.
      first: (record) =>
        record === undefined
          ? { id: idOf('receipt', token), stamp: { format: FORMAT, token }, ttl: ttlOf(SPARE_MS) }
          : {
              id: idOf('record', id),
              stamp: stampOf(record, this.#account.nowMs()),
              ttl: ttlOf(record.retentionMs + SPARE_MS),
              etag: old?._etag,
            },
      lost: () => 'exists',
    })
  }

  async lookup(id: string, partition: string = id): Promise<OperationRecord | undefined> {
    const stamp = this.#live(await this.#read(id, partition))
    return stamp && recordOf(id, stamp, this.#account.nowMs())
  }

  async running(): Promise<boolean> {
    return false
  }

  /** Never `notCommitted`: no lock shows that a batch is over. */
  async verifyCommit({ id, partition, token }: Attempt): Promise<CommitVerdict> {
    const found = await this.lookup(id, partition).catch(() => undefined)
    if (found === undefined) return 'unresolved'
    return found.token === token ? 'committed' : 'other'
  }

  failureOf(): 'other' {
    return 'other'
  }

  async purge(): Promise<PurgedOperations> {
    return { removed: 0, erased: 0, after: undefined }
  }

  async overdueMs(): Promise<number> {
    return 0
  }

  async #read(id: string, partition: string): Promise<Stored<RecordStamp> | undefined> {
    refuseLongPartition(partition, await this.#account.layout())
    return await new Partition(this.#account, this.#account.container, partition).read(idOf('record', id))
  }

  #live(document: Stored<RecordStamp> | undefined): RecordStamp | undefined {
    const stamp = readable(document?.effectivelyOnce)
    return stamp !== undefined && stamp.expiresAtMs > this.#account.nowMs() ? stamp : undefined
  }
}

function stampOf(record: NewRecord, nowMs: number): RecordStamp {
  const { token, scope, state, fingerprint, outcomeVersion, outcome, response, responseRetentionMs = 0 } = record
  const { value, memberDigests } = fingerprint
  return {
    format: FORMAT,
    token,
    scope,
    state,
    fingerprint: { ...fingerprint, value: base64(value), memberDigests: memberDigests && base64(memberDigests) },
    outcomeVersion,
    outcome,
    expiresAtMs: nowMs + record.retentionMs,
    response: response && { bytes: base64(response), expiresAtMs: nowMs + responseRetentionMs },
  }
}

function recordOf(id: string, stamp: RecordStamp, nowMs: number): OperationRecord {
  const { token, scope, state, outcomeVersion, outcome, response } = stamp
  const { value, memberDigests, ...fingerprint } = stamp.fingerprint
  return {
    id,
    scope,
    token,
    state,
    fingerprint: {
      ...fingerprint,
      value: bytesOf(value),
      ...(memberDigests && { memberDigests: bytesOf(memberDigests) }),
    },
    outcomeVersion,
    outcome,
    response: response !== undefined && response.expiresAtMs > nowMs ? bytesOf(response.bytes) : undefined,
    retentionLeftMs: stamp.expiresAtMs - nowMs,
  }
}
