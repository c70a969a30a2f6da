/**
 * Guards: two other ways to guard a Fastify route, around the same insert. Both replay a response, refuse another body
 * under a used key, and start no handler for a duplicate.
 *
 * @module
 */

import { createHash } from 'node:crypto'
import { createRequire } from 'node:module'
import type { FastifyInstance } from 'fastify'
import type pg from 'pg'
import { bareTransaction, orderInsert } from '../database.ts'

/** The index serves the purge that every such table needs. */
export const KEYS_TABLE = `
  create table request_keys (tenant text, key text, request_hash bytea not null, status smallint, response jsonb,
    created_at timestamptz not null default now(), primary key (tenant, key));
  create index on request_keys (created_at)`

const CLAIM = {
  name: 'key_claim',
  text: 'insert into request_keys (tenant, key, request_hash) values ($1, $2, $3) on conflict do nothing',
}
const STORE = {
  name: 'key_store',
  text: 'update request_keys set status = $3, response = $4 where tenant = $1 and key = $2',
}
const READ = {
  name: 'key_read',
  text: 'select request_hash, status, response from request_keys where tenant = $1 and key = $2',
}

interface Answer {
  readonly status: number
  readonly body: unknown
}

/** The parts of the Redis guard that are called; its own types do not compile with ours. */
interface RedisGuard {
  onRequest(request: object): Promise<{ readonly body: unknown } | undefined>
  onResponse(request: object, response: object): Promise<void>
}
interface RedisStorage {
  connect(): Promise<void>
}

/** Adds the routes `/table` and `/redis`. */
export async function addOtherGuards(app: FastifyInstance, pool: pg.Pool, redisUrl: string): Promise<void> {
  const insert = async (tx: pg.PoolClient) => ({ orderId: String((await tx.query(orderInsert('c-7'))).rows[0].id) })
  app.post('/table', async (request, reply) => {
    const { status, body } = await withTable(pool, String(request.headers['idempotency-key']), request.body, insert)
    return reply.code(status).send(body)
  })
  const guard = await redisGuard(redisUrl)
  app.post('/redis', async ({ headers, url, method, body }, reply) => {
    const request = { headers, path: url, method, body }
    const stored = await guard.onRequest(request)
    if (stored !== undefined) return reply.code(201).send(stored.body)
    const response = { body: { orderId: String(await bareTransaction(pool)) } }
    await guard.onResponse(request, response)
    return reply.code(201).send(response.body)
  })
}

/** Key, work and response commit together. A concurrent duplicate waits in the claim, and holds its connection. */
export async function withTable(
  pool: pg.Pool,
  key: string,
  request: unknown,
  work: (tx: pg.PoolClient) => Promise<object>,
): Promise<Answer> {
  const id = ['acme', key]
  const hash = createHash('sha256').update(JSON.stringify(request)).digest()
  const client = await pool.connect()
  try {
    await client.query('begin')
    let answer: Answer
    if ((await client.query({ ...CLAIM, values: [...id, hash] })).rowCount === 1) {
      answer = { status: 201, body: await work(client) }
      await client.query({ ...STORE, values: [...id, answer.status, answer.body] })
    } else {
      const [row] = (await client.query({ ...READ, values: id })).rows
      answer = hash.equals(row.request_hash) ? { status: row.status, body: row.response } : { status: 422, body: {} }
    }
    await client.query('commit')
    client.release()
    return answer
  } catch (error) {
    client.release(true)
    throw error
  }
}

async function redisGuard(url: string): Promise<RedisGuard> {
  const require = createRequire(new URL('../peers/', import.meta.url))
  const core = require('@node-idempotency/core') as { Idempotency: new (storage: RedisStorage) => RedisGuard }
  const { RedisStorageAdapter } = require('@node-idempotency/storage-adapter-redis') as {
    RedisStorageAdapter: new (options: { url: string }) => RedisStorage
  }
  const storage = new RedisStorageAdapter({ url })
  await storage.connect()
  return new core.Idempotency(storage)
}
