/**
 * A stand-in for Cosmos DB's REST API, for the real `@azure/cosmos`. It follows the documentation and the client's source,
 * and was never compared with the service. It listens on 127.0.0.1 and does not check signatures.
 */
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { BYTES_MAX, Container, type Json, type Operation, type Settings } from './container.ts'
import { runQuery } from './query.ts'
import { Throughput } from './throughput.ts'

export interface Request {
  readonly kind: 'settings' | 'ranges' | 'plan' | 'read' | 'write' | 'batch' | 'query' | 'feed'
  readonly method: string
  readonly database: string | undefined
  readonly container: string | undefined
  readonly id: string | undefined
  readonly headers: IncomingHttpHeaders
  readonly body: unknown
}

export interface Reply {
  readonly status: number
  readonly body?: unknown
  readonly headers?: Readonly<Record<string, string | number>>
}

/** Replaces the answer. `apply` carries the request out, now or later; `stale` reads ignore the session token. */
export type Fault = (
  apply: (options?: { stale: true }) => Reply,
  request: Request,
) => Reply | 'cut' | Promise<Reply | 'cut'>

export function failure(status: number, substatus = 0): Reply {
  const headers = { 'x-ms-substatus': substatus, ...(status === 429 && { 'x-ms-retry-after-ms': 1 }) }
  return { status, body: { code: String(status), message: `The stand-in answers ${status}.` }, headers }
}

const LEVELS = ['Eventual', 'ConsistentPrefix', 'Session', 'BoundedStaleness', 'Strong']
/** The service may end a page anywhere. */
const PAGE_ITEMS_MAX = 150
const POINT_WRITES: Readonly<Record<string, string>> = {
  POST: 'Create',
  PUT: 'Replace',
  PATCH: 'Patch',
  DELETE: 'Delete',
}

