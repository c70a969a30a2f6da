/**
 * The documents of the shared holding, in the second container. They share one partition, because a session orders reads
 * after writes only there.
 *
 * @module
 */

import { fewAtATime } from '../../documents/bounded-concurrency.ts'
import type { DueQuery, HoldingDocuments, QuarantineQuery, Read } from '../../documents/compare-and-set-interface.ts'
import type {
  BegunAct,
  Content,
  DocumentKinds,
  Kind,
  QuarantineDocument,
  WaitingDocument,
} from '../../documents/documents.ts'
import { base64 } from '../../documents/rows.ts'
import type { Account } from '../connection/call-runner.ts'
import { InternalPartition } from '../connection/internal-partitions.ts'
import { set } from '../connection/partition.ts'
import { bytesOf } from '../documents.ts'

interface Kept<K extends Kind> {
  readonly _etag: string
  readonly held: DocumentKinds[K]
  readonly content: { readonly transport: string; readonly body: string }
}

type Values = Readonly<Record<string, unknown>>

const FIRST = 'select top @limit c.held, c._etag from c where c.kind = @kind'
const OF_CONSUMER = 'c.held.consumer = @consumer'

export class CosmosHoldingDocuments implements HoldingDocuments {
  /** In base64 it takes half of a request. */
  readonly bodyBytesMax: number = 750_000
  readonly #account: Account
  readonly #partition: InternalPartition

  constructor(account: Account) {
    this.#account = account
    this.#partition = new InternalPartition(account, 'inbox')
  }

  async nowMs(): Promise<number> {
    await this.#account.layout()
    return this.#account.nowMs()
  }

  async create<K extends Kind>(kind: K, documents: readonly (DocumentKinds[K] & Content)[]): Promise<number> {
    for (const [index, { transport, body, ...held }] of documents.entries()) {
      const write = this.#partition.put(`${kind}.${held.id}`, kind, {
        held,
        content: { transport, body: base64(body) },
      })
      if ((await this.#partition.swap([write])) === 0) return index
    }
    return documents.length
  }

  async get<K extends Kind>(kind: K, id: string): Promise<Read<DocumentKinds[K]> | undefined> {
    const kept = await this.#partition.read<Kept<K>>(`${kind}.${id}`)
    return kept && withVersion(kept)
  }

  async getWhole<K extends Kind>(kind: K, id: string): Promise<(Read<DocumentKinds[K]> & Content) | undefined> {
    const kept = await this.#partition.read<Kept<K>>(`${kind}.${id}`)
    return kept && Object.assign(withVersion(kept), { ...kept.content, body: bytesOf(kept.content.body) })
  }

  async patch<K extends Kind>(
    kind: K,
    id: string,
    version: string,
    members: Partial<DocumentKinds[K]>,
  ): Promise<boolean> {
    return (await this.#partition.swap([set(`${kind}.${id}`, '/held', members, version)])) !== 0
  }

  async remove(kind: Kind, id: string, version?: string): Promise<boolean> {
    return (await this.#partition.swap([{ operationType: 'Delete', id: `${kind}.${id}`, ifMatch: version }])) !== 0
  }

  due(query: DueQuery): Promise<readonly Read<WaitingDocument>[]> {
    return this.#find('waiting', { ...query }, 'dueAtMs', [
      OF_CONSUMER,
      'array_contains(@shelves, c.held.shelf) and c.held.dueAtMs <= @nowMs and not array_contains(@except, c.held.id)',
      query.types && "(c.held.reason != 'no-handler' or array_contains(@types, c.held.type))",
    ])
  }

  notDue(consumer: string, nowMs: number, limit: number): Promise<readonly Read<WaitingDocument>[]> {
    const later = "c.held.shelf != 'claimed' and c.held.dueAtMs > @nowMs"
    return this.#find('waiting', { consumer, nowMs, limit }, 'dueAtMs', [OF_CONSUMER, later])
  }

  misplaced(
    move: 'setAside' | 'putBack',
    consumer: string,
    handled: readonly string[] | undefined,
    limit: number,
  ): Promise<readonly Read<WaitingDocument>[]> {
    const [isHandled, isAside] = ['array_contains(@handled, c.held.type)', 'is_null(c.held.key)']
    return this.#find('waiting', { consumer, handled, limit }, 'dueAtMs', [
      OF_CONSUMER,
      "c.held.shelf in ('no-handler', 'blocked') and c.held.reason = 'no-handler' and is_null(c.held.owner)",
      'not is_null(c.held.orderingKey)',
      move === 'putBack' ? isAside : `(not ${isAside} or c.held.shelf = 'blocked')`,
      handled && (move === 'putBack' ? isHandled : `not ${isHandled}`),
    ])
  }

  async endsOf(keys: readonly string[], end: 'first' | 'last'): Promise<readonly Read<WaitingDocument>[]> {
    const order = end === 'first' ? 'seq' : 'seq desc'
    const find = (key: string) => this.#find('waiting', { key, limit: 1 }, order, ['c.held.key = @key'])
    return (await fewAtATime([...new Set(keys)], find)).flat()
  }

  async countAfter(key: string, seq: number): Promise<number> {
    const query = "select c.id from c where c.kind = 'waiting' and c.held.key = @key and c.held.seq > @seq"
    return (await this.#partition.query(query, { key, seq })).length
  }

  waiting(consumer: string | undefined, limit: number): Promise<readonly Read<WaitingDocument>[]> {
    return this.#find('waiting', { consumer, limit }, 'seq', [consumer !== undefined && OF_CONSUMER])
  }

  quarantined(query: QuarantineQuery): Promise<readonly Read<QuarantineDocument>[]> {
    return this.#find('quarantine', { ...query }, 'id', [
      query.consumer !== undefined && OF_CONSUMER,
      query.markId !== undefined && 'c.held.markId = @markId',
      query.fingerprint !== undefined && 'c.held.fingerprint = @fingerprint',
      query.ids !== undefined && 'array_contains(@ids, c.held.id)',
      query.after !== undefined && 'c.held.id > @after',
    ])
  }

  async audit(act: BegunAct, { consumer, markId }: QuarantineDocument): Promise<void> {
    await this.#partition.swap([
      this.#partition.audit(act.id, act.name, `${consumer}/${markId}`, act, this.#account.nowMs()),
    ])
  }

  async #find<K extends Kind>(
    kind: K,
    values: Values,
    order: 'dueAtMs' | 'seq' | 'seq desc' | 'id',
    conditions: readonly (string | false | undefined)[],
  ): Promise<Read<DocumentKinds[K]>[]> {
    const query = `${[FIRST, ...conditions.filter(Boolean)].join(' and ')} order by c.held.${order}`
    return (await this.#partition.query<Kept<K>>(query, { ...values, kind })).map(withVersion)
  }
}

function withVersion<K extends Kind>({ held, _etag }: Kept<K>): Read<DocumentKinds[K]> {
  return { ...held, version: _etag }
}
