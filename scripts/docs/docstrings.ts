/**
 * The examples in docstrings, as programs that are type-checked against the built package.
 *
 * A docstring shows a call and leaves out the imports and the application around it. SURROUNDINGS holds those for each
 * file; a new example needs an entry there.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

/** An application with a database, as most examples assume it. */
export const APPLICATION = `
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })`

const EXPRESS_USER = `
declare global { namespace Express { interface Request { user: { tenantId: string } } } }`

const SURROUNDINGS: Readonly<Record<string, string>> = {
  'src/once/once-type.ts': APPLICATION,
  'src/admin/admin-type.ts': `${APPLICATION}
declare const id: string`,
  'src/once/create-once.ts': `
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
const pool = new pg.Pool()`,
  'src/adapters/brokers/kafka/index.ts': `
import { kafka, kafkaTopic } from 'effectively-once/kafka'
import { Kafka } from 'kafkajs'`,
  'src/adapters/brokers/rabbitmq/index.ts': `
import amqp from 'amqplib'
import { quorumQueue, rabbitmq, rabbitmqQueue, topicExchange } from 'effectively-once/rabbitmq'
declare const url: string`,
  'src/adapters/brokers/sqs/index.ts': `
import { SNS } from '@aws-sdk/client-sns'
import { SQS } from '@aws-sdk/client-sqs'
import { sns, sqs, sqsQueue } from 'effectively-once/sqs'
declare const queueUrl: string
declare const topicArn: string`,
  'src/adapters/brokers/service-bus/index.ts': `
import type { ServiceBusClient } from '@azure/service-bus'
import { serviceBus, serviceBusQueue } from 'effectively-once/service-bus'
declare const client: ServiceBusClient`,
  'tools/conformance/broker/index.ts': `
import { type BrokerHarness, brokerConformance } from 'effectively-once/testing'
import { test } from 'vitest'
declare const harness: BrokerHarness`,
  'src/client/operation.ts': `
import { createOperation, memoryStorage } from 'effectively-once/client'
const storage = memoryStorage()`,
  'tools/drill/runner/in-tests.ts': `import { assertPassed, drill } from 'effectively-once/testing'`,
  'src/fingerprint/canonical-value.ts': `import { canonicalJson } from 'effectively-once'`,
  'src/fingerprint/fingerprint.ts': `import { fingerprint } from 'effectively-once'`,
  'src/fingerprint/request.ts': `
import type { IncomingMessage } from 'node:http'
import { requestFingerprint } from 'effectively-once'
declare const req: IncomingMessage & { method: string; url: string }
declare const rawBody: Uint8Array`,
  'src/adapters/otel/index.ts': `${APPLICATION}
import * as api from '@opentelemetry/api'
import { openTelemetry } from 'effectively-once/otel'`,
  'src/adapters/frameworks/express/index.ts': `${APPLICATION}${EXPRESS_USER}
import express from 'express'
import { idempotency, onceOf } from 'effectively-once/express'
const app = express()`,
  'src/adapters/frameworks/fastify/index.ts': `${APPLICATION}
import Fastify from 'fastify'
import { idempotency, onceOf } from 'effectively-once/fastify'
const app = Fastify()
const tenantOf = () => 'acme'`,
  'src/adapters/frameworks/fastify/plugin.ts': `${APPLICATION}
import Fastify, { type FastifyRequest } from 'fastify'
import { idempotencyPlugin } from 'effectively-once/fastify/plugin'
const app = Fastify()
declare function placeOrder(): Promise<object>`,
  'src/adapters/frameworks/fetch/index.ts': `${APPLICATION}
import { idempotency } from 'effectively-once/fetch'
const tenantOf = () => 'acme'`,
  'src/adapters/frameworks/hono/index.ts': `${APPLICATION}
import { type Context, Hono } from 'hono'
import { idempotency, onceOf } from 'effectively-once/hono'
type Env = { Variables: { tenant: string } }
const app = new Hono<Env>()`,
  'src/adapters/frameworks/hono/streaming.ts': `${APPLICATION}
import { Hono } from 'hono'
import { idempotency, streamText } from 'effectively-once/hono'
const app = new Hono()
const scope = () => 'acme'`,
  // Stands for @types/koa, which needs skipLibCheck. test/adapters/frameworks/plugins uses the real types.
  'src/adapters/frameworks/koa/index.ts': `${APPLICATION}
import { idempotency, type KoaContext, onceOf } from 'effectively-once/koa'
declare namespace Koa {
  interface Context extends KoaContext { state: { tenant: string }; status: number; body: unknown }
  type Middleware = (ctx: Context, next: () => Promise<unknown>) => unknown
}
declare const router: { post(path: string, ...middleware: Koa.Middleware[]): void }`,
  'src/adapters/frameworks/nestjs/decorators.ts': `
import { Controller, Post, Req } from '@nestjs/common'
import { Idempotent, type NestRequest } from 'effectively-once/nestjs'`,
  'src/adapters/frameworks/node/index.ts': `${APPLICATION}
import http from 'node:http'
import { idempotency } from 'effectively-once/node'
const tenantOf = () => 'acme'`,
  'src/domain/inbox/unprocessable.ts': `
import { type ReceivedMessage, unprocessable } from 'effectively-once'
declare const message: ReceivedMessage
declare function isOrder(body: unknown): boolean`,
  'src/adapters/ledger/if-newer.ts': `
import pg from 'pg'
import { ifNewer } from 'effectively-once/ledger'
declare const tx: pg.PoolClient, sku: string`,
  'src/adapters/ledger/ledger.ts': `
import pg from 'pg'
import { createLedger } from 'effectively-once/ledger'
const pool = new pg.Pool()`,
  'src/domain/operation/rejected.ts': `${APPLICATION}
import { rejected } from 'effectively-once'
declare const order: { customer: string; amount: number }, limit: number, key: string`,
  'src/domain/outbox/buffer.ts': `
import type { Outbox } from 'effectively-once'
declare const outbox: Outbox, order: { id: string }`,
  'src/adapters/stores/postgres-js/index.ts': `
import postgres from 'postgres'
import { createOnce } from 'effectively-once'
import { guardedSql, postgresJs } from 'effectively-once/postgres-js'
declare const url: string`,
  'tools/console/index.ts': `${APPLICATION}
import type { Express, Request } from 'express'
import { operatorConsole } from 'effectively-once/console'
declare global { namespace Express { interface Request { staff?: { email: string } } } }
declare const app: Express`,
  'src/adapters/stores/pglite/index.ts': `
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'`,
  'src/adapters/stores/mongodb/index.ts': `
import { MongoClient } from 'mongodb'
import { mongodb } from 'effectively-once/mongodb'
declare const client: MongoClient`,
  'src/adapters/stores/mongodb/transaction/mongoose.ts': `
import mongoose from 'mongoose'
import { joinMongoose, mongodb } from 'effectively-once/mongodb'`,
  'src/adapters/stores/cosmos/index.ts': `
import { ChangeFeedStartFrom, type Database } from '@azure/cosmos'
import { cosmos } from 'effectively-once/cosmos'
declare const database: Database`,
  'src/adapters/runners/bullmq/index.ts': `${APPLICATION}
import { type Job, Worker } from 'bullmq'
import { processor } from 'effectively-once/bullmq'
const connection = { host: '127.0.0.1' }`,
  'src/adapters/runners/graphile-worker/index.ts': `${APPLICATION}
import { type AtomicHandler, task, type TaskJob } from 'effectively-once/graphile-worker'
declare const createInvoice: AtomicHandler<pg.PoolClient, TaskJob<{ orderId: string }>, void>
declare function report(job: unknown, poison: unknown): void`,
  'src/adapters/runners/pg-boss/index.ts': `${APPLICATION}
import { type Job, PgBoss } from 'pg-boss'
import { workHandler } from 'effectively-once/pg-boss'
const boss = new PgBoss(connectionString)`,
  'src/adapters/stores/postgres/operation/dedupe-by-unique-constraint.ts': `
import type { Response } from 'express'
import pg from 'pg'
import { madeOrExisting } from 'effectively-once/postgres'
declare const tx: pg.PoolClient, res: Response, merchantId: string, clientOrderId: string
declare const INSERT: string, SELECT: string`,
  'src/adapters/stores/postgres/guarded/guarded-pool.ts': `
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { guardedPool, postgres } from 'effectively-once/postgres'
declare const connectionString: string`,
  'src/domain/transaction/outside.ts': `
import pg from 'pg'
import { outside } from 'effectively-once'
import { guardedPool } from 'effectively-once/postgres'
declare const connectionString: string, email: string`,
  'src/adapters/stores/postgres/index.ts': `
import pg from 'pg'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string`,
  'tools/testing/pass-time.ts': `${APPLICATION}
import { ageKeys, passTime } from 'effectively-once/testing'`,
  'tools/explore/explore.ts': `${APPLICATION}
import { explore, fakeProvider } from 'effectively-once/testing'
const shop = { once, booking: once.define('seat.book', { handler: (_op, seat: string) => seat }) }
declare const openShop: (pool: pg.Pool, url: string) => typeof shop, books: () => void
declare const job: { scope: string; key: string }, payload: string`,
  'tools/testing/reset.ts': `${APPLICATION}
import { resetData } from 'effectively-once/testing'`,
  'tools/testing/provider/fake-provider.ts': `
import assert from 'node:assert/strict'
import { fakeProvider } from 'effectively-once/testing'`,
}