export class CosmosStandIn {
  endpoint = ''
  readonly account = { consistency: 'Session', hasSeveralWriteRegions: false }
  /** How far its clock is ahead of this process. */
  aheadMs = 0
  /** Unlike the service it then dates its responses to the millisecond, for tests that move the clock by such steps. */
  hasExactDate = false
  /** Each answer takes this long. */
  delayMs = 0
  /** Of each container. A new one has 400 in the service. */
  readonly throughput: Throughput = new Throughput()
  /** Every request that was carried out. */
  readonly log: (Request & { readonly reply: Reply })[] = []
  readonly #containers = new Map<string, Container>()
  readonly #faults: { readonly matches: (request: Request) => boolean; readonly fault: Fault }[] = []
  readonly #server = createServer((incoming, response) => {
    const answer = async () => {
      const bytes = Buffer.concat(await incoming.toArray())
      const request = requestOf(incoming.method ?? '', incoming.url ?? '', incoming.headers, bytes)
      const reply = bytes.length > BYTES_MAX ? failure(413) : await this.#answer(request)
      if (this.delayMs > 0) await sleep(this.delayMs)
      if (reply === 'cut') return void incoming.socket.destroy()
      const headers = {
        'content-type': 'application/json',
        date: new Date(this.nowMs())[this.hasExactDate ? 'toISOString' : 'toUTCString'](),
        ...reply.headers,
      }
      response.writeHead(reply.status, headers).end(JSON.stringify(reply.body))
    }
    answer().catch(() => incoming.socket.destroy())
  })

  static async start(): Promise<CosmosStandIn> {
    const standIn = new CosmosStandIn()
    // A client that reuses a connection just as it times out would meet a fault that no test has made.
    standIn.#server.keepAliveTimeout = 0
    await once(standIn.#server.listen(0, '127.0.0.1'), 'listening')
    standIn.endpoint = `http://127.0.0.1:${(standIn.#server.address() as AddressInfo).port}`
    return standIn
  }

  nowMs(): number {
    return Date.now() + this.aheadMs
  }

  container({ id, database }: { readonly id: string; readonly database: { readonly id: string } }): Container {
    const container = this.#containers.get(`${database.id}/${id}`)
    if (container === undefined) throw new Error(`no container ${id}`)
    return container
  }

  /** Each fault takes one of the next requests that match. */
  next(matches: (request: Request) => boolean, ...faults: Fault[]): void {
    this.#faults.push(...faults.map((fault) => ({ matches, fault })))
  }

  /** Faults that no request has met yet. */
  get armed(): number {
    return this.#faults.length
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  #answer(request: Request): ReturnType<Fault> {
    const apply = (options?: { stale: true }) => {
      const reply = this.#apply(request, options?.stale === true)
      this.log.push({ ...request, reply })
      return reply
    }
    const index = this.#faults.findIndex(({ matches }) => matches(request))
    return index === -1 ? apply() : (this.#faults.splice(index, 1)[0]?.fault(apply, request) ?? 'cut')
  }

  #apply(request: Request, isStale: boolean): Reply {
    const { kind, headers } = request
    if (headers.authorization === undefined) return failure(401)
    if (kind === 'settings') return this.#settings(request)
    const container = this.#containers.get(`${request.database}/${request.container}`)
    if (container === undefined) return failure(404, 1003)
    // The client asks for a plan beside each query, and needs none for one partition.
    if (kind === 'plan') return failure(400)
    if (kind === 'ranges') return { status: 200, body: { PartitionKeyRanges: container.ranges } }
    const level = String(headers['x-ms-consistency-level'] ?? this.account.consistency)
    if (LEVELS.indexOf(level) > LEVELS.indexOf(this.account.consistency)) return failure(400)
    const key = headers['x-ms-documentdb-partitionkey']
    const partition = key === undefined ? undefined : JSON.stringify([JSON.parse(String(key))].flat())
    const waitMs = this.throughput.waitMs(container, request)
    if (waitMs > 0) return { ...failure(429), headers: { 'x-ms-substatus': 3200, 'x-ms-retry-after-ms': waitMs } }
    const reply = this.#carryOut(container, partition, request, isStale ? 'Eventual' : level)
    this.throughput.charge(container, request, reply)
    return reply
  }

  #carryOut(container: Container, partition: string | undefined, request: Request, level: string): Reply {
    const { kind, headers } = request
    if (partition === undefined && kind !== 'feed' && kind !== 'query') return failure(400)
    // One count serves all ranges, so a query across them follows the token of any.
    const range =
      partition === undefined
        ? String(headers['x-ms-documentdb-partitionkeyrangeid'] ?? container.ranges[0]?.id)
        : container.rangeOf(partition)
    const session = new RegExp(`(?:^|,)${range}:-?\\d+#(\\d+)`).exec(String(headers['x-ms-session-token']))?.[1]
    const seen = level === 'Session' && kind !== 'feed' ? Number(session ?? 0) : 0
    const isWrite = partition !== undefined && (kind === 'batch' || kind === 'write')
    const readLsn = level === 'Strong' ? container.lsn : Math.max(container.replicaLsn ?? container.lsn, seen)
    const reply = isWrite
      ? write(container, partition, request)
      : kind === 'feed'
        ? feed(container, request, readLsn)
        : read(container, partition, request, readLsn)
    const token = `${range}:0#${isWrite ? container.lsn : readLsn}`
    return { ...reply, headers: { ...reply.headers, 'x-ms-session-token': token, 'x-ms-content-path': container.rid } }
  }

  #settings({ method, database, container: name, body }: Request): Reply {
    if (database === undefined && method === 'GET') {
      const regions = [{ name: 'here', databaseAccountEndpoint: `${this.endpoint}/` }]
      const account = {
        id: 'stand-in',
        writableLocations: regions,
        readableLocations: regions,
        enableMultipleWriteLocations: this.account.hasSeveralWriteRegions,
        userConsistencyPolicy: { defaultConsistencyLevel: this.account.consistency },
      }
      return { status: 200, body: account }
    }
    // Every database exists.
    if (database === undefined) return { status: 201, body }
    if (name === undefined && method !== 'POST')
      return method === 'GET' ? { status: 200, body: { id: database } } : { status: 204 }
    const path = `${database}/${name ?? (body as Settings).id}`
    if (method === 'POST') {
      if (this.#containers.has(path)) return failure(409)
      this.#containers.set(path, new Container(body as Settings, () => this.nowMs()))
    }
    const container = this.#containers.get(path)
    if (container === undefined) return failure(404)
    if (method === 'DELETE' && this.#containers.delete(path)) return { status: 204 }
    return { status: method === 'POST' ? 201 : 200, body: { ...container.settings, _rid: container.rid } }
  }
}

