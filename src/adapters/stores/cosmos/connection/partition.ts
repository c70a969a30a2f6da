/**
 * Partition: reads, queries and transactional batches in one logical partition. Reads see this client's earlier writes,
 * and the writes that those have lost against.
 *
 * @module
 */

import { ofThrottledPartition } from '../../../../domain/inbox/partition-throttled-error.ts'
import { type Backoff, backoffMs, pause } from '../../../../shared/waiting.ts'
import { ID_PREFIX } from '../documents.ts'
import type { CosmosContainer, CosmosQuery } from '../driver-types.ts'
import type { Account } from './call-runner.ts'
import {
  errorOf,
  isCertain,
  isPartitionFull,
  mayBeThrottled,
  PARTITION_FULL,
  partitionIsFull,
  type Status,
  statusOf,
} from './classify.ts'

export interface Body {
  readonly id: string
  readonly [member: string]: unknown
}

/** One operation of a batch, in the client's words. */
export interface Write {
  readonly operationType: 'Create' | 'Upsert' | 'Replace' | 'Patch' | 'Delete'
  readonly id: string
  readonly resourceBody?: Readonly<Record<string, unknown>> | undefined
  readonly ifMatch?: string | undefined
}

export type BatchEnd =
  | { readonly kind: 'done'; readonly etags: readonly string[] }
  /** The write at `index` failed, and none was applied. */
  | { readonly kind: 'refused'; readonly index: number; readonly code: number }
  /** The batch may have been applied, or may be applied later. */
  | { readonly kind: 'unknown'; readonly error: Error }

/** The client repeats a request after 429, but not after 449, nor after a 429 inside a batch. */
const SENDS_MAX = 6
export const AGAIN: Backoff = { minMs: 10, maxMs: 500 }
/** Stands for the writes of a failed batch that are not to blame. */
const FAILED_DEPENDENCY = 424
const PAGE_ITEMS = 1_000
/** No document has this etag, so a write with it fails. An empty one would be no condition. */
export const NO_ETAG = '"none"'

export class Partition {
  readonly key: string
  readonly #account: Account
  readonly #container: CosmosContainer

  constructor(account: Account, container: CosmosContainer, key: string) {
    this.key = key
    this.#account = account
    this.#container = container
  }

