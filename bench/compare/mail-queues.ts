/**
 * Mail queues: the README's job, which calls a provider, behind this package and its peers. Also a job of a call, an insert and a call.
 *
 * Only our jobs and DBOS store the result of a call, and only our jobs store its request first.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type pg from 'pg'
import { PgBoss } from 'pg-boss'
import { orderInsert } from '../database.ts'
import { dbosFlows } from '../peers.ts'
import { core, stores } from '../subject.ts'
import { bossQueue, GRAPHILE_BATCHING, graphile, type Item, type Queue } from './queues.ts'

/** `onSent` gets each customer whose mail is sent. */
type Open = (pool: pg.Pool, onSent: (customer: string) => void) => Queue | Promise<Queue>

interface Load {
  readonly slots: number
  readonly callMs: number
}

const BUSY: Load = { slots: 50, callMs: 20 }
/** The default concurrency, and a provider of ordinary speed. */
const USUAL: Load = { slots: 10, callMs: 100 }
const BOSS_BATCH = 10

export type MailQueueName =
  | `${'mail' | 'graphile-mail' | 'dbos-mail'}-${'busy' | 'usual'}`
  | `${'three-steps' | 'dbos-three-steps' | 'graphile-batching-mail' | 'pg-boss-mail'}-busy`

export const MAIL_QUEUES: Readonly<Record<MailQueueName, Open>> = {
  'mail-busy': ours(BUSY, 1),
  'mail-usual': ours(USUAL, 1),
  'three-steps-busy': ours(BUSY, 3),
  'graphile-mail-busy': onGraphile(BUSY, {}),
  'graphile-mail-usual': onGraphile(USUAL, {}),
  'graphile-batching-mail-busy': onGraphile(BUSY, GRAPHILE_BATCHING),
  'pg-boss-mail-busy': onBoss(BUSY),
  'dbos-mail-busy': onDbos(BUSY, 1),
  'dbos-mail-usual': onDbos(USUAL, 1),
  'dbos-three-steps-busy': onDbos(BUSY, 3),
}

/** A timer, so that no HTTP client hides the queue's CPU. Its time varies, so that jobs do not end in step. */
function providerOf({ callMs }: Load, onSent: (customer: string) => void) {
  const reserve = (key: string) => sleep(callMs * (0.5 + Math.random()), { id: key })
  const send = ({ customer }: Item, key: string) => reserve(key).finally(() => onSent(customer))
  return { reserve, send }
}

function ours(load: Load, steps: 1 | 3): Open {
  return (pool, onSent) => {
    const { reserve, send } = providerOf(load, onSent)
    const once = core.createOnce({ store: stores.postgres(pool) })
    const kind = once.define(`mail.${load.slots}.${steps}`, {
      async handler(op, request: Item) {
        const keyed = { request, delivery: 'keyed' } as const
        if (steps === 3) {
          await op.effect('reserve', { ...keyed, call: (_, { idempotencyKey }) => reserve(idempotencyKey) })
          await op.transaction('book', async ({ tx }) => void (await tx.query(orderInsert(request.customer))))
        }
        return await op.effect('send', { ...keyed, call: (item, { idempotencyKey }) => send(item, idempotencyKey) })
      },
    })
    return {
      unfinished: "select from effectively_once.operation where expires_at = 'infinity'",
      fill: (items) => kind.startMany(items.map((payload) => ({ scope: 'bench', key: randomUUID(), payload }))),
      async start() {
        const worker = once.worker({ kinds: [kind], concurrency: load.slots })
        await worker.start()
        return () => worker.stop()
      },
    }
  }
}

function onGraphile(load: Load, preset: Partial<typeof GRAPHILE_BATCHING>): Open {
  return (pool, onSent) => {
    const { send } = providerOf(load, onSent)
    return graphile(pool, async (item, { job }) => void (await send(item as Item, job.id)), preset, load.slots)
  }
}

function onBoss(load: Load): Open {
  return (pool, onSent) => {
    const { send } = providerOf(load, onSent)
    const db = { executeSql: (text: string, values?: unknown[]) => pool.query(text, values) }
    const boss = new PgBoss({ db, schedule: false, supervise: false })
    const options = { batchSize: BOSS_BATCH, pollingIntervalSeconds: 0.5, burstWhenBatchFull: true }
    const work = () =>
      boss.work<Item>('mail', options, (batch) => Promise.all(batch.map(({ data, id }) => send(data, id))))
    return bossQueue(boss, 'mail', work, load.slots / BOSS_BATCH)
  }
}

/** Its workflows are started directly, which is its cheapest way. So their starts count, and those of the others do not. */
function onDbos(load: Load, steps: 1 | 3): Open {
  return async (pool, onSent) => {
    const { reserve, send } = providerOf(load, onSent)
    const run = await dbosFlows(pool.options.connectionString ?? '')
    const before = (item: Item, id: string) => [
      () => reserve(id),
      async () => void (await pool.query(orderInsert(item.customer))),
    ]
    let waiting: Item[] = []
    const work = async () => {
      for (let item = waiting.pop(); item !== undefined; item = waiting.pop()) {
        const [own, id] = [item, randomUUID()]
        await run(id, own, [...(steps === 3 ? before(own, id) : []), () => send(own, id)])
      }
    }
    return {
      unfinished: 'select where false',
      fill: async (items) => (waiting = [...items]),
      async start() {
        const all = Promise.all(Array.from({ length: load.slots }, work))
        return () => all
      },
    }
  }
}
