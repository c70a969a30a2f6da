/** A shop on MongoDB that watches processes which die, pause or block. */
import { MongoClient, type MongoClientOptions } from 'mongodb'
import { onTestFinished } from 'vitest'
import {
  HEARTBEATS,
  type HeartbeatDocument,
} from '../../../src/adapters/stores/mongodb/connection/heartbeat/documents.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../src/index.ts'
import type { Holder } from '../processes/mongodb-holder.ts'
import { type Started, startProgram } from '../processes/start.ts'
import type { Shop } from './mongodb-shop.ts'

/** With this limit, only a process can free a document before its test fails. */
export const NO_SWEEP = { transactionLifetimeLimitSeconds: 3_600 } as const
export const STRICT = { serverApi: { version: '1', strict: true } } as const

export function holderAt(url: string, deadAfterMs = 3_000, client: MongoClientOptions = {}): Promise<Started<Holder>> {
  const env = { DATABASE_URL: url, STORE: JSON.stringify({ deadAfterMs }), CLIENT: JSON.stringify(client) }
  return startProgram<Holder>('mongodb-holder.ts', 'today', env)
}

/** Returns the id of the dead process. */
export async function dieWithTea(url: string): Promise<number> {
  const holder = await holderAt(url)
  const pid = Number(await holder.ask('pid'))
  await holder.ask('hold', 'tea')
  await holder.kill()
  return pid
}

/** Like a process that has made no call of the store yet. */
export async function watcherAt(
  url: string,
  options: MongoClientOptions = {},
): Promise<Pick<Shop, 'db' | 'once'> & { warnings: string[] }> {
  const client = await new MongoClient(url, options).connect()
  onTestFinished(() => client.close())
  const warnings: string[] = []
  const once = createOnce({
    store: mongodb(client.db()),
    onEvent: ({ code, message }) => warnings.push(`${code}: ${message}`),
  })
  return { db: client.db(), once, warnings }
}

/** An unguarded write, which waits for the tea's holder. Returns the number sold. */
export async function viewTea({ db }: Pick<Shop, 'db'>): Promise<unknown> {
  return (
    await db.collection('stock').findOneAndUpdate({ sku: 'tea' }, { $inc: { views: 1 } }, { maxTimeMS: 60_000 })
  )?.['sold']
}

export function heartbeatsIn({ db }: Pick<Shop, 'db'>): Promise<HeartbeatDocument[]> {
  return db.collection<HeartbeatDocument>(HEARTBEATS).find().toArray()
}
