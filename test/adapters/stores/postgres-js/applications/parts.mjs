/** Runs each part that has a loop of its own, in a project without `pg`. */
import { createOnce, currentOutbox } from 'effectively-once'
import { guardedSql, postgresJs } from 'effectively-once/postgres-js'
import { memoryBroker } from 'effectively-once/testing'
import postgres from 'postgres'

console.log(await import('pg').catch((error) => error.code))

const sql = guardedSql(postgres(process.env.DATABASE_URL, { transform: postgres.camel }))
const once = createOnce({ store: postgresJs(sql) })
await once.migrate()
await sql`create table seen (part_name text)`
const see = async (partName) => void (await sql`insert into seen ${sql({ partName })}`)
const add = (topic) =>
  once.transaction({ scope: 's', key: topic, payload: null }, () => currentOutbox().add({ topic, payload: 1 }))

const job = once.define('job', { handler: (op) => op.transaction('see', () => see('worker')) })
const worker = once.worker({ kinds: [job] })
await worker.start()
await job.start({ scope: 's', key: 'job', payload: null })
await worker.drain()
await worker.stop()

const broker = memoryBroker()
broker.queue('billing', { topics: ['billed'] })
const consumer = once.consumer({ name: 'billing', source: broker.source('billing'), handle: () => see('consumer') })
let relay
await new Promise((resolve, reject) => {
  relay = once.relay({ broker, onEvent: (event) => event.hearing === true && resolve() })
  relay.start().catch(reject)
})
await consumer.start()
await add('billed')
await relay.drain()
await consumer.drain()
await Promise.all([relay.stop(), consumer.stop()])

const listeners = await once.listen({ sales: { topics: ['sold'], handle: () => see('listener') } })
await add('sold')
await listeners.drain()
await listeners.stop()

console.log((await sql`select * from seen`).map((row) => row.partName).join())
await sql.end()