function requestOf(method: string, url: string, headers: IncomingHttpHeaders, bytes: Buffer): Request {
  const [, database, , container, part, id] = (url.split('?')[0] ?? '')
    .split('/')
    .filter(Boolean)
    .map(decodeURIComponent)
  const kinds: [boolean, Request['kind']][] = [
    [part === undefined, 'settings'],
    [part === 'pkranges', 'ranges'],
    ['x-ms-cosmos-is-query-plan-request' in headers, 'plan'],
    ['x-ms-cosmos-is-batch-request' in headers, 'batch'],
    ['x-ms-documentdb-isquery' in headers, 'query'],
    ['a-im' in headers, 'feed'],
    [method === 'GET', 'read'],
  ]
  const kind = kinds.find(([is]) => is)?.[1] ?? 'write'
  return {
    kind,
    method,
    database,
    container,
    id,
    headers,
    body: bytes.length > 0 ? JSON.parse(String(bytes)) : undefined,
  }
}

function write(container: Container, partition: string, { kind, method, id, headers, body }: Request): Reply {
  const types = kind === 'batch' ? (body as Operation[]).map((one) => one.operationType) : [POINT_WRITES[method]]
  if (types.some((type) => type !== 'Delete') && container.isFull(partition)) return failure(403, 1014)
  if (kind === 'batch') {
    const operations = body as Operation[]
    if (operations.length === 0 || operations.length > 100 || headers['x-ms-cosmos-batch-atomic'] !== 'true')
      return failure(400)
    const results = container.batch(partition, operations)
    const isMinimal = headers['prefer'] === 'return=minimal'
    return {
      status: results.every(({ statusCode }) => statusCode < 400) ? 200 : 207,
      body: results.map((result) => (isMinimal ? { ...result, resourceBody: undefined } : result)),
    }
  }
  const operationType = 'x-ms-documentdb-is-upsert' in headers ? 'Upsert' : (POINT_WRITES[method] ?? '')
  const [result] = container.batch(partition, [
    { operationType, id, resourceBody: body as Json, ifMatch: headers['if-match'] },
  ])
  const { statusCode = 500, resourceBody, eTag = '' } = result ?? {}
  return statusCode >= 400 ? failure(statusCode) : { status: statusCode, body: resourceBody, headers: { etag: eTag } }
}

function read(container: Container, partition: string | undefined, request: Request, lsn: number): Reply {
  const { kind, id = '', headers, body } = request
  if (kind === 'read') {
    const document = container.get(partition ?? '', id, lsn)
    return document === undefined ? failure(404) : { status: 200, body: document, headers: { etag: document._etag } }
  }
  const { query, parameters = [] } = body as { query: string; parameters?: Json[] }
  // Later pages show the state of the first, because the stand-in counts documents where the service keeps a place.
  const [from = 0, firstLsn = lsn] = String(headers['x-ms-continuation'] ?? 0)
    .split(':')
    .map(Number)
  const to = from + Math.min(PAGE_ITEMS_MAX, Number(headers['x-ms-max-item-count'] ?? 100))
  try {
    const found = runQuery(query, parameters, container.documents(partition, firstLsn))
    const more = to < found.length ? { 'x-ms-continuation': `${to}:${firstLsn}` } : {}
    return { status: 200, body: { Documents: found.slice(from, to) }, headers: more }
  } catch (error) {
    return { status: 400, body: { code: 'BadRequest', message: String(error) } }
  }
}

function feed(container: Container, { headers }: Request, lsn: number): Reply {
  const range = String(headers['x-ms-documentdb-partitionkeyrangeid'])
  if (!container.ranges.some(({ id }) => id === range)) return failure(410, 1002)
  const position = headers['if-none-match']?.replaceAll('"', '') ?? '0'
  const from = position === '*' ? lsn : Number(position)
  const documents = container.changes(range, from, Number(headers['x-ms-max-item-count'] ?? 100), lsn)
  const last = documents.at(-1)
  if (last === undefined) return { status: 304, headers: { etag: `"${Math.max(from, lsn)}"` } }
  return { status: 200, body: { Documents: documents }, headers: { etag: `"${last._lsn}"` } }
}
