/**
 * One process of the suite scale. It carries out each order of its parent, and answers `done`.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import pg from 'pg'
import type { Broker, Delivery, Source } from '../src/contracts/broker/contract.ts'
import { core, stores } from './subject.ts'

export type Order =
  { readonly kind: 'transact' | 'fill' | 'consume'; readonly count: number } | { readonly kind: 'publish' }

const [, , connectionString, size, index] = process.argv
/** As in ./database.ts, whose import would load the code that starts servers. */
const INSERT = {
  name: 'order_insert',
  text: 'insert into orders (customer, amount_cents) values ($1, $2) returning id',
}
const CALLERS = 32
const MESSAGES_AT_ONCE = 1_000

// Seven processes stay within PostgreSQL's 100 connections.
const pool = new pg.Pool({ connectionString, max: 12, pipeline: true })
const store = stores.postgres(pool, { schema: `scale_${size}` })
// Relays take up to a third of a lease to share the lanes out, so each starts with the one that it would get.
const allLanes = store.outbox.lanes.bind(store.outbox)
store.outbox.lanes = async () => (await allLanes()).filter(({ lane }) => lane === Number(index))
const once = core.createOnce({ store, outbox: { lanes: Number(size) }, quiet: true })
const operation = () => ({ scope: ['acme', 'orders.create'], key: randomUUID(), payload: { amountCents: 4_200 } })

const broker: Broker = {
  name: 'none',
  openPublisher: () => ({
    state: { kind: 'open' },
    publish: (_message, settled) => void setImmediate(settled, { kind: 'confirmed' } as const),
    ready: async () => {},
    close: async () => {},
  }),
}

async function transact(count: number): Promise<void> {
  let left = count
  const call = async () => {
    while (left-- > 0)
      await once.transaction(operation(), async ({ tx }) => void (await tx.query(INSERT, ['c-7', 4_200])))
  }
  await Promise.all(Array.from({ length: CALLERS }, call))
}

async function fill(count: number): Promise<void> {
  for (let left = count; left > 0; left -= MESSAGES_AT_ONCE) {
    const messages = Array.from({ length: Math.min(left, MESSAGES_AT_ONCE) }, () => ({
      topic: 'order.created.v1',
      orderingKey: randomUUID(),
      payload: { customer: 'c-7', amountCents: 4_200 },
    }))
    await once.transaction(operation(), async ({ outbox }) => void (await outbox.add(messages)))
  }
}

async function publish(): Promise<void> {
  const relay = once.relay({ broker })
  await relay.start()
  await relay.drain()
  await relay.stop()
}

/** A partition that has the next message as soon as one is acknowledged. */
function partition(count: number, done: () => void): Source {
  const body = Buffer.from(JSON.stringify({ customer: 'c-7', amountCents: 4_200 }))
  const unknown = { deliveryCount: undefined, sentAtMs: undefined, orderingKey: undefined }
  const named = {
    type: 'order.created.v1',
    topic: 'order.created.v1',
    source: 'orders',
    contentType: 'application/json',
  }
  const next = (): Delivery => ({
    body,
    headers: {},
    messageId: randomUUID(),
    redelivered: false,
    ...named,
    ...unknown,
  })
  let [unsent, unacknowledged] = [count, count]
  const nothing = async () => {}
  return {
    name: 'partition',
    async subscribe({ prefetch, onDelivery }) {
      const deliver = (room: number) => {
        for (let left = room; left > 0 && unsent-- > 0; left--) onDelivery(next())
      }
      setImmediate(deliver, prefetch)
      const ack = ({ length }: readonly Delivery[]) => {
        unacknowledged -= length
        if (unacknowledged === 0) done()
        else setImmediate(deliver, length)
        return length
      }
      return {
        state: { kind: 'open' },
        ack,
        release: () => 0,
        pause: nothing,
        resume: nothing,
        stop: nothing,
        close: nothing,
      }
    },
  }
}

async function consume(count: number): Promise<void> {
  const { promise: all, resolve: done } = Promise.withResolvers<void>()
  const consumer = once.consumer({
    name: 'orders',
    source: partition(count, done),
    handle: async ({ tx }) => void (await tx.query(INSERT, ['c-7', 4_200])),
  })
  await consumer.start()
  await all
  await consumer.stop()
}

process.on('message', (order: Order) => {
  const work = order.kind === 'publish' ? publish() : { transact, fill, consume }[order.kind](order.count)
  work.then(
    () => process.send?.('done'),
    (error: unknown) => process.send?.(String(error)),
  )
})
process.once('disconnect', () => process.exit(0))
process.send?.('done')
