/**
 * The blocks marked `ts fragment`, as programs that are type-checked against the built package.
 *
 * A fragment leaves out the imports and the names that its page has introduced. SURROUNDINGS holds those for each page.
 */
import { APPLICATION } from './docstrings.ts'

const HANDLER = `(op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>`

const SURROUNDINGS: Readonly<Record<string, string>> = {
  'docs/reference/fingerprint.md': `
import { idempotency } from 'effectively-once/express'
type Transfer = { from: string; to: string; cents: number; sentAt: string }
declare const scope: () => string, intent: (transfer: Transfer) => Omit<Transfer, 'sentAt'>`,
  'docs/operate/opentelemetry.md': `
import { openTelemetry } from 'effectively-once/otel'
import * as api from '@opentelemetry/api'`,
  'docs/operate/your-errors.md': `
declare const tracker: { captureException(error: unknown, context: { tags: Record<string, string> }): void }
declare const count: (event: string, name: string) => void`,
  'docs/reference/client.md': `
import { createOperation } from 'effectively-once/client'
declare const url: string, body: { cents: number }`,
  // The class stands for the client that Prisma generates. test/adapters/stores/postgres/libraries uses the real one.
  'docs/integrations/database-libraries.md': `
declare class PrismaClient {
  order: { create(args: { data: object }): Promise<{ id: string }> }
  $connect(): Promise<void>
  $queryRawUnsafe(query: string, ...values: unknown[]): Promise<unknown>
  $executeRawUnsafe(query: string, ...values: unknown[]): Promise<number>
  $transaction<T>(work: (tx: Omit<PrismaClient, '$connect' | '$transaction'>) => Promise<T>): Promise<T>
}
declare const prisma: PrismaClient, data: object
const confirmation = once.define('order.confirm', { key: (order: { id: string }) => order.id, handler: async () => {} })`,
  'docs/integrations/kafka.md': `
import { type KafkaClient, kafkaTopic } from 'effectively-once/kafka'
declare const client: KafkaClient, registry: { decode(bytes: Buffer): Promise<unknown> }, handle: () => void`,
  'docs/integrations/event-hubs.md': `
declare const source: import('effectively-once').Source, handle: () => void`,
  'docs/reference/messages.md': `
import { unprocessable } from 'effectively-once'
declare const registry: { typeOf(schemaId: number): Promise<{ fromBuffer(bytes: Buffer): unknown }> }`,
  'docs/reference/effects.md': `
declare const createCharge: (request: object) => Promise<{ id: string; status: string }>`,
  'docs/reference/http.md': `
import { HttpException } from '@nestjs/common'
import { idempotency } from 'effectively-once/express'
import { Idempotent } from 'effectively-once/nestjs'
declare const scope: () => string`,
  'docs/start/first-route.md': `
import { onceOf } from 'effectively-once/express'
import { joinPool } from 'effectively-once/postgres'
declare class PrismaPg { constructor(pool: pg.Pool) }
declare class PrismaClient { constructor(options: { adapter: PrismaPg }); $connect(): Promise<void> }
declare const req: import('express').Request, order: { id: number }
const sendReceipt = once.define('receipt.send', { handler: async () => {} })`,
  'docs/reference/guarded-pool.md': `
import { outside } from 'effectively-once/postgres'
declare const reason: string`,
  'docs/guides/schemas.md': `
import { z } from 'zod'
declare const sendInvoice: (op: unknown, cents: number, at: Date) => Promise<void>
declare const add: (tx: pg.PoolClient, cents: number) => Promise<void>`,
  'docs/guides/waits.md': `
import { type KeyedKind, type LiveOp, type RefundKind, rejected, type SignalName } from 'effectively-once'
declare const DAY: number, key: string, op: LiveOp<unknown>, expense: KeyedKind<unknown, null, null>
declare const refund: RefundKind, ship: () => Promise<void>, recall: () => Promise<void>
declare const trialEndsAt: string, reminder: KeyedKind<unknown, { expense: string; days: number }, null>`,
  'docs/reference/compensation.md': `
import type { EffectOptions, LiveOp } from 'effectively-once'
type Call = (of: string) => EffectOptions<string, { id: string }>
declare const op: LiveOp<unknown>, order: string, chargeOf: Call, refundOf: Call`,
  'docs/guides/testing.md': `
import { type ExploreOptions, explore, type FakeProvider } from 'effectively-once/testing'
type Shop = { once: object; onPaidWebhook(event: { id: string; payment: string }): Promise<void> }
declare const options: ExploreOptions<Shop, FakeProvider>, openNextShop: (pool: pg.Pool, url: string) => Shop`,
  'docs/reference/explore.md': `
import type { Finding } from 'effectively-once/testing'
declare const findings: readonly (Finding & { accept(): void })[]`,
  'docs/guides/children.md': `
import { type LiveOp, rejected } from 'effectively-once'
type Trip = { id: string; shares: { card: string }[] }
declare const DAY: number, id: string, op: LiveOp<unknown>, sendMail: (month: string) => Promise<void>
declare const readExport: (id: string) => Promise<{ status: string; url: string }>
const charge = once.define('charge', { handler: async (_op, share: { card: string }) => ({ id: share.card }) })
const refund = once.defineRefund('refund', { handler: async () => {} })
const report = once.define('report', { key: (month: string) => month, handler: async () => {} })`,
  'docs/guides/recipes.md': `
import type { SignalName } from 'effectively-once'
type Order = { id: string; isExpress: boolean }
type Cart = { id: string }
declare const DAY: number, sendReceipt: ${HANDLER}, remind: ${HANDLER}`,
  'docs/guides/deploys.md': `
declare const handler: ${HANDLER}, former: ${HANDLER}`,
  'docs/guides/compensation.md': `
type Upload = { id: string }
declare const releaseCredits: (tx: unknown, upload: Upload) => Promise<void>
declare const embeddingOf: (upload: Upload) => import('effectively-once').EffectOptions<string, number[]>`,
  'docs/guides/jobs.md': `
declare const sendInvoice: ${HANDLER}, checkOut: ${HANDLER}
type User = { id: number; company: string }
type Question = { id: string; tokens: number }
declare const key: (question: Question) => string
declare const user: User, sendMail: (user: User) => Promise<void>, handler: ${HANDLER}
const report = once.define('report.make', { key: ({ month }: { month: string; rows: number }) => month, handler })`,
  'docs/integrations/rabbitmq.md': `
import amqp from 'amqplib'
declare const urls: string[]`,
  'docs/integrations/cosmos.md': `
import { cosmos } from 'effectively-once/cosmos'
import { serviceBusQueue } from 'effectively-once/service-bus'
import { ChangeFeedStartFrom, type Container, type Database } from '@azure/cosmos'
declare const database: Database, orders: Container, bus: import('@azure/service-bus').ServiceBusClient
declare const store: import('effectively-once/cosmos').CosmosStore, key: string, orderId: string`,
  'docs/guides/inbox.md': `
declare const inbox: import('effectively-once').Inbox
declare const id: string, type: string, headers: Record<string, string>, body: Uint8Array`,
  'docs/guides/serverless.md': `
const handle = async () => {}`,
  'docs/guides/listeners.md': `
const handle = async () => {}`,
  'docs/integrations/runners.md': `
import type { Job } from 'bullmq'
import { processor } from 'effectively-once/bullmq'
declare const scope: string, key: (job: Job<{ orderId: string }>) => string
declare const call: (request: { orderId: string }) => Promise<{ id: string }>`,
}

/** A fragment of the page `path` as a module. In its block it may declare a name of the surroundings again. */
export function surrounded(path: string, fragment: string): string {
  return `${APPLICATION}${SURROUNDINGS[path] ?? ''}\n{\n${fragment}}\n`
}
