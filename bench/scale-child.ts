/**
 * One process of the suite scale. It carries out each order of its parent, and answers `done`.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import pg from 'pg'
import type { Broker } from '../src/index.ts'
import { core, stores } from './subject.ts'

export type Order = { readonly kind: 'transact' | 'fill'; readonly count: number } | { readonly kind: 'publish' }

const [, , connectionString, size] = process.argv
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
  const relay = once.relay({ broker, pollMs: 10 })
  await relay.start()
  await relay.drain()
  await relay.stop()
}

process.on('message', (order: Order) => {
  const work = order.kind === 'publish' ? publish() : (order.kind === 'fill' ? fill : transact)(order.count)
  work.then(
    () => process.send?.('done'),
    (error: unknown) => process.send?.(String(error)),
  )
})
process.once('disconnect', () => process.exit(0))
process.send?.('done')