/** The examples of all docstrings in `src` and `tools`, written as modules below `folder`, which must be inside the package. */
export function writeDocstringExamples(folder: string): readonly { readonly name: string; readonly file: string }[] {
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  const sources = ['src', 'tools']
    .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) => join(folder, path)))
    .filter((path) => path.endsWith('.ts'))
  return sources.sort().flatMap((path) =>
    examplesIn(readFileSync(path, 'utf8')).map(({ line, code }) => {
      const name = `${path}:${line}`
      const surroundings = SURROUNDINGS[path]
      if (surroundings === undefined)
        throw new Error(`${name}: add the imports of this example to scripts/docs/docstrings.ts`)
      const file = resolve(folder, `${name.replaceAll(/[^a-zA-Z0-9]+/g, '-')}.ts`)
      writeFileSync(file, `${surroundings}\n${code}\nexport {}\n`)
      return { name, file }
    }),
  )
}

/** The text after each `@example`, up to the next tag or the end of the comment, without the comment's stars and fences. */
export function examplesIn(source: string): readonly { readonly line: number; readonly code: string }[] {
  const found = source.matchAll(/^ *\* @example\n((?: *\*(?!\/)(?! @(?:module|see|param|returns|throws)).*\n)+)/gm)
  return [...found].map(({ index, 1: text = '' }) => ({
    line: source.slice(0, index).split('\n').length,
    code: text.replaceAll(/^ *\* ?/gm, '').replaceAll(/^```.*$/gm, ''),
  }))
}
