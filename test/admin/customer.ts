/** A customer for tests of erasing: a process that stores a marker, and the parts that work on it. */

import { createHmac, randomUUID } from 'node:crypto'
import { z } from 'zod'
import { webhook } from '../../src/adapters/frameworks/fetch/index.ts'
import { stripe } from '../../src/adapters/webhooks/index.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import type { WebhookEndpoint } from '../../src/http/webhook/route.ts'
import {
  type Consumer,
  createOnce,
  type EncryptionKeys,
  type Inbox,
  type JobMessage,
  type LiveKind,
  type LiveOnce,
  type LiveOp,
  type Message,
  rejected,
  unprocessable,
} from '../../src/index.ts'
import { type MemoryBroker, memoryBroker } from '../../tools/memory/broker/index.ts'
import { eventually } from '../support/eventually.ts'
import { SECRET, stripePost } from '../support/http/signers.ts'
import { keyOf } from '../support/scenes/card.ts'
import { drained } from '../support/scenes/encrypted-shop.ts'

export interface Data {
  readonly customer: string
  readonly card: string
  /** Its handler fails until the customer `isMended`. */
  readonly fails?: boolean
  /** The work that compensates a booking fails until then. */
  readonly failsToRefund?: boolean
  /** Its call gets a `Retry-After` until then. */
  readonly isThrottled?: boolean
  /** How long a job waits for its signal, and sleeps after it. */
  readonly waitMs?: number
  readonly sleepMs?: number
}

export interface Setting {
  readonly store: Store<unknown>
  readonly encryption?: EncryptionKeys | undefined
  readonly hasSecrets?: boolean
  readonly history?: boolean
}

type Paying<Payload> = LiveKind<unknown, Payload, unknown>
type Handled = { readonly message: { readonly body: unknown } }

const SECRETS = { current: 's', keys: { s: keyOf(9) } }
const FAST = { pollMs: 20 }
/** Only a test that moves the clock sees the next attempt. */
const LATER = { minMs: 600_000, maxMs: 600_000 }

export class Customer {
  readonly id: string
  readonly data: Data
  readonly scope: readonly string[]
  readonly once: LiveOnce<unknown>
  readonly messageIds: string[] = []
  readonly kinds: Readonly<Record<'pay' | 'index' | 'book', Paying<Data>>> & { readonly mail: Paying<JobMessage<Data>> }
  /** Their jobs stay unfinished, and the other customer's process must not get them. A test pauses the second. */
  readonly ownKinds: Readonly<Record<'collect' | 'remind' | 'gather' | 'count', LiveKind<unknown, Data, unknown>>>
  readonly route: WebhookEndpoint<(request: Request) => Promise<Response>, unknown>
  readonly inbox: Inbox
  /** The cause of all failures is corrected. */
  isMended = false
  /** Of all handlers. */
  runs = 0
  readonly #history: boolean
  readonly #broker: MemoryBroker = memoryBroker({ messageBytesMax: 2_000 })
  readonly #billing = this.#broker.queue('billing', { topics: ['billed', 'asked', 'unheard'] })

