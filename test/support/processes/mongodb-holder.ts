/**
 * A process that holds documents of MongoDB in transactions, and blocks its event loop in them.
 *
 * Environment: DATABASE_URL, and the JSON of the options in STORE and CLIENT.
 */
import { MongoClient } from 'mongodb'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce, rejected } from '../../../src/index.ts'
import { Latch } from '../http/latch.ts'
import type { ShopTx } from '../scenes/mongodb-shop.ts'
import { answerCalls } from './calls.ts'

const { DATABASE_URL = '', STORE = '{}', CLIENT = '{}' } = process.env
const client = new MongoClient(DATABASE_URL, JSON.parse(CLIENT))
const warnings: string[] = []
const once = createOnce({ store: mongodb(client.db(), JSON.parse(STORE)), onEvent: ({ code }) => warnings.push(code) })
await once.check()

const latch = new Latch()
const SELL = { $inc: { sold: 1 } }
const sell = (tx: ShopTx, sku: string) => tx.collection('stock').updateOne({ sku }, SELL, { upsert: true })
const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
let held: Promise<string> | undefined

function attempt(sku: string, then: (tx: ShopTx) => unknown): Promise<string> {
  const work = ({ tx }: { readonly tx: ShopTx }) => sell(tx, sku).then(() => then(tx))
  return once
    .transaction({ scope: 'shop', key: `sale-of-${sku}`, payload: null }, work, { attemptsMax: 1, timeoutMs: 600_000 })
    .then(
      () => 'stored',
      (error: { code: string }) => error.code,
    )
}

export type Holder = {
  pid(): Promise<number>
  warnings(): Promise<string[]>
  hold(sku: string): Promise<void>
  holdInCall(): Promise<void>
  pause(): Promise<void>
  release(): Promise<string | undefined>
  block(ms: number): Promise<string>
  blockInJob(ms: number): Promise<void>
  close(): Promise<void>
}

const calls: Holder = {
  pid: async () => process.pid,
  warnings: async () => warnings,
  async hold(sku: string) {
    held = attempt(sku, () => latch.wait())
    await latch.reached
  },
  /** The work makes a final refusal of any error of a call that the store does not see. */
  async holdInCall() {
    held = attempt('tea', ({ session }) => {
      const slow = client.db().collection('stock').findOne({ $where: 'sleep(600000)' }, { session })
      return slow.catch(() => rejected('sold out'))
    })
  },
  pause: async () => void setImmediate(() => process.kill(process.pid, 'SIGSTOP')),
  async release() {
    latch.open()
    return await held
  },
  block: (ms: number) => attempt('tea', () => block(ms)),
  /** One failure parks the job. */
  async blockInJob(ms: number) {
    const work = ({ tx }: { readonly tx: ShopTx }) => sell(tx, 'tea').then(() => block(ms))
    const kind = once.define('sale', {
      failuresMax: 1,
      handler: (op) => op.transaction('sell', work, { attemptsMax: 1 }),
    })
    await kind.start({ scope: 'shop', key: 'sale-in-a-job', payload: null })
    await once.worker({ kinds: [kind] }).start()
  },
  async close() {
    await client.close()
    process.channel?.unref()
  },
}
answerCalls(calls)
