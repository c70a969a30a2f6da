/** An application with a history on each store, for the tests of sending again and of reading messages. */
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import postgresJsDriver from 'postgres'
import { onTestFinished } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { pglite } from '../../../src/adapters/stores/pglite/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { poolOf } from '../../../src/adapters/stores/postgres-js/index.ts'
import type { Broker, OutgoingMessage } from '../../../src/contracts/broker/contract.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce, type LiveOnce, type Message, type OnceOptions, type ResendOptions } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { type MemoryBroker, memoryBroker } from '../../../tools/memory/broker/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { reusedDatabase, sharedMongo } from '../../support/mongodb.ts'

export const ACT = { actor: 'ann', reason: 'ticket 7' }
export const FAST: ResendOptions = { ...ACT, override: true, perSecond: 100_000 }
export const KEYS: { current: string; keys: Record<string, Uint8Array> } = {
  current: 'k',
  keys: { k: Buffer.alloc(32, 7) },
}

export interface Place {
  readonly store: Store<unknown>
  readonly url: string
}

export async function onPostgres(): Promise<Place> {
  const database = await migratedDatabase()
  const { url } = database
  const pool = new pg.Pool({ connectionString: url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return { store: postgres(pool) as Store<unknown>, url }
}

export const PLACES: Record<string, () => Promise<Place>> = {
  PostgreSQL: onPostgres,
  async MongoDB() {
    const { db, url } = await reusedDatabase(sharedMongo)
    return { store: mongodb(db, { answerTimeoutMs: 60_000 }) as Store<unknown>, url }
  },
}

export const DRIVERS: Record<string, () => Promise<Place>> = {
  ...PLACES,
  async 'postgres.js'() {
    const database = await migratedDatabase()
    const { url } = database
    const sql = postgresJsDriver(url)
    onTestFinished(() => sql.end().then(() => database.drop()))
    return { store: postgres(poolOf(sql)) as Store<unknown>, url }
  },
  async PGlite() {
    const folder = await mkdtemp(join(tmpdir(), 'effectively-once-resend-'))
    const pool = pglite(folder, { quiet: true })
    onTestFinished(() => pool.end().then(() => rm(folder, { recursive: true })))
    const store = postgres(pool) as Store<unknown>
    await store.migrate()
    return { store, url: `pglite:${folder}` }
  },
}

export interface App {
  readonly once: LiveOnce<unknown>
  readonly admin: LiveOnce<unknown>['admin']
  readonly broker: MemoryBroker
  /** Publishes the outbox, and returns the messages that the broker got. */
  readonly relayed: (target?: Broker) => Promise<OutgoingMessage[]>
  readonly add: (...messages: Message[]) => Promise<unknown>
}

export function appOn({ store }: Pick<Place, 'store'>, options: Partial<OnceOptions<unknown>> = {}): App {
  const once = createOnce({ quiet: true, ...options, store })
  const broker = memoryBroker()
  broker.queue('billing', { topics: ['paid', 'seen'] })
  async function relayed(target: Broker = broker): Promise<OutgoingMessage[]> {
    const sent: OutgoingMessage[] = []
    const openPublisher: Broker['openPublisher'] = (given) => {
      const publisher = target.openPublisher(given)
      const publish = publisher.publish.bind(publisher)
      publisher.publish = (message, settled) => {
        sent.push(message)
        publish(message, settled)
      }
      return publisher
    }
    const relay = once.relay({ broker: { name: target.name, openPublisher }, history: true })
    await relay.start()
    await relay.drain(AbortSignal.timeout(60_000))
    await relay.stop()
    return sent
  }
  const add = (...messages: Message[]) =>
    once.transaction({ scope: 'add', key: randomUUID(), payload: null }, async ({ outbox }) => {
      for (const message of messages) await outbox.add(message)
    })
  return { once, admin: once.admin, broker, relayed, add }
}

export async function cli({ url }: Pick<Place, 'url'>, ...words: string[]): Promise<{ code: number; out: string }> {
  const lines: string[] = []
  const print = (text: string) => lines.push(text)
  const io = { out: print, err: print, env: { DATABASE_URL: url }, cwd: process.cwd() }
  return { code: await run(words, '0.0.0', { ...io, signal: new AbortController().signal }), out: lines.join('\n') }
}

export async function audited({ store }: Pick<Place, 'store'>, subject: string): Promise<string[]> {
  const entries = (await (await store.inspector?.())?.audit(subject)) ?? []
  return entries.map(({ act, actor, reason }) => `${act} ${actor} ${reason}`)
}