  constructor(id: string, card: string, { store, encryption, hasSecrets, history = false }: Setting) {
    this.id = id
    this.data = { customer: id, card }
    this.scope = ['shop', id]
    this.#history = history
    const once = createOnce({
      store,
      encryption,
      secrets: hasSecrets ? SECRETS : undefined,
      quiet: true,
      errorDetails: true,
    })
    this.once = once
    this.kinds = {
      pay: once.define('pay', { failuresMax: 1, handler: (op, data: Data) => this.pay(op, data) }),
      index: once.define('index', { handler: (op, data: Data) => this.pay(op, data) }),
      book: once.define('book', { failuresMax: 1, handler: (op, data: Data) => this.book(op, data) }),
      mail: once.define('mail', {
        failuresMax: 1,
        handler: (op, { body }: JobMessage<Data>) => this.pay(op, body),
      }),
    }
    const collecting = {
      failuresMax: 1,
      limit: { concurrency: 100 },
      // Its output differs from the input, so both are stored.
      schema: z.custom<Data>().transform((data) => ({ ...data, copy: data.card })),
      handler: (op: LiveOp<unknown>, data: Data) => this.#collect(op, data),
    }
    const count = once.define<Data, unknown>(`count-${id}`, {
      failuresMax: 1,
      handleBatch: ({ jobs }) => jobs.map(({ payload }) => this.work(payload)),
    })
    this.ownKinds = {
      count,
      gather: once.define(`gather-${id}`, {
        failuresMax: 1,
        limit: { perScope: 1 },
        handler: async (op, data: Data) => {
          await op.effect('post', { request: data, delivery: 'at-least-once', call: () => this.#post(data) })
          const parts = await op.startChildren('parts', count, [data, data])
          return await op.waitUntil('done', () => count.outcomes(parts), { timeoutMs: data.waitMs ?? 100 * 86_400_000 })
        },
      }),
      collect: once.define(`collect-${id}`, collecting),
      remind: once.define(`remind-${id}`, collecting),
    }
    const options = { from: stripe({ secrets: SECRET }), scope: () => this.scope, failuresMax: 1 }
    this.route = webhook(once, { ...options, whenExpired: 'keep' }, ({ payload }) => ({
      status: 200,
      body: this.work(payload as unknown as Data),
    }))
    this.inbox = once.inbox({
      name: `shipping-${id}`,
      whenFailed: 'store',
      orderBy: true,
      handlers: { packed: (context) => this.#handle(context), sent: ({ message }) => this.work(message.body as Data) },
    })
    this.#broker.queue('archive', { topics: ['paid'] })
    this.#broker.queue('replies', { topics: [] })
  }

  /** Name and code of an error are stored, and so are its fields if a handler catches it. */
  failure(): Error {
    const { card } = this.data
    return Object.assign(new Error(`card ${card}`, { cause: new Error(card) }), { name: `Declined${card}`, code: card })
  }

  /** Its result does not name the customer. */
  work({ card, fails }: Data): { readonly card: string } {
    this.runs += 1
    if (fails && !this.isMended) throw this.failure()
    return { card }
  }

  /** One step of each type. */
  async pay(op: LiveOp<unknown>, data: Data): Promise<{ readonly card: string }> {
    await op.memo('token', () => data)
    await op.transaction('reserve', () => data)
    await op.effect('charge', { request: data, delivery: 'keyed', call: () => data, facts: { reference: data.card } })
    return this.work(data)
  }

  /** Charges, and is rejected unless it fails before. Its refund has one step of each type. */
  async book(op: LiveOp<unknown>, data: Data): Promise<unknown> {
    await op.effect('deposit', { request: data, delivery: 'keyed', call: () => data })
    op.onRejected('refund', () => this.pay(op, { ...data, fails: data.failsToRefund === true }))
    return rejected(this.work(data))
  }

  /** A message that names the customer in each way. */
  message(topic: string, more: object = {}): Message & { readonly id: string } {
    const id = randomUUID()
    this.messageIds.push(id)
    const headers = { customer: this.id, pan: this.data.card }
    return { id, topic, orderingKey: this.id, headers, payload: { ...this.data, ...more } }
  }

  async post(event: object): Promise<number> {
    const request = new Request('http://localhost/', { method: 'POST', ...stripePost({ ...this.data, ...event }) })
    return (await this.route(request)).status
  }

  /** Release 0.2.0 read another id from it, so the route stores a placeholder too. The event has an integer above 2^53. */
  async postInLatin1(event: object): Promise<number> {
    const text = JSON.stringify({ type: 'paid', ...this.data, ...event }).replace('{', '{"number":9007199254740993,')
    const body = Buffer.from(text, 'latin1')
    const time = Math.floor(Date.now() / 1_000)
    const headers = {
      'content-type': 'application/json; charset=iso-8859-1',
      'stripe-signature': `t=${time},v1=${createHmac('sha256', SECRET).update(`${time}.`).update(body).digest('hex')}`,
    }
    return (await this.route(new Request('http://localhost/', { method: 'POST', headers, body }))).status
  }

  /** Runs the relay, the listeners, the consumer, the inbox and the worker until they have nothing to do. */
  async pump(): Promise<void> {
    const { once, kinds } = this
    const handle = (context: Handled) => this.#handle(context)
    const handleBatch = ({ messages }: { readonly messages: readonly Handled['message'][] }) => {
      for (const { body } of messages) this.work(body as Data)
    }
    const listeners = await once.listen(
      {
        mail: { topics: ['mailed'], job: kinds.mail, ...FAST },
        sales: { topics: ['sold'], handle, ...FAST },
        // Its events wait, and the other customer's process must not get them.
        [`stock-${this.id}`]: { topics: [`stocked-${this.id}`], handleBatch, backoff: LATER, ...FAST },
      },
      { broker: this.#broker, brokerTopics: [], relay: { history: this.#history, ...FAST } },
    )
    try {
      await listeners.drain()
    } finally {
      await listeners.stop()
    }
    const handlers = { billed: handle, asked: handle, ...(this.isMended ? { unheard: handle } : {}) }
    const consumer = once.consumer({
      name: `billing-${this.id}`,
      source: this.#broker.source('billing'),
      replies: true,
      handlers,
      ...FAST,
    })
    const worker = once.worker({
      kinds: [kinds.pay, kinds.index, kinds.book, ...Object.values(this.ownKinds), this.route.parked],
      ...FAST,
    })
    await Promise.all([this.#consume(consumer), drained(worker), this.inbox.drain()])
  }

  #post({ isThrottled }: Data): Response | null {
    return isThrottled && !this.isMended
      ? new Response(this.data.card, { status: 429, headers: { 'retry-after': '600' } })
      : null
  }

  async #collect(op: LiveOp<unknown>, { waitMs = 100 * 86_400_000, sleepMs = 0 }: Data): Promise<unknown> {
    const paid = await op.waitFor<Data>('paid', { timeoutMs: waitMs })
    if (paid.timedOut) return rejected({ code: 'UNPAID' })
    await op.sleep('cooling-off', sleepMs)
    return this.work(paid.value)
  }

  /** A failure quarantines the message at once. */
  #handle({ message }: Handled): { readonly card: string } {
    try {
      return this.work(message.body as Data)
    } catch (cause) {
      throw Object.assign(unprocessable(this.data.card, { cause }), { code: this.data.card })
    }
  }

  /** The queue shows when it is empty, so the consumer need not wait for a quiet time. */
  async #consume(consumer: Consumer): Promise<void> {
    await consumer.start()
    try {
      await eventually('the queue is empty', () => this.#billing.length === 0)
      await consumer.drain({ quietMs: 0 })
    } finally {
      await consumer.stop()
    }
  }
}
