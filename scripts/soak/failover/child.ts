/**
 * One process of the fail-over soak: an API, a worker, a relay with listeners, or a consumer. It prints each warning as a line of JSON,
 * and each call.
 *
 * Environment: NAME (its role and a number), PORT (api), DATABASE_URL, BROKER_ADDRESS, PROVIDERS (`Providers` as JSON). Unlike in
 * ../child.ts, most leases outlast a fault, because a lease that is still valid on the new server is the danger.
 */
import { randomInt, randomUUID } from 'node:crypto'
import http from 'node:http'
import { json } from 'node:stream/consumers'
import type pg from 'pg'
import { idempotency, type NodeListener } from '../../../src/adapters/frameworks/node/index.ts'
import type { LiveOp } from '../../../src/index.ts'
import { pause } from '../../../src/shared/waiting.ts'
import { type At, type Change, chargeEffect } from '../../../test/support/scenes/charge.ts'
// The bundle has the files of `--broker` and `--store` in the place of these two.
import { brokerAt, sourceAt } from '../brokers/rabbitmq.ts'
import type { Route } from '../history.ts'
import { PROJECTION, SCOPE, TOPIC } from '../names.ts'
import { applicationAt } from './postgres-application.ts'
import {
  BULK,
  type Call,
  HOLDS_MS,
  hasRandomId,
  type Mark,
  PAID,
  type Paid,
  type Payment,
  type ProviderName,
  providerOf,
  SETTLE_MS,
  SLEEPS_MS,
  type Work,
  workOf,
} from './work.ts'

type Tx = pg.PoolClient
type Context = Parameters<Parameters<LiveOp<Tx>['transaction']>[1]>[0]

const { NAME: by = '', PORT, DATABASE_URL: url = '', BROKER_ADDRESS: address = '', PROVIDERS = '' } = process.env
const providers = JSON.parse(PROVIDERS) as Readonly<Record<ProviderName, At>>
const { once, write } = applicationAt({
  url,
  isImpatient: by === 'api-1',
  onEvent: (event) => event.event === 'warning' && console.log(JSON.stringify(event)),
})
const PATIENT = { claimsMax: 1_000, failuresMax: 1_000 }
const RETRIES = { backoff: { minMs: 100, maxMs: 1_000 } }
const SHORT_LEASE = { ...PATIENT, leaseMs: 3_000 }

const child = once.define('child', { ...SHORT_LEASE, ...RETRIES, handler: (op, one: Payment) => pay(op, one) })
const job = once.define('job', {
  ...PATIENT,
  ...RETRIES,
  leaseMs: 15_000,
  async handler(op, { payment, children }: Required<Work>) {
    if (payment.pace === 'sleeps') await op.sleep('later', SLEEPS_MS)
    if (children.length > 0) await op.startChildren('children', child, children)
    return await pay(op, payment)
  },
})
const mail = once.define('mail', {
  ...SHORT_LEASE,
  ...RETRIES,
  // A look-up would hide a provider key that has changed.
  handler: (op, { body }: { readonly body: unknown }) => call(op, (body as Paid).receipt, { reconcile: undefined }),
})
const letter = (op: LiveOp<Tx>, reference: string) => call(op, { reference, delivery: 'at-most-once' })
/** An election outlasts a short lease. If that ends between the intent of a letter and its call, the letter is rightly `unknown`. */
const BULK_LEASE = url.startsWith('mongodb') ? {} : SHORT_LEASE
const OF_BULK = { ...BULK_LEASE, ...RETRIES, key: (reference: string) => reference }
const queued = once.define('queued', { ...OF_BULK, limit: { perSecond: BULK.perSecond }, handler: letter })
const waiting = once.define('waiting', {
  ...OF_BULK,
  async handler(op, reference) {
    await op.sleep('approval', BULK.waitsMs)
    await letter(op, reference)
  },
})