  async read<Document>(id: string): Promise<Document | undefined> {
    const { reading } = await this.#account.layout()
    const { resource, statusCode, substatus } = await this.#ask((options) =>
      this.#container.item(id, this.key).read({ ...options, ...reading, bypassIntegratedCache: true }),
    )
    if (statusCode !== 404) return resource as Document
    // The client returns every 404 as a missing document. With a substatus, the container is missing or the replica is behind.
    if (substatus) throw errorOf({ code: 404, substatus })
    return undefined
  }

  /** @param values - The parameters, by their names without `@`. Those that `query` does not name are left out. */
  async *pages<Row>(query: string, values: Readonly<Record<string, unknown>>): AsyncGenerator<readonly Row[]> {
    const { reading } = await this.#account.layout()
    const parameters = [...new Set(query.match(/@\w+/g))].map((name) => ({ name, value: values[name.slice(1)] }))
    const options = { ...reading, partitionKey: this.key, maxItemCount: PAGE_ITEMS, bypassIntegratedCache: true }
    const iterator: CosmosQuery = this.#container.items.query({ query, parameters }, options)
    // A page may be empty although more follow.
    while (iterator.hasMoreResults()) yield ((await this.#ask(() => iterator.fetchNext())).resources ?? []) as Row[]
  }

  async query<Row>(query: string, values: Readonly<Record<string, unknown>> = {}): Promise<Row[]> {
    const rows: Row[] = []
    for await (const page of this.pages<Row>(query, values)) rows.push(...page)
    return rows
  }

  /** @throws if the service has refused the batch as a whole. */
  async batch(writes: readonly Write[]): Promise<BatchEnd> {
    await this.#account.layout()
    for (let sends = 1; ; sends += 1) {
      const end = await this.#send(writes)
      if ('kind' in end) return end
      if (!isCertain(end.status)) return { kind: 'unknown', error: errorOf(end.status, end.cause) }
      // A full partition of `own` stops the whole consumer or relay.
      if (isPartitionFull(end.status) && this.#container !== this.#account.own) throw partitionIsFull(end.cause)
      const mayRepeat = end.status.code === 449 || (end.status.code === 429 && end.cause === undefined)
      if (!mayRepeat || sends === SENDS_MAX) throw this.#errorOf(end.status, end.cause)
      await pause(backoffMs(sends, AGAIN))
    }
  }

  /** Makes later reads see the writes of other processes. The response to a failed write has the newest session token. */
  async catchUp(): Promise<void> {
    if ((await this.#account.layout()).reading.consistencyLevel === 'Strong') return
    await this.swap([{ operationType: 'Delete', id: `${ID_PREFIX}none` }])
  }

  /** Compare-and-set. @returns The new etags, or the index of the write that met another state. @throws after a lost answer. */
  async swap(writes: readonly Write[]): Promise<readonly string[] | number> {
    const end = await this.batch(writes)
    if (end.kind === 'done') return end.etags
    if (end.kind === 'unknown') throw end.error
    if (isRace(end.code)) return end.index
    throw errorOf(end)
  }

  #ask<Response extends object>(send: (options: { abortSignal: AbortSignal }) => Promise<Response>): Promise<Response> {
    return this.#account.call(send).catch((error: unknown) => Promise.reject(this.#errorOf(statusOf(error), error)))
  }

  /** A 429 does not say how far it reaches. All messages need `own`, so there it is an outage. */
  #errorOf(status: Status, cause: unknown): Error {
    const error = errorOf(status, cause)
    return mayBeThrottled(status, cause) && this.#container !== this.#account.own ? ofThrottledPartition(error) : error
  }

  async #send(writes: readonly Write[]): Promise<BatchEnd | { readonly status: Status; readonly cause?: unknown }> {
    try {
      const { result = [] } = await this.#account.call((options) =>
        this.#container.items.batch(writes.map(operationOf), this.key, {
          ...options,
          contentResponseOnWriteEnabled: false,
        }),
      )
      if (result.length === writes.length && result.every(({ statusCode }) => statusCode < 300)) {
        return { kind: 'done', etags: result.map(({ eTag = NO_ETAG }) => eTag) }
      }
      const index = result.findIndex(({ statusCode }) => statusCode >= 400 && statusCode !== FAILED_DEPENDENCY)
      const { statusCode: code, subStatusCode } = result[index] ?? {}
      if (code !== undefined && (isRace(code) || code === 400 || code === 413)) return { kind: 'refused', index, code }
      // Key, role and firewall refuse a request as a whole, so a 403 of one write is about the partition's size.
      return { status: { code, substatus: subStatusCode ?? (code === 403 ? PARTITION_FULL : undefined) } }
    } catch (cause) {
      const status = statusOf(cause)
      // The documentation does not say whether a batch of one write fails with 207 or with the status of that write.
      const { code = 0, substatus } = status
      if (writes.length === 1 && isRace(code) && !substatus) return { kind: 'refused', index: 0, code }
      return { status, cause }
    }
  }
}

export function isRace(code: number): boolean {
  return code === 404 || code === 409 || code === 412
}

/** Creates the document, or replaces the version of it that was read. */
export function put(document: Body, etag: string | undefined): Write {
  const write = { id: document.id, resourceBody: document }
  return etag === undefined
    ? { operationType: 'Create', ...write }
    : { operationType: 'Replace', ...write, ifMatch: etag }
}

/** Sets the members of `members` below `path`. */
export function set(id: string, path: string, members: object, etag?: string): Write {
  const operations = Object.entries(members).map(([name, value]) => ({ op: 'set', path: `${path}/${name}`, value }))
  return { operationType: 'Patch', id, resourceBody: { operations }, ifMatch: etag }
}

/** A new document has its id only in its body. */
function operationOf({ id, ...write }: Write): object {
  return write.operationType === 'Create' || write.operationType === 'Upsert' ? write : { id, ...write }
}
