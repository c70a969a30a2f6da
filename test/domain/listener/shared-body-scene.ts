/** A database on which three listeners take a topic. */
import { randomUUID } from 'node:crypto'
import type { Db } from 'mongodb'
import pg from 'pg'
import { onTestFinished } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { SHARED_BYTES_MIN } from '../../../src/domain/listener/outbox-to-inbox-rows.ts'
import { createOnce, type LiveListener, type LiveOnce, type OnceOptions, type Warning } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { columnsWith, mongoCellsWith } from '../../support/dump.ts'
import { advance as advanceMongo, reusedDatabase } from '../../support/mongodb.ts'
import { advance } from '../../support/tables.ts'

export const NAMES: readonly string[] = ['mail', 'sales', 'stock']
export const CARD = 'card-4242-4242'

export type Keys = Pick<OnceOptions<unknown>, 'encryption'>

export interface Database {
  readonly store: () => Store<unknown>
  /** The number of shared bodies. */
  readonly bodies: () => Promise<number>
  /** The places that have the text, as `table.column`. */
  readonly placesOf: (text: string) => Promise<string[]>
  readonly advance: (ms: number) => Promise<void>
}

export async function onPostgres(): Promise<Database & { readonly pool: pg.Pool }> {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url, max: 20 })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return {
    pool,
    store: () => postgres(pool) as Store<unknown>,
    bodies: async () => (await pool.query('select from effectively_once.inbox_body')).rows.length,
    placesOf: (text) => columnsWith(pool, text),
    advance: (ms) => advance(pool, ms),
  }
}

export async function onMongo(url: string | undefined): Promise<Database & { readonly db: Db }> {
  const { db } = await reusedDatabase(url)
  const database: Database = {
    store: () => mongodb(db, { answerTimeoutMs: 60_000 }) as Store<unknown>,
    bodies: () => db.collection('effectively_once.inbox_piece').countDocuments(),
    placesOf: async (text) => [...new Set((await mongoCellsWith(db, text)).map(({ column }) => column))],
    advance: (ms) => advanceMongo(db, ms),
  }
  return { ...database, db }
}

export const orderOf = (customer: string, bytes: number = SHARED_BYTES_MIN): Record<string, string> => ({
  customer,
  card: CARD,
  note: 'x'.repeat(bytes),
})

type Listening = [names: readonly string[], more?: Partial<LiveListener<unknown>>, process?: LiveOnce<unknown>]

interface Shop extends Database {
  readonly once: LiveOnce<unknown>
  readonly inbox: Store<unknown>['inbox']
  readonly got: Record<string, unknown[]>
  readonly warnings: Warning[]
  readonly processOf: (own?: Keys) => LiveOnce<unknown>
  readonly listen: (...given: Listening) => ReturnType<LiveOnce<unknown>['listen']>
  readonly workOff: (...given: Listening) => Promise<void>
  readonly add: (payloads: readonly object[], orderingKey?: string) => Promise<string[]>
  readonly waiting: () => Promise<number>
}

export async function shopOn(database: Database, keys: Keys = {}): Promise<Shop> {
  const warnings: Warning[] = []
  function processOf(own: Keys = keys): LiveOnce<unknown> {
    const once = createOnce({ store: database.store(), onEvent: (one) => warnings.push(one), ...own })
    onTestFinished(() => once.close())
    return once
  }
  const once = processOf()
  const got: Record<string, unknown[]> = {}

  /** Starts the listeners, which keep their bodies in `got`. */
  function listen(names: readonly string[], more: Partial<LiveListener<unknown>> = {}, process = once) {
    const listenerOf = (name: string): LiveListener<unknown> => ({
      topics: ['placed'],
      pollMs: 20,
      ...(more.handleBatch === undefined && { handle: ({ message }) => (got[name] ??= []).push(message.body) }),
      ...more,
    })
    return process.listen(Object.fromEntries(names.map((name) => [name, listenerOf(name)])))
  }
  async function workOff(...given: Listening): Promise<void> {
    const listeners = await listen(...given)
    await listeners.drain()
    await listeners.stop()
  }
  /** Leaves a waiting row for each subscribed listener, and returns the ids of the events. */
  async function add(payloads: readonly object[], orderingKey?: string): Promise<string[]> {
    const events = payloads.map((payload) => ({ id: randomUUID(), topic: 'placed', payload, orderingKey }))
    await once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, ({ outbox }) => outbox.add(events))
    await workOff(['relay'], { topics: ['other'] })
    return events.map(({ id }) => id)
  }
  await workOff(NAMES)
  const { inbox } = database.store()
  const waiting = async () => (await inbox.listWaiting({ limit: 1_000 })).length
  return { ...database, once, inbox, got, warnings, processOf, listen, workOff, add, waiting }
}
