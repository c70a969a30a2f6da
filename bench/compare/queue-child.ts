/**
 * A process that fills and drains queues on command, and answers with the milliseconds that this took. Started with
 * DATABASE_URL. An error ends it, and the suite bounds its time.
 *
 * @module
 */

import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { orderInsert } from '../database.ts'
import { MAIL_QUEUES, type MailQueueName } from './mail-queues.ts'
import { QUEUES, type Queue, type QueueName, type Write } from './queues.ts'

export interface Command {
  readonly action: 'fill' | 'drain'
  readonly queue: QueueName | MailQueueName
  readonly items: number
}

/** Ten handlers, and room for the queue's own statements. */
const CONNECTIONS = 14
const POLL_MS = 2

const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'], max: CONNECTIONS, idleTimeoutMillis: 0 })
// Graphile Worker warns about a pool without these listeners.
pool.on('error', fail).on('connect', (client) => client.on('error', fail))

const opened = new Map<Command['queue'], Queue>()
const mailed = new Set<string>()
let unwritten = 0
let onWritten = (): void => {}

const write: Write = async (client, customers) => {
  await client.query(customers.length === 1 ? orderInsert(customers[0] ?? '') : bulkInsert(customers))
  done(customers.length)
}

function onSent(customer: string): void {
  if (mailed.has(customer)) fail(new Error(`${customer} got two mails`))
  mailed.add(customer)
  done(1)
}

function done(items: number): void {
  unwritten -= items
  if (unwritten <= 0) onWritten()
}

const isOfMail = (name: Command['queue']): name is MailQueueName => name in MAIL_QUEUES

const bulkInsert = (customers: readonly string[]) => ({
  name: 'orders_insert',
  text: 'insert into orders (customer, amount_cents) select unnest($1::text[]), 4200',
  values: [customers],
})

async function run({ action, queue: name, items }: Command): Promise<number> {
  const queue =
    opened.get(name) ?? (await (isOfMail(name) ? MAIL_QUEUES[name](pool, onSent) : QUEUES[name](pool, write)))
  opened.set(name, queue)
  if (action === 'drain') return await drain(queue, items)
  await queue.fill(Array.from({ length: items }, (_, at) => ({ customer: `c-${at}` })))
  return 0
}

/** From the start of the workers until the queue has stored the end of each item. Polls begin after the last insert or mail. */
async function drain(queue: Queue, items: number): Promise<number> {
  unwritten = items
  mailed.clear()
  const written = new Promise<void>((resolve) => {
    onWritten = resolve
  })
  const startedMs = performance.now()
  const stop = await queue.start()
  await written
  while ((await pool.query(`${queue.unfinished} limit 1`)).rows.length > 0) await sleep(POLL_MS)
  const ms = performance.now() - startedMs
  await stop()
  return ms
}

function fail(error: unknown): never {
  console.error(error)
  process.exit(1)
}

process.on('message', (command: Command) => void run(command).then((ms) => process.send?.(ms), fail))
process.on('disconnect', () => process.exit(0))
process.send?.(0)
