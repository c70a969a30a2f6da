/** The two programs for Event Hubs that docs/events/kafka.md shows or names. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { kafkaTopic } from '../../src/adapters/brokers/kafka/index.ts'
import { tcpProxy } from '../../tools/services/tcp-proxy.ts'
import { kafkaEndpoint } from '../support/azure/kafka-endpoint.ts'
import { connectionStringOf, startStandIn } from '../support/azure/stand-in.ts'
import { migratedDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'
import { runExample } from '../support/example.ts'
import { versionsOf } from '../support/frozen/programs.ts'
import { createTopic, kafkaClient, sharedKafka } from '../support/kafka.ts'

const require = createRequire(import.meta.url)
// Its types need skipLibCheck.
const { EventHubProducerClient } = require('@azure/event-hubs')

const [PRODUCE, FETCH, OFFSET_COMMIT, DESCRIBE_CONFIGS] = [0, 1, 8, 32]

test.skipIf(sharedKafka === undefined).for(versionsOf('examples/azure/event-hubs-kafka.ts'))(
  '%s: the Kafka adapter needs no request that Event Hubs lacks',
  async (file) => {
    const endpoint = await kafkaEndpoint(Number(sharedKafka?.saslBrokers[0]?.split(':')[1]))
    const database = await migratedDatabase()
    onTestFinished(() => database.drop().then(endpoint.close))
    const HUB = await createTopic({ partitions: 2 })
    const password = 'Endpoint=sb://127.0.0.1/'
    const env = { DATABASE_URL: database.url, EVENT_HUBS_ADDRESS: endpoint.address, EVENT_HUBS: password, HUB }
    const output = await runExample(file, { ...env, KAFKAJS_LOG_LEVEL: 'nothing' })
    expect(output).toBe("[ { order_id: 'o-7' } ]")
    const sasl = { mechanism: 'plain', username: '$ConnectionString', password } as const
    const source = kafkaTopic(kafkaClient({ brokers: [endpoint.address], sasl }), HUB, { group: `${HUB}-billing` })
    expect(await source.depth?.(AbortSignal.timeout(60_000))).toEqual({ lag: 0, consumers: 0 })
    expect([...endpoint.passed]).toEqual(expect.arrayContaining([PRODUCE, FETCH, OFFSET_COMMIT]))
    // The adapter asks for the topic's retention, and does without the answer.
    expect([...endpoint.refused]).toEqual([DESCRIBE_CONFIGS])
  },
)

test.for(versionsOf('examples/azure/event-hubs-inbox.ts'))(
  "%s: with Azure's client, an outage of the database skips no event, a key keeps its order, and none is applied twice",
  async (file) => {
    const standIn = await startStandIn()
    standIn.entities.createHub('orders')
    const EVENT_HUBS = connectionStringOf(standIn.port)
    const producer = new EventHubProducerClient(EVENT_HUBS, 'orders')
    const database = await migratedDatabase()
    const pool = new pg.Pool({ connectionString: database.url })
    const proxy = await tcpProxy({ target: { port: Number(new URL(database.url).port) } })
    onTestFinished(async () => {
      await Promise.all([producer.close(), pool.end(), proxy.close()])
      await Promise.all([standIn.close(), database.drop()])
    })
    let errors = ''
    const start = () => {
      const env = { ...process.env, DATABASE_URL: proxy.through(database.url), EVENT_HUBS }
      const child = spawn(process.execPath, [file], { env })
      const exited = once(child, 'exit')
      child.stderr.on('data', (text) => (errors += text))
      onTestFinished(async () => void (child.kill('SIGKILL') && (await exited)))
      return () => child.kill('SIGTERM') && exited
    }
    const checkpointAt = (position: number) =>
      eventually(`a checkpoint at ${position}`, async () => {
        const found = await pool.query('select checkpoint from hub_partitions').catch(() => undefined)
        return found?.rows[0]?.checkpoint?.sequenceNumber === position
      }).catch((error: unknown) => Promise.reject(new Error(errors, { cause: error })))
    const order = (orderId: string) => ({ messageId: orderId, body: { orderId } })

    await producer.sendBatch([order('a'), order('a'), { body: Buffer.from('not JSON') }, { body: { orderId: 'b' } }])
    const stop = start()
    await checkpointAt(3)

    const outage = proxy.cutAt('insert into invoices')
    await producer.sendBatch([order('c')])
    await outage.met
    proxy.refuse()
    proxy.cut()
    await eventually('the inbox has failed', () => /database|store/i.test(errors))
    await checkpointAt(3)
    await proxy.pass()
    // As from a relay on the Kafka endpoint, which has sent its event twice.
    const resent = { body: { orderId: 'd' }, properties: { 'eo-id': Buffer.from('d') } }
    await producer.sendBatch([resent, resent])
    // The handler fails for the first, so the second must wait.
    await producer.sendBatch([{ body: Buffer.from('null') }, order('e')], { partitionKey: 'k' })
    await checkpointAt(8)
    expect(await stop()).toEqual([0, null])

    await pool.query('delete from hub_partitions')
    start()
    await checkpointAt(8)
    const { rows } = await pool.query('select order_id from invoices order by 1')
    expect(rows.map((row) => row.order_id)).toEqual(['a', 'b', 'c', 'd'])
  },
)
