/** Replies on RabbitMQ: a consumer that is killed before its reply, and an address that ends the connection. */
import { spawn } from 'node:child_process'
import { once as next } from 'node:events'
import pg from 'pg'
import { afterAll, afterEach, expect, onTestFinished, test } from 'vitest'
import { rabbitmqQueue } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import { programOf } from '../../support/processes/program.ts'
import { amqpUrl, connect, uniqueName } from '../../support/rabbitmq.ts'
import { consume } from '../../support/scenes/consume.ts'
import { empty } from '../../support/tables.ts'

const database = await migratedDatabase()
const pool = new pg.Pool({ connectionString: database.url, max: 8 })
await pool.query('create table tickets (number serial)')
afterEach(async () => {
  await empty(pool)
  await pool.query('truncate tickets restart identity')
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const onPostgres = () => createOnce({ store: postgres(pool), quiet: true })
const count = async (from: string) => (await pool.query(`select from ${from}`)).rowCount

test.skipIf(amqpUrl === null).for([
  ['the broker', '0'],
  ['the waiting table, in its last attempt', '1'],
])('R65: a crash between commit and reply loses no reply to a request from %s', async ([, failsFirst]) => {
  const connection = await connect()
  const channel = await connection.createConfirmChannel()
  const queue = uniqueName('requests')
  await channel.assertQueue(queue, { durable: true })
  onTestFinished(() => channel.deleteQueue(queue).then(() => connection.close()))
  const { queue: replyTo } = await channel.assertQueue('', { exclusive: true })
  const replies: string[] = []
  await channel.consume(replyTo, (one) => replies.push(`${one?.properties.correlationId} ${one?.content.toString()}`))
  channel.sendToQueue(queue, Buffer.from('{}'), { messageId: 'm-1', replyTo, correlationId: 'a' })
  await channel.waitForConfirms()

  const env = {
    ...process.env,
    DATABASE_URL: database.url,
    AMQP_URL: amqpUrl ?? '',
    QUEUE: queue,
    FAIL_FIRST: failsFirst,
  }
  const child = spawn(process.execPath, [await programOf('replier.ts')], { env, stdio: 'inherit' })
  expect(await next(child, 'exit')).toEqual([null, 'SIGKILL'])
  expect(replies).toEqual([])
  await pool.query('update effectively_once.inbox_waiting set due_at = clock_timestamp()')

  await consume(onPostgres(), {
    source: rabbitmqQueue(connect, queue),
    replies: true,
    attemptsMax: 2,
    handle: () => 'again',
  })
  await eventually('the reply', async () => replies.length > 0 && (await count('effectively_once.inbox_waiting')) === 0)
  expect([[...new Set(replies)], await count('tickets')]).toEqual([['a {"number":1}'], 1])
})

test.skipIf(amqpUrl === null)('R65: a reply to a damaged direct reply-to address is not tried again', async () => {
  const connection = await connect()
  const channel = await connection.createChannel()
  const queue = uniqueName('requests')
  await channel.assertQueue(queue, { durable: true })
  onTestFinished(() => channel.deleteQueue(queue).then(() => connection.close()))
  const replyTo = 'amq.rabbitmq.reply-to'
  const replies: unknown[] = []
  await channel.consume(replyTo, (one) => replies.push(one?.properties.correlationId), { noAck: true })
  // RabbitMQ 3.10 closes the connection that publishes to this address.
  channel.sendToQueue(queue, Buffer.from('{}'), { messageId: 'damaged', replyTo: `${replyTo}.g1h2AA.x` })
  channel.sendToQueue(queue, Buffer.from('{}'), { messageId: 'next', replyTo })

  await consume(onPostgres(), { source: rabbitmqQueue(connect, queue), replies: true, concurrency: 1, handle: () => 1 })
  await eventually('the next reply', () => replies.includes('next'))
  expect(await count("effectively_once.inbox_waiting where message_id = 'damaged'")).toBe(0)
})
