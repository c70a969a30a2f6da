/** A real Debezium gets the messages that were kept while it had no slot. */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { kafkaTopic } from '../../../src/adapters/brokers/kafka/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { startPostgres } from '../../../tools/services/postgres.ts'
import { eventually } from '../../support/eventually.ts'
import { createTopic, kafkaClient, kafkaName, sharedKafka } from '../../support/kafka.ts'
import { debeziumService } from '../../support/services/debezium.ts'
import { installedServer } from '../../support/services/installed.ts'

const program = installedServer('debezium')
const WAIT_MS = 300_000

test.skipIf(program === undefined || sharedKafka === undefined)(
  'messages from before the first slot, and from after its loss, arrive in order and with their ids',
  { timeout: 4 * WAIT_MS },
  async () => {
    const server = await startPostgres({ forgetful: true, settings: { wal_level: 'logical', max_wal_senders: '4' } })
    onTestFinished(() => server.stop())
    const pool = new pg.Pool({ connectionString: server.url })
    onTestFinished(() => pool.end())
    const once = createOnce({ store: postgres(pool), outbox: { readBy: 'debezium', slot: 'outbox' }, quiet: true })
    onTestFinished(() => once.close())
    await once.migrate()
    await pool.query(readFileSync('examples/debezium/publication.sql', 'utf8'))
    await pool.query(`create role debezium login replication password 'secret';
      grant usage on schema effectively_once to debezium; grant select on effectively_once.outbox to debezium`)

    const topic = await createTopic({ partitions: 1 })
    const debezium = await debeziumService({
      program: String(program),
      brokers: sharedKafka?.brokers ?? [],
      env: { DEBEZIUM_PASSWORD: 'secret' },
      offsetFlushMs: 1_000,
      connector: {
        ...JSON.parse(readFileSync('examples/debezium/connector.json', 'utf8')),
        'slot.failover': 'true',
        'database.hostname': '127.0.0.1',
        'database.port': String(server.port),
        'database.dbname': new URL(server.url).pathname.slice(1),
        'transforms.outbox.route.topic.replacement': topic,
      },
    })
    onTestFinished(() => debezium.stop())
    const until = (what: string, holds: () => Promise<boolean>) =>
      eventually(what, holds, WAIT_MS).catch(async (error) => expect.fail(`${error}\n${await debezium.log()}`))
    const hasSlot = async (where: string) =>
      (await pool.query(`select from pg_replication_slots where ${where}`)).rowCount === 1

    const [ids, received]: [string[], string[]] = [[], []]
    const source = kafkaTopic(kafkaClient(), topic, { group: kafkaName('billing') })
    await once
      .consumer({ name: 'billing', source, orderBy: true, handle: ({ message }) => void received.push(message.id) })
      .start()
    const addAndStart = async () => {
      for (let n = 0; n < 5; n++) {
        await once.transaction({ scope: 'orders', key: randomUUID(), payload: null }, async ({ outbox }) => {
          ids.push(await outbox.add({ topic: 'order.created.v1', orderingKey: 'a', payload: n }))
        })
      }
      expect((await once.admin.standstills()).findings).toMatchObject([{ state: 'not-captured', count: 5 }])
      await debezium.start()
      await until('all have arrived', () => once.check().then(() => received.length >= ids.length))
    }

    await addAndStart()
    expect(await hasSlot('failover')).toBe(true)
    await until('an offset is stored', () => debezium.hasOffsets())
    await debezium.kill()
    await until('the slot is free', () => hasSlot('not active'))
    await pool.query("select pg_drop_replication_slot('outbox')")
    await debezium.resetOffsets()
    await addAndStart()
    expect(received).toEqual(ids)
    expect((await once.admin.standstills()).findings).toBeUndefined()
  },
)
