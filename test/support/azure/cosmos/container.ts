/**
 * One container of the stand-in: documents with their versions, atomic batches, time to live, ranges and the change feed.
 * Sources: the articles transactional-batch, time-to-live, unique-keys, change-feed-modes, partial-document-update and
 * concepts-limits of learn.microsoft.com/azure/cosmos-db.
 */
import { createHash, randomBytes, randomUUID } from 'node:crypto'

export type Json = Record<string, unknown>
export type Document = Json & { id: string; _etag: string; _ts: number }

export interface Settings {
  readonly id: string
  readonly partitionKey: { readonly paths: readonly string[]; readonly version?: number }
  readonly defaultTtl?: number
  readonly uniqueKeyPolicy?: { readonly uniqueKeys: readonly { readonly paths: readonly string[] }[] }
}

export interface Operation {
  readonly operationType: string
  readonly id?: string | undefined
  readonly resourceBody?: Json | undefined
  readonly ifMatch?: string | undefined
}

export interface Result {
  readonly statusCode: number
  readonly resourceBody?: Document
  readonly eTag?: string
}

interface Version {
  readonly lsn: number
  readonly document: Document | undefined
}

export const BYTES_MAX: number = 2 * 1_024 * 1_024

export class Container {
  readonly settings: Settings
  /** Eight bytes, or the client ignores session tokens. */
  readonly rid: string = randomBytes(8).toString('base64').replaceAll('/', '-')
  ranges: { id: string; minInclusive: string; maxExclusive: string; parents: string[] }[] = [
    { id: '0', minInclusive: '', maxExclusive: '55', parents: [] },
    { id: '1', minInclusive: '55', maxExclusive: 'AA', parents: [] },
    { id: '2', minInclusive: 'AA', maxExclusive: 'FF', parents: [] },
  ]
  /** The number of the latest batch. The service counts for each range; one count gives the same order. */
  lsn = 0
  /** If set, the replica that serves reads has only the batches up to this one. */
  replicaLsn: number | undefined
  /** The service has 20 GB. A partition that has reached it takes only deletes. */
  partitionBytesMax: number = Number.POSITIVE_INFINITY
  readonly #partitions = new Map<string, Map<string, Version[]>>()
  readonly #nowMs: () => number
  #nextRange = 3

  constructor(settings: Settings, nowMs: () => number) {
    this.settings = settings
    this.#nowMs = nowMs
  }

