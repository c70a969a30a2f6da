/**
 * An order and its event in one transaction, and a relay in the same process that publishes with confirms.
 *
 * RELAY in the environment changes it: with `listen` it also wakes on a notification, and with `no-id` it publishes
 * without a message id.
 */
import { createServer } from 'node:http'
import amqp from 'amqplib'
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const has = (word: string): boolean => process.env['RELAY'] === word

const file: DrillFile = {
  setUp: 'create table orders (ref text primary key); create table outbox (ref text primary key)',
  async start({ databaseUrl, amqpUrl }) {
    // An unhandled error ends the process, and the drill starts it again.
    const pool = new pg.Pool({ connectionString: databaseUrl })
    const connection = await amqp.connect(amqpUrl)
    connection.on('close', () => process.exit(1))
    const channel = await connection.createConfirmChannel()
    const inTransaction = async (work: (client: pg.PoolClient) => Promise<void>): Promise<void> => {
      const client = await pool.connect()
      await client.query('begin')
      await work(client)
      await client.query('commit')
      client.release()
    }
    const relay = (): Promise<void> =>
      inTransaction(async (client) => {
        const { rows } = await client.query('select ref from outbox for update skip locked')
        if (rows.length === 0) return
        for (const { ref } of rows) {
          channel.sendToQueue('events', Buffer.from('{}'), {
            persistent: true,
            ...(!has('no-id') && { messageId: ref }),
          })
        }
        await channel.waitForConfirms()
        await client.query('delete from outbox where ref = any($1)', [rows.map(({ ref }) => ref)])
      })
    setInterval(() => void relay(), 100)
    if (has('listen')) {
      const listener = await pool.connect()
      listener.on('notification', () => void relay())
      void listener.query('listen outbox')
    }
    return createServer(({ url }, response) => {
      void inTransaction(async (client) => {
        const { rowCount } = await client.query('insert into orders values ($1) on conflict do nothing', [url])
        if (rowCount === 1) await client.query('insert into outbox values ($1)', [url])
        await client.query('notify outbox')
      }).then(() => response.writeHead(201).end())
    })
  },
  deliver: { path: '/1' },
  effects: { queue: 'events' },
  settleMs: 1_500,
}

export default file
