/**
 * The problems and counts of queues, from a consumer's row to `list`, the console and the gauges.
 * ../standstill/every-state.heavy.test.ts has their alerts.
 */
import amqp from 'amqplib'
import pg from 'pg'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { rabbitmqQueue } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { READS } from '../../../src/admin/gauges/reads.ts'
import { ELSEWHERE_AFTER_MS } from '../../../src/domain/inbox/competing-consumers.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { ROW_MS } from '../../../src/domain/process/timer.ts'
import type { LiveOnce, Source, Warning } from '../../../src/index.ts'
import { findingTable } from '../../../tools/cli/list/findings.ts'
import { attention } from '../../../tools/console/reads/attention.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { eventually } from '../../support/eventually.ts'
import { Latch } from '../../support/http/latch.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { sampleNow, writeRow } from '../../support/process-rows.ts'
import { amqpUrl, uniqueName } from '../../support/rabbitmq.ts'
import { codeOf, PREVIOUS } from '../../support/released-code.ts'
import { upgradedDatabase, upgradedMongo } from '../../support/upgraded-database.ts'
import { onceOn } from './rows.ts'

const old = await codeOf<{ mongodb: typeof mongodb }>(PREVIOUS, ['mongodb'])

/** The store of this release and of the last release, on one database. */
async function onPostgres(): Promise<[object, object]> {
  const database = await upgradedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return [postgres(pool), old.postgres(pool)]
}

async function onMongo(): Promise<[object, object]> {
  const { db } = await upgradedMongo(sharedMongo)
  return [mongodb(db), old.mongodb(db)]
}

/** Starts a consumer of the last release, and lets its timer write one row. */
async function oldConsumer(store: object, name: string, source: Source): Promise<void> {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  vi.stubEnv('NODE_ENV', 'development')
  try {
    const once = old.createOnce({ store: store as never, quiet: true, purge: false })
    onTestFinished(() => once.close())
    await once.consumer({ name, source, handle() {} }).start()
    vi.advanceTimersByTime(ROW_MS)
    const hasRow = async () => (await once.admin.processes()).some(({ parts }) => parts[0]?.name === name)
    await eventually('its row is written', hasRow)
  } finally {
    vi.useRealTimers().unstubAllEnvs()
  }
}

async function shown(once: LiveOnce<unknown>) {
  await sampleNow(once)
  const { findings = [] } = await once.admin.standstills()
  expect((await attention(once.admin)).findings.map(({ name }) => name)).toEqual(findings.map(({ name }) => name))
  const readings = (await Promise.all(READS.map((read) => read(engineOf('test', once))))).flat()
  const ofQueues = readings.filter(({ gauge }) => gauge.startsWith('queue_'))
  return {
    list: findingTable(findings, undefined).rows.map(([state, name]) => `${state}: ${name}`),
    gauges: Object.fromEntries(
      ofQueues.map(({ gauge, labels, value }) => [`${gauge} ${Object.values(labels).join()}`, value]),
    ),
  }
}

describe.each([
  ['PostgreSQL', onPostgres, true],
  ['MongoDB', onMongo, sharedMongo !== undefined],
] as const)('on %s, beside a process of the last release', (_, open, isThere) => {
  test.runIf(isThere)(
    'skipped records, a stalled partition and a shared queue are shown, and an unknown lag is not 0',
    async () => {
      const [store, former] = await open()
      const broker = memoryBroker()
      const log = (name: string, depth: NonNullable<Source['depth']>, skipped = 0): Source => {
        broker.queue(name, { topics: [] })
        const subscribe: Source['subscribe'] = (options, signal) => {
          if (skipped > 0) void options.onSkipped?.(skipped, 'Raise the retention.')
          return broker.source(name).subscribe(options, signal)
        }
        return { name, brokerName: 'kafka', isLog: true, subscribe, depth }
      }
      broker.queue('orders', { topics: [] })
      const once = onceOn(store)
      for (const [name, source] of Object.entries({
        invoices: broker.source('orders'),
        skips: log('a', async () => ({ lag: 0, consumers: 1 }), 100),
        stalls: log('b', async () => ({ lag: 4, consumers: 1, stalledMs: 300_000 })),
        unknown: log('c', () => Promise.reject(new Error('no answer'))),
      })) {
        await once.consumer({ name, source, handle() {} }).start()
      }
      await oldConsumer(former, 'mails', broker.source('orders'))

      const { list, gauges } = await shown(once)
      expect(list).toEqual([
        'queue-stalled: stalls on b',
        'queue-shared: invoices and mails on orders',
        'records-skipped: skips',
      ])
      expect(gauges).toMatchObject({
        'queue_troubles queue-stalled': 1,
        'queue_troubles queue-shared': 1,
        'queue_troubles records-skipped': 1,
        'queue_ready stalls on b': 4,
      })
      expect(Object.keys(gauges).filter((name) => name.endsWith('on c'))).toEqual(['queue_unacknowledged unknown on c'])
      const { queues } = await once.admin.overview()
      expect(queues?.find(({ name }) => name === 'unknown on c')).toEqual({ name: 'unknown on c', unacknowledged: 0 })
    },
  )
})