  /** The live documents of one partition or of all, as they were after the batch `lsn`. */
  documents(partition?: string, lsn: number = this.lsn): Document[] {
    const keys = partition === undefined ? [...this.#partitions.keys()] : [partition]
    return keys.flatMap((key) =>
      [...(this.#partitions.get(key)?.keys() ?? [])].flatMap((id) => this.get(key, id, lsn) ?? []),
    )
  }

  get(partition: string, id: string, lsn: number = this.lsn): Document | undefined {
    const document = this.#version(partition, id, lsn)?.document
    if (document === undefined || this.settings.defaultTtl === undefined) return document
    const ttl = (document['ttl'] as number | undefined) ?? this.settings.defaultTtl
    return ttl === -1 || (document._ts + ttl) * 1_000 > this.#nowMs() ? document : undefined
  }

  /** All or nothing. If an operation fails, the others report 424. */
  batch(partition: string, operations: readonly Operation[]): Result[] {
    const staged = new Map<string, Document | undefined>()
    const results: Result[] = []
    for (const operation of operations) {
      const result = this.#apply(partition, operation, staged)
      if (result.statusCode >= 400)
        return operations.map((_, at) => (at === results.length ? result : { statusCode: 424 }))
      results.push(result)
    }
    if (staged.size > 0) this.lsn += 1
    const documents = this.#partitions.get(partition) ?? new Map<string, Version[]>()
    this.#partitions.set(partition, documents)
    for (const [id, document] of staged) documents.set(id, [...(documents.get(id) ?? []), { lsn: this.lsn, document }])
    return results
  }

  /** Documents of the application from before the package, in seven partitions. */
  addOld(count: number): void {
    const member = this.settings.partitionKey.paths[0]?.slice(1) ?? ''
    for (let n = 0; n < count; n += 1) {
      const key = `old-${n % 7}`
      this.batch(JSON.stringify([key]), [{ operationType: 'Create', resourceBody: { id: `old-${n}`, [member]: key } }])
    }
  }

  isFull(partition: string): boolean {
    const { partitionBytesMax } = this
    return Number.isFinite(partitionBytesMax) && JSON.stringify(this.documents(partition)).length >= partitionBytesMax
  }

  /** The latest version of each document that has changed after `from`. A page never ends inside a batch. */
  changes(rangeId: string, from: number, count: number, lsn: number): (Document & { _lsn: number })[] {
    const all = [...this.#partitions]
      .filter(([partition]) => this.rangeOf(partition) === rangeId)
      .flatMap(([partition, documents]) =>
        [...documents.keys()].flatMap((id) => {
          const [document, _lsn = 0] = [this.get(partition, id, lsn), this.#version(partition, id, lsn)?.lsn]
          return document !== undefined && _lsn > from ? [{ ...document, _lsn }] : []
        }),
      )
      // No order is promised inside a batch.
      .reverse()
      .sort((one, other) => one._lsn - other._lsn)
    return all.filter(({ _lsn }) => _lsn <= (all[count - 1]?._lsn ?? lsn))
  }

  rangeOf(partition: string): string {
    const point = (createHash('sha256').update(partition).digest().readUInt16BE() % 0xff00).toString(16).toUpperCase()
    return this.ranges.findLast(({ minInclusive }) => minInclusive <= point.padStart(4, '0'))?.id ?? ''
  }

  /** Replaces each range with two. */
  split(): void {
    this.ranges = this.ranges.flatMap(({ id, minInclusive, maxExclusive, parents }) => {
      const half = (Number.parseInt(minInclusive || '0', 16) + Number.parseInt(maxExclusive, 16)) >> 1
      const middle = half.toString(16).toUpperCase().padStart(2, '0')
      return [
        { id: String(this.#nextRange++), minInclusive, maxExclusive: middle, parents: [...parents, id] },
        { id: String(this.#nextRange++), minInclusive: middle, maxExclusive, parents: [...parents, id] },
      ]
    })
  }

  #version(partition: string, id: string, lsn: number): Version | undefined {
    return this.#partitions
      .get(partition)
      ?.get(id)
      ?.findLast((version) => version.lsn <= lsn)
  }

  #apply(partition: string, operation: Operation, staged: Map<string, Document | undefined>): Result {
    const { operationType: type, resourceBody: body, ifMatch } = operation
    const id = String(operation.id ?? body?.['id'])
    const old = staged.has(id) ? staged.get(id) : this.get(partition, id)
    if (type === 'Create' && old !== undefined) return { statusCode: 409 }
    if (type !== 'Create' && type !== 'Upsert' && old === undefined) return { statusCode: 404 }
    if (old !== undefined && ifMatch !== undefined && old._etag !== ifMatch) return { statusCode: 412 }
    if (type === 'Read' && old !== undefined) return { statusCode: 200, resourceBody: old, eTag: old._etag }
    if (type === 'Delete') {
      staged.set(id, undefined)
      return { statusCode: 204 }
    }
    const next = type === 'Patch' ? patched(old ?? {}, body?.['operations'] as Json[]) : body
    if (next === undefined || next['id'] !== id || !this.#isValid(partition, id, next)) return { statusCode: 400 }
    if (Buffer.byteLength(JSON.stringify(next)) > BYTES_MAX) return { statusCode: 413 }
    if (this.#breaksUniqueKey(partition, id, next, staged)) return { statusCode: 409 }
    const document = { ...next, id, _etag: `"${randomUUID()}"`, _ts: Math.floor(this.#nowMs() / 1_000) }
    staged.set(id, document)
    return { statusCode: old === undefined ? 201 : 200, resourceBody: document, eTag: document._etag }
  }

  #isValid(partition: string, id: string, document: Json): boolean {
    const { paths, version } = this.settings.partitionKey
    const values = paths.map((path) => valueAt(document, path.split('/').slice(1)))
    const { ttl = -1 } = document
    return (
      JSON.stringify(values) === partition &&
      values.every((value) => Buffer.byteLength(String(value)) <= (version === 2 ? 2_048 : 101)) &&
      !/[/\\]/.test(id) &&
      Buffer.byteLength(id) <= 1_023 &&
      (ttl === -1 || (Number.isInteger(ttl) && Number(ttl) > 0 && Number(ttl) <= 2_147_483_647))
    )
  }

  /** A missing value counts as null. */
  #breaksUniqueKey(partition: string, id: string, document: Json, staged: Map<string, Document | undefined>): boolean {
    return (this.settings.uniqueKeyPolicy?.uniqueKeys ?? []).some(({ paths }) => {
      const keyOf = (one: Json) => JSON.stringify(paths.map((path) => valueAt(one, path.split('/').slice(1))))
      const others = [...this.documents(partition).filter((one) => !staged.has(one.id)), ...staged.values()]
      return others.some((other) => other !== undefined && other.id !== id && keyOf(other) === keyOf(document))
    })
  }
}

export function valueAt(document: unknown, names: readonly string[]): unknown {
  return names.reduce((value, name) => (value as Json | null | undefined)?.[name], document)
}

/** Undefined if the service would refuse the patch. */
function patched(old: Json, operations: readonly Json[]): Json | undefined {
  if (operations.length === 0 || operations.length > 10) return undefined
  const next = structuredClone(old)
  for (const operation of operations) {
    const { op, path, value } = operation
    const names = String(path).split('/').slice(1)
    const name = names.pop() ?? ''
    const parent = valueAt(next, names) as Json | null | undefined
    if (typeof parent !== 'object' || parent === null || (op !== 'remove' && !('value' in operation))) return undefined
    if ((op === 'replace' || op === 'remove') && !(name in parent)) return undefined
    if (Array.isArray(parent) && op === 'add') parent.splice(name === '-' ? parent.length : Number(name), 0, value)
    else if (Array.isArray(parent) && op === 'remove') parent.splice(Number(name), 1)
    else if (op === 'remove') delete parent[name]
    else parent[name] = op === 'incr' ? Number(parent[name] ?? 0) + Number(value) : value
  }
  return next
}
