/** The programs in examples/hosts, which run until they are stopped, on a real Kafka. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { Partitioners } from 'kafkajs'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { loaderFor } from '../support/compiled-example.ts'
import { migratedDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'
import { versionsOf } from '../support/frozen/programs.ts'
import { createTopic, kafkaClient, sharedKafka } from '../support/kafka.ts'

const record = (id: string, orderId: string | null) => ({
  key: id,
  headers: { id },
  value: JSON.stringify({ orderId }),
})
const RECORDS = [
  record('a', 'o-1'),
  record('a', 'o-1'),
  record('fails', null),
  { ...record('damaged', null), value: '{"order' },
  { headers: { 'eo-id': 'b' }, value: '{"orderId":"o-2"}' },
]

const PROGRAMS = ['examples/hosts/kafkajs.ts', 'examples/hosts/nestjs.ts'].flatMap(versionsOf)

test.skipIf(sharedKafka === undefined).for(PROGRAMS)(
  '%s applies a repeated record once, and bad ones do not stop the partition',
  { timeout: 180_000 },
  async (file) => {
    const [database, topic] = await Promise.all([migratedDatabase(), createTopic()])
    const pool = new pg.Pool({ connectionString: database.url })
    await pool.query('create table invoices (order_id text not null)')
    const producer = kafkaClient().producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    await producer.send({ topic, messages: RECORDS })
    await producer.disconnect()

    const own = { DATABASE_URL: database.url, KAFKA_BROKERS: sharedKafka?.brokers.join(), TOPIC: topic }
    const child = spawn(process.execPath, [...loaderFor(file), file], {
      env: { ...process.env, ...own, TSX_TSCONFIG_PATH: join(file, '../../tsconfig.json') },
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    let errors = ''
    child.stderr.on('data', (text) => (errors += text))
    const exited = once(child, 'exit')
    onTestFinished(async () => {
      child.kill('SIGKILL')
      await pool.end()
      await database.drop()
    })
    const values = async (query: string) => (await pool.query({ text: query, rowMode: 'array' })).rows.flat()
    const invoices = () => values('select order_id from invoices order by 1')
    await eventually('the last is applied', async () => child.exitCode !== null || (await invoices()).includes('o-2'))
    child.kill('SIGTERM')
    expect(await exited, errors).toEqual([0, null])
    expect(await invoices()).toEqual(['o-1', 'o-2'])
    expect(await values('select message_id from effectively_once.inbox_waiting')).toEqual(['fails'])
    expect(await values('select message_id from effectively_once.inbox_quarantine')).toEqual(['damaged'])
  },
)