const roles: Readonly<Record<string, () => unknown>> = {
  api: serve,
  worker: () => once.worker({ kinds: [job, child, queued, waiting], concurrency: 6, pollMs: 300 }).start(),
  relay: () =>
    once.listen(
      {
        notes: {
          ...RETRIES,
          topics: [TOPIC],
          attemptsMax: 1_000,
          async handleBatch({ tx, messages }) {
            for (const { body } of messages) await write(tx, { ...(body as Mark), step: 'heard', by })
          },
        },
        sales: { ...RETRIES, topics: [PAID], attemptsMax: 1_000, handle: forPaid('sale') },
        receipts: { ...RETRIES, topics: [PAID], attemptsMax: 1_000, job: mail },
      },
      { broker: brokerAt(address), brokerTopics: [TOPIC], relay: RETRIES },
    ),
  consumer: () =>
    once
      .consumer({
        ...RETRIES,
        name: PROJECTION,
        source: sourceAt(address),
        attemptsMax: 1_000,
        handlers: {
          [TOPIC]: ({ tx, message }) => write(tx, { ...(message.body as Mark), step: 'applied', by }),
          [PAID]: forPaid('shipped'),
        },
        otherTypes: 'ignore',
      })
      .start(),
}
process.stdin.on('close', () => process.exit(0)).resume()
process.once('SIGTERM', () => void once.close({ timeoutMs: 10_000 }).finally(() => process.exit(0)))
await roles[by.split('-')[0] ?? '']?.()
console.log('ready')

/** Writes a row and its event. */
async function mark({ tx, outbox }: Pick<Context, 'tx' | 'outbox'>, key: string, step: Mark['step']): Promise<number> {
  const n = randomInt(2 ** 47)
  await write(tx, { key, step, n, by })
  await outbox.add({ topic: TOPIC, orderingKey: key, payload: { key, n } })
  return n
}

function forPaid(step: Mark['step']) {
  return ({ tx, message }: { readonly tx: Tx; readonly message: { readonly body: unknown } }) =>
    write(tx, { key: (message.body as Paid).order, step, n: 0, by })
}

async function pay(op: LiveOp<Tx>, payment: Payment): Promise<number> {
  const { reference, pace, receipt } = payment
  await op.transaction('reserve', (context) => mark(context, reference, 'reserve'))
  await call(op, payment)
  if (pace === 'holds') await pause(HOLDS_MS, op.signal)
  return await op.transaction('book', async (context) => {
    const payload = { order: reference, receipt }
    if (receipt !== undefined) await context.outbox.add({ topic: PAID, orderingKey: reference, payload })
    return await mark(context, reference, 'book')
  })
}

async function call(op: LiveOp<Tx>, { reference, delivery }: Call, change?: Change): Promise<void> {
  const name = providerOf(delivery)
  const effect = chargeEffect(providers[name], { reference, delivery, settleAfterMs: SETTLE_MS }, change)
  await op.effect(name, {
    ...effect,
    // The judge reads the facts, because the request is erased with the answer.
    facts: { reference },
    call(request, context) {
      console.log(`called ${reference}`)
      return effect.call(request, context)
    },
  })
}

function serve(): void {
  const options = { scope: () => SCOPE, whenInProgress: 'wait', waitMs: 3_000, onError: () => {} } as const
  const workIn = async (request: http.IncomingMessage, route: Route, key: string | undefined) =>
    workOf({ ...((await json(request)) as { payload: string }), route, key: key as string }) as Required<Work>
  const routes: Readonly<Record<string, NodeListener>> = {
    '/order': idempotency(once, { ...options, operation: 'order' }, async (_request, response, context) => {
      answer(response, await mark(context, context.key as string, 'order'))
    }),
    '/charge': idempotency(
      once,
      { ...options, operation: 'charge', mode: 'run', run: SHORT_LEASE },
      async (request, response, { op, key }) => {
        answer(response, await pay(op, (await workIn(request, 'charge', key)).payment))
      },
    ),
    '/job': idempotency(once, { ...options, operation: 'job' }, async (request, response, context) => {
      const key = context.key as string
      const id = hasRandomId({ key, route: 'job' }) ? randomUUID() : key
      await job.startIn(context.tx, { scope: SCOPE, key: id, payload: await workIn(request, 'job', key) })
      answer(response, await mark(context, key, 'order'))
    }),
    '/bulk': idempotency(once, { ...options, operation: 'bulk' }, async (_request, response, { key }) => {
      const references = (name: string, length: number) => Array.from({ length }, (_, n) => `${key}/${name}-${n}`)
      await queued.startMany(references('queued', BULK.queued).map((one) => queued.job(one)))
      await waiting.startMany(references('waiting', BULK.waiting).map((one) => waiting.job(one)))
      answer(response, 0)
    }),
  }
  http
    .createServer((request, response) => routes[request.url ?? '']?.(request, response))
    .listen(Number(PORT), '127.0.0.1')
}

function answer(response: http.ServerResponse, n: number): void {
  response.writeHead(201, { 'content-type': 'application/json' }).end(JSON.stringify({ outcome: String(n) }))
}
