// Wrote left.sql and left.jsonl with the build of d743236 (scripts/docs/freeze-data.ts).
import { setTimeout as sleep } from 'node:timers/promises'
import { createOnce, rejected } from 'effectively-once'
import { mongodb } from 'effectively-once/mongodb'
import { postgres } from 'effectively-once/postgres'
import { MongoClient } from 'mongodb'
import pg from 'pg'
import { defineJobs } from './left-shop.mjs'

const url = process.env.DATABASE_URL
const store = url.startsWith('mongodb:') ? mongodb(new MongoClient(url).db()) : postgres(new pg.Pool({ connectionString: url }))
const once = createOnce({ store, quiet: true })
await once.migrate()

const effects = []
const failed = new Set()
const world = {
  apply: (job, step, key = null) => (effects.push({ job, step, key }), { id: `${job}.${step}` }),
  check(job) {
    if (job.endsWith('booked') && failed.has(job)) return
    failed.add(job)
    throw new Error('another order holds the seat')
  },
}

const { undo, ...all } = defineJobs(once, { world, rejected })
const named = (pattern) => Object.values(all).filter(({ name }) => pattern.test(name))
for (const kind of named(/./)) await kind.add('order-7')
for (const kind of named(/twice|booked/)) await attempt(kind)
await sleep(5_000)
for (const kind of named(/^(?!.*unbegun)/)) await attempt(kind)

await once.transaction({ scope: ['shop', 'provider'], key: 'key of provider', payload: null }, () => ({ effects }))
process.exit()

async function attempt(kind) {
  const worker = once.worker({ kinds: [kind] })
  await worker.start()
  await worker.drain()
  await worker.stop()
}