describe.skipIf(amqpUrl === null)('on RabbitMQ', () => {
  const connect = () => amqp.connect(String(amqpUrl))

  async function queueWith(count: number): Promise<string> {
    const [queue, connection] = [uniqueName('orders'), await connect()]
    const channel = await connection.createConfirmChannel()
    onTestFinished(() => channel.deleteQueue(queue).then(() => connection.close()))
    await channel.assertQueue(queue, { durable: true })
    for (let n = 0; n < count; n++) channel.sendToQueue(queue, Buffer.from('1'), { messageId: `m-${n}` })
    await channel.waitForConfirms()
    return queue
  }

  test('the deliveries that two processes hold are added up', async () => {
    const [[store], queue, slow] = [await onPostgres(), await queueWith(10), new Latch()]
    const processes = [onceOn(store), onceOn(store)] as const
    onTestFinished(() => slow.open())
    const all = async () => {
      await sampleNow(processes[0])
      const { gauges } = await shown(processes[1])
      return [gauges[`queue_ready ${queue}`], gauges[`queue_unacknowledged ${queue}`]]
    }
    for (const once of processes) {
      const options = { prefetch: 3, concurrency: 1, handle: () => slow.wait() }
      await once.consumer({ name: 'billing', source: rabbitmqQueue(connect, queue), ...options }).start()
    }
    await expect.poll(all, { timeout: 60_000 }).toEqual([4, 6])
    slow.open()
    await expect.poll(all, { timeout: 60_000 }).toEqual([0, 0])
  })

  test('a name in another process is warned of after that process has written its row', async () => {
    const [[store], queue, warnings] = [await onPostgres(), await queueWith(0), [] as Warning[]]
    const options = { source: rabbitmqQueue(connect, queue), handle() {} }
    const first = onceOn(store)
    await first.consumer({ name: 'invoices', ...options }).start()
    await sampleNow(first)
    const [row] = await first.admin.processes()
    await writeRow(store, { parts: row?.parts ?? [] })
    const second = onceOn(store, { onEvent: (one: Warning) => one.code === 'queue-shared' && warnings.push(one) })
    // Fake timers would also end the heartbeats of RabbitMQ.
    const timers = vi.spyOn(globalThis, 'setTimeout')
    await second.consumer({ name: 'mails', ...options }).start()
    const [look] = timers.mock.calls.find(([, ms]) => ms === ELSEWHERE_AFTER_MS) ?? []
    timers.mockRestore()
    look?.()
    await eventually('the warning', () => warnings.length > 0)
    expect(warnings).toMatchObject([{ message: expect.stringMatching(/"mails".*"invoices"/) }])
  })

  test('two names on one queue are warned of and listed, but not beside a namesake on another broker', async () => {
    const [[store], queue, warnings] = [await onPostgres(), await queueWith(0), [] as Warning[]]
    const once = onceOn(store, { onEvent: (one: Warning) => one.code === 'queue-shared' && warnings.push(one) })
    const other = memoryBroker()
    other.queue(queue, { topics: [] })
    // As a second virtual host, which only its count of consumers tells apart.
    const namesake = Object.assign(other.source(queue), { brokerName: 'rabbitmq' })
    await once.consumer({ name: 'invoices', source: rabbitmqQueue(connect, queue), handle() {} }).start()
    await once.consumer({ name: 'abroad', source: namesake, handle() {} }).start()
    expect([(await shown(once)).list, warnings]).toEqual([[], []])
    const mails = (own: typeof connect) =>
      once.consumer({ name: 'mails', source: rabbitmqQueue(own, queue), handle() {} })
    await expect(mails(connect).start()).rejects.toThrow(/"mails".*"invoices"/)
    // Another function may lead to another virtual host.
    await mails(() => connect()).start()
    expect((await shown(once)).list).toEqual([`queue-shared: invoices and mails on ${queue}`])
    await eventually('the warning', () => warnings.length > 0)
    expect(warnings).toMatchObject([{ message: expect.stringMatching(/"mails".*"invoices"/) }])
  })
})
