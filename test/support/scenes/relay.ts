/**
 * The set-up of relay tests: a real database, an in-process broker that records arrivals, relays that are stopped at
 * the end, and messages committed through the public API.
 */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Delivery } from '../../../src/contracts/broker/contract.ts'
import type { OutboxStore } from '../../../src/contracts/store/outbox/outbox-store.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import type { Message } from '../../../src/domain/outbox/message.ts'
import { createRelay } from '../../../src/domain/relay/create-relay.ts'
import type { RelayEvent } from '../../../src/domain/relay/events.ts'
import type { RelayOptions } from '../../../src/domain/relay/options.ts'
import type { Relay } from '../../../src/domain/relay/relay.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { type MemoryBroker, memoryBroker } from '../../../tools/memory/broker/index.ts'
import { type Database, migratedDatabase } from '../database.ts'

export const ACT = { actor: 'ops@example.com', reason: 'the cause is gone' }
export const SCHEMA = 'effectively_once'

/** Fast settings: leases and polls of tests, not of production. */
export const QUICK: Pick<RelayOptions, 'leaseMs' | 'publishTimeoutMs' | 'pollMs' | 'backoff'> = {
  leaseMs: 5_000,
  publishTimeoutMs: 1_000,
  pollMs: 50,
  backoff: { minMs: 20, maxMs: 60 },
}

export interface Bench {
  readonly url: string
  readonly pool: pg.Pool
  readonly store: Store<pg.PoolClient>
  readonly once: LiveOnce<pg.PoolClient>
  /** Commits messages in one transaction. */
  commit(messages: Message | readonly Message[]): Promise<string[]>
  /** Starts a relay that ends with the bench. */
  relay(options: Partial<RelayOptions> & Pick<RelayOptions, 'broker'>, store?: OutboxStore): Promise<Relay>
  /** The events of this bench's relays, in order. */
  readonly events: RelayEvent[]
  /** One number of one statement. */
  number(sql: string, values?: unknown[]): Promise<number>
  /** How many messages are still to be published, parked ones among them. */
  pending(): Promise<number>
  parked(where?: string): Promise<number>
  quarantined(): Promise<number>
  /** Stops relays and empties the tables. */
  reset(): Promise<void>
  close(): Promise<void>
}

export async function openBench(
  outbox: { readonly lanes?: number } = {},
  open: () => Promise<Database> = migratedDatabase,
): Promise<Bench> {
  const database = await open()
  const pool = new pg.Pool({ connectionString: database.url, max: 16 })
  const store = postgres(pool)
  const once = createOnce({ store, outbox })
  const relays: Relay[] = []
  const events: RelayEvent[] = []
  const number = async (sql: string, values: unknown[] = []) => {
    const { rows } = await pool.query(sql, values)
    return Number(Object.values(rows[0] ?? {})[0])
  }
  const stopRelays = async () => {
    await Promise.all(relays.splice(0).map((relay) => relay.stop()))
  }
  return {
    url: database.url,
    pool,
    store,
    once,
    events,
    async commit(messages) {
      const { value } = await once.transaction(
        { scope: 'relay', key: randomUUID(), payload: null },
        ({ outbox: out }) => out.add([messages].flat() as readonly Message[]),
      )
      return value ?? []
    },
    async relay(options, other = store.outbox) {
      const onEvent = (event: RelayEvent) => {
        events.push(event)
        options.onEvent?.(event)
      }
      const relay = createRelay({ ...QUICK, ...options, onEvent, store: other })
      relays.push(relay)
      await relay.start()
      return relay
    },
    number,
    pending: () =>
      number(`select (select count(*) from ${SCHEMA}.outbox) + (select count(*) from ${SCHEMA}.outbox_parked)`),
    parked: (where = 'true') => number(`select count(*) from ${SCHEMA}.outbox_parked where ${where}`),
    quarantined: () => number(`select count(*) from ${SCHEMA}.outbox_quarantine`),
    async reset() {
      await stopRelays()
      events.length = 0
      await pool.query(
        `truncate ${SCHEMA}.outbox, ${SCHEMA}.outbox_parked, ${SCHEMA}.outbox_quarantine, ${SCHEMA}.outbox_history`,
      )
      await pool.query(
        `update ${SCHEMA}.outbox_lane set owner = null, lease_until = null, deaths = 0, alone_seq = null, alone_claims = '{}', wanted_by = null`,
      )
    },
    async close() {
      await stopRelays()
      await pool.end()
      await database.drop()
    },
  }
}

/** `count` messages of one key, numbered. */
export function series(orderingKey: string, count: number, topic = 'order.changed.v1'): Message[] {
  return Array.from({ length: count }, (_, n) => ({ topic, orderingKey, payload: { key: orderingKey, n } }))
}

/** The body of the n-th of a {@link series}, and those of all. */
export const bodyOf = (key: string, n: number): string => JSON.stringify({ key, n })
export const allOf = (key: string, count: number): string[] => Array.from({ length: count }, (_, n) => bodyOf(key, n))

/** A broker with one queue for all topics, and its deliveries in order. */
export interface Sink {
  readonly broker: MemoryBroker
  readonly arrived: Delivery[]
  readonly ids: () => string[]
  /** Text bodies in order of arrival. */
  readonly bodies: () => string[]
}

export async function sink(topics: readonly string[] = ['#']): Promise<Sink> {
  const broker = memoryBroker()
  broker.queue('sink', { topics })
  const arrived: Delivery[] = []
  const subscription = await broker.source('sink').subscribe(
    {
      prefetch: 1_000_000,
      onDelivery: (delivery) => {
        if (!delivery.redelivered) arrived.push(delivery)
      },
    },
    AbortSignal.timeout(5_000),
  )
  void subscription
  return {
    broker,
    arrived,
    ids: () => arrived.map((delivery) => delivery.messageId ?? ''),
    bodies: () => arrived.map((delivery) => Buffer.from(delivery.body).toString()),
  }
}

/** Waits until `condition` holds. */
export async function until(what: string, condition: () => unknown, boundMs = 60_000): Promise<void> {
  const end = performance.now() + boundMs
  while (!(await condition())) {
    if (performance.now() > end) throw new Error(`not within ${boundMs} ms: ${what}`)
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
}

/** The store, with `before` run ahead of each call of `method`: a moment that a test wants to meet. */
export function meeting(store: OutboxStore, method: keyof OutboxStore, around: Around): OutboxStore {
  return new Proxy(store, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name)
      if (typeof value !== 'function') return value
      if (name !== method) return value.bind(target)
      return (...parts: unknown[]) => around(() => Reflect.apply(value, target, parts))
    },
  })
}

export type Around = (call: () => Promise<unknown>) => Promise<unknown>
