/** A real Debezium reads the outbox into Kafka, with the files that the guide shows. */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import * as api from '@opentelemetry/api'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { kafka, kafkaTopic } from '../../../src/adapters/brokers/kafka/index.ts'
import { openTelemetry } from '../../../src/adapters/otel/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, type ReceivedMessage, type Warning } from '../../../src/index.ts'
import { startPostgres } from '../../../tools/services/postgres.ts'
import { activeTrace, inRequest, startSdk } from '../../adapters/otel/sdk.ts'
import { eventually } from '../../support/eventually.ts'
import { createTopic, kafkaClient, kafkaName, sharedKafka, withAdmin } from '../../support/kafka.ts'
import { debeziumService } from '../../support/services/debezium.ts'
import { installedServer } from '../../support/services/installed.ts'

const program = installedServer('debezium')
const WAIT_MS = 300_000
const KEYS = ['a', 'b', 'ä', undefined]
const TEXT = 'a "quoted" \\ \u0000 😀'
const operation = () => ({ scope: 'orders', key: randomUUID(), payload: null })

test.skipIf(program === undefined || sharedKafka === undefined)(
  'I7, I8, I9: each message is applied once and in order, across a switch from the relay and a killed connector',
  { timeout: 4 * WAIT_MS },
  async () => {
    const server = await startPostgres({ forgetful: true, settings: { wal_level: 'logical', max_wal_senders: '4' } })
    onTestFinished(() => server.stop())
    const pool = new pg.Pool({ connectionString: server.url })
    onTestFinished(() => pool.end())
    const codes: string[] = []
    const onEvent = ({ code }: Warning) => codes.push(code)
    const once = createOnce({ store: postgres(pool), outbox: { readBy: 'debezium', slot: 'outbox' }, onEvent })
    startSdk()
    onTestFinished(openTelemetry(once, api))
    await once.migrate()
    await pool.query(readFileSync('examples/debezium/publication.sql', 'utf8'))
    await pool.query(`
      create role debezium login replication password 'secret';
      grant usage on schema effectively_once to debezium;
      grant select on effectively_once.outbox to debezium;
      create table applied (place serial, n int, key text)`)
    const count = async (from: string) => Number((await pool.query(`select count(*) from ${from}`)).rows[0].count)

    const topic = await createTopic({ partitions: 3 })
    const debezium = await debeziumService({
      program: String(program),
      brokers: sharedKafka?.brokers ?? [],
      env: { DEBEZIUM_PASSWORD: 'secret' },
      connector: {
        ...JSON.parse(readFileSync('examples/debezium/connector.json', 'utf8')),
        'database.hostname': '127.0.0.1',
        'database.port': String(server.port),
        'database.dbname': new URL(server.url).pathname.slice(1),
        'transforms.outbox.route.topic.replacement': topic,
      },
    })
    onTestFinished(() => debezium.stop())
    const until = (what: string, holds: () => Promise<boolean>) =>
      eventually(what, holds, WAIT_MS).catch(async (error) => expect.fail(`${error}\n${await debezium.log()}`))
    await once.check()
    await debezium.start()
    await until('the warning has ended', () => once.check().then(() => codes.includes('recovered')))

    const received = new Map<number, ReceivedMessage>()
    const traces = new Map<number, string | undefined>()
    const group = kafkaName('billing')
    const consumer = once.consumer({
      name: 'billing',
      source: kafkaTopic(kafkaClient(), topic, { group }),
      orderBy: true,
      async handle({ tx, message }) {
        const { n } = message.body as { n: number }
        received.set(n, message)
        traces.set(n, activeTrace())
        await tx.query('insert into applied (n, key) values ($1, $2)', [n, message.orderingKey])
      },
    })
    onTestFinished(() => consumer.stop())
    await consumer.start()

    const ids: string[] = []
    const next = (n = ids.length) => ({
      id: (ids[n] = randomUUID()),
      topic: 'order.created.v1',
      orderingKey: KEYS[n % KEYS.length],
      payload: { n, text: TEXT },
      headers: { tenant: 'äcme' },
      contentType: 'application/vnd.order+json',
    })
    const send = async (by: LiveOnce<pg.PoolClient>) => {
      for (let round = 0; round < 4; round++) {
        await by.transaction(operation(), ({ outbox }) => outbox.add([next(), next(), next(), next()]))
        await by.transaction(operation(), ({ tx }) => by.in(tx).outbox.add(next()))
      }
    }
    const applied = () => until('all are applied', async () => (await count('applied')) >= ids.length)

    // Both the relay and Debezium publish these.
    const former = createOnce({ store: postgres(pool), quiet: true })
    const relay = former.relay({ broker: kafka(kafkaClient(), { topic }) })
    onTestFinished(() => relay.stop())
    await relay.start()
    await send(former)
    const twice = ids.length
    await until('the relay has published', async () => (await count('effectively_once.outbox')) === 0)
    await relay.stop()

    const failing = once.transaction(operation(), async ({ tx }) => {
      await once.in(tx).outbox.add({ topic: 'order.created.v1', payload: { n: -1 } })
      throw new Error('rolled back')
    })
    await expect(failing).rejects.toThrow('rolled back')
    const trace = await inRequest(() => send(once))
    await applied()
    const beforeKill = ids.length
    expect([...ids.keys()].slice(twice).map((n) => traces.get(n))).toEqual(ids.slice(twice).map(() => trace))
    await debezium.kill()
    await send(once)
    await debezium.start()
    await applied()

    await withAdmin(kafkaClient(), (admin) =>
      until('the consumer has acknowledged every repeat', async () => {
        const [committed] = await admin.fetchOffsets({ groupId: group, topics: [topic] })
        const records = committed?.partitions.reduce((sum, { offset }) => sum + Math.max(0, Number(offset)), 0)
        return records === twice + beforeKill + ids.length
      }),
    )
    const { rows } = await pool.query<{ n: number; key: string | null }>('select n, key from applied order by place')
    expect(rows.map(({ n }) => n).sort((one, other) => one - other)).toEqual([...ids.keys()])
    for (const key of KEYS.filter((one) => one !== undefined)) {
      const numbers = rows.filter((row) => row.key === key).map(({ n }) => n)
      expect(numbers).toEqual([...ids.keys()].filter((n) => KEYS[n % KEYS.length] === key))
    }
    for (const [n, id] of ids.entries()) {
      expect(received.get(n)).toMatchObject({
        id,
        type: 'order.created.v1',
        body: { n, text: TEXT },
        headers: { tenant: 'äcme', 'content-type': 'application/vnd.order+json' },
      })
    }
    expect([await count('effectively_once.outbox'), await count('effectively_once.inbox_quarantine')]).toEqual([0, 0])
    await once.check()
    expect(codes.filter((code) => code === 'no-relay' || code === 'not-captured')).toEqual(['not-captured'])
  },
)
