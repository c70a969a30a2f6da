/** A topic that is deleted and created again. ./partition-ends.release.test.ts has the rules for a broker without topic ids. */
import type { ChildProcess } from 'node:child_process'
import type { Message } from 'kafkajs'
import { describe, type TestContext, test, vi } from 'vitest'
import { FETCH_WAIT_MS } from '../../../../src/adapters/brokers/kafka/client.ts'
import type { Subscription } from '../../../../src/contracts/broker/contract.ts'
import { pause } from '../../../../src/shared/waiting.ts'
import { Latch } from '../../../support/http/latch.ts'
import { kafkaClient, sharedKafka, withAdmin } from '../../../support/kafka.ts'
import { installedClients } from '../../../support/kafka-clients.ts'
import { type KafkaScene, kafkaScene, numbered, upTo } from '../../../support/scenes/kafka.ts'
import { apply } from '../../../support/scenes/kafka-handler.ts'

const clients = sharedKafka === undefined ? [] : installedClients()
/** Longer than the pause between two looks at a topic. */
const IDLE_MS = 17_000

/** The adapter cannot ask a wrapped kafkajs for ids, as it cannot ask an old broker. */
function withoutTopicIds() {
  const client = kafkaClient({ brokers: sharedKafka?.brokers ?? [] })
  return Object.assign(client, { admin: client.admin.bind(client) })
}

/** Freezes the consumer for longer than a fetch. Otherwise the error of that fetch would show the new topic. */
async function createAgainUnseen(scene: KafkaScene, consumer: ChildProcess, records: Message[]): Promise<void> {
  consumer.kill('SIGSTOP')
  await pause(2 * FETCH_WAIT_MS)
  await scene.createAgain()
  await scene.produce(records)
  consumer.kill('SIGCONT')
}

/** Reads the topic to its end. */
async function warningsWithoutStore(scene: KafkaScene, { signal }: TestContext): Promise<string[]> {
  const warnings: string[] = []
  const subscribing: Promise<Subscription> = scene.source().subscribe(
    {
      prefetch: 10,
      onDelivery: (delivery) => void subscribing.then((subscription) => subscription.ack([delivery])),
      onSkipped: async (_, warning) => void warnings.push(warning),
    },
    signal,
  )
  const subscription = await subscribing
  await scene.hasNoLag()
  await subscription.close()
  return warnings
}

describe.concurrent.for(clients)('Kafka with %s', (name) => {
  test('a topic that is deleted and created again is read from its start', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.add(20)
    await scene.relay()
    await scene.consumer().start()
    await scene.hasApplied(20)
    await scene.hasNoLag()
    await scene.createAgain()
    await scene.add(5)
    await scene.hasApplied(25)
    context.expect(await scene.numbers()).toEqual(upTo(25))
  })

  test('a new topic that has outgrown the offset of a busy consumer is read from its start too', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(40).map((n) => numbered(n)))
    const slow = new Latch()
    await scene.consumer({ prefetch: 20, handle: (handled) => slow.wait().then(() => apply(handled)) }).start()
    await slow.reached
    await scene.createAgain()
    await scene.produce(upTo(60).map((n) => numbered(100 + n)))
    slow.open()
    const fresh = async () => (await scene.numbers()).filter((n) => n >= 100)
    await scene.until('all new records are applied', async () => (await fresh()).length >= 60)
    context.expect(await fresh()).toEqual(upTo(60).map((n) => 100 + n))
  })

  test('a new topic that ends at the old offset is read, although no further record arrives', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(4).map((n) => numbered(n)))
    const { child } = await scene.process({ SESSION_TIMEOUT_MS: '120000' })
    await scene.hasNoLag()
    await pause(IDLE_MS)
    await createAgainUnseen(
      scene,
      child,
      upTo(4).map((n) => numbered(100 + n)),
    )
    await scene.hasApplied(8)
    context.expect(await scene.numbers()).toEqual([...upTo(4), ...upTo(4).map((n) => 100 + n)])
  })

  test('a new topic whose records carry old timestamps is listed, and a reset reads it', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(40).map((n) => numbered(n)))
    const { child } = await scene.process({ SESSION_TIMEOUT_MS: '20000' })
    await scene.hasNoLag()
    const timestamp = String(Date.now() - 3_600_000)
    await createAgainUnseen(
      scene,
      child,
      upTo(60).map((n) => numbered(100 + n, { timestamp })),
    )
    await scene.until('the entry', async () => (await scene.skipped()) > 0)
    await scene.hasNoLag()
    child.kill('SIGKILL')
    const reset = { groupId: scene.group, topic: scene.topic, earliest: true }
    await vi.waitFor(() => withAdmin(scene.plain, (admin) => admin.resetOffsets(reset)), { timeout: 60_000 })
    await scene.consumer().start()
    await scene.hasApplied(100)
    context.expect(await scene.numbers()).toEqual([...upTo(40), ...upTo(60).map((n) => 100 + n)])
  })

  test('an old offset that a killed consumer has committed to a new topic is listed at the next start', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(4).map((n) => numbered(n)))
    const first = scene.consumer()
    await first.start()
    await scene.hasNoLag()
    await first.stop()
    await scene.createAgain()
    await scene.produce(upTo(6).map((n) => numbered(100 + n)))
    const left = { groupId: scene.group, topic: scene.topic, partitions: [{ partition: 0, offset: '4' }] }
    await vi.waitFor(() => withAdmin(scene.plain, (admin) => admin.setOffsets(left)), { timeout: 60_000 })
    const next = scene.consumer()
    await next.start()
    context
      .expect([await scene.skipped(), next.health().warning])
      .toEqual([1, context.expect.stringContaining('reset the group')])
    await next.stop()
    const later = scene.consumer()
    await later.start()
    context.expect(later.health().warning).toBeUndefined()
  })

  test.for(name === 'kafkajs' ? ['id', 'since'] : ['id'])(
    'without a store, the %s in the commit of a killed consumer shows a new topic',
    async (field, context) => {
      const scene = await kafkaScene(name, context, field === 'id' ? {} : { client: withoutTopicIds() })
      const { topic, group: groupId, plain } = scene
      await scene.produce(upTo(4).map((n) => numbered(n)))
      const beforeDeletion = [await warningsWithoutStore(scene, context), await warningsWithoutStore(scene, context)]
      const [commits] = await withAdmin(plain, (admin) => admin.fetchOffsets({ groupId, topics: [topic] }))
      const { metadata = null } = commits?.partitions[0] ?? {}
      context.expect([beforeDeletion, metadata]).toEqual([[[], []], context.expect.stringContaining(` ${field}=`)])

      await scene.createAgain()
      await scene.produce(upTo(6).map((n) => numbered(100 + n)))
      const killed = plain.consumer({ groupId })
      await killed.subscribe({ topics: [topic] })
      await killed.run({ autoCommit: false, eachBatch: async () => {} })
      await killed.commitOffsets([{ topic, partition: 0, offset: '5', metadata }])
      await killed.disconnect()
      context
        .expect([await warningsWithoutStore(scene, context), await warningsWithoutStore(scene, context)])
        .toEqual([[context.expect.stringContaining('reset the group')], []])
    },
  )

  if (name === 'kafkajs') {
    test.for([
      [30, 'Topic "[^"]+" was created again'],
      [60, 'may have been created again'],
    ] as const)(
      'without ids, a new topic that begins with %d old records does not pass for one of 40',
      async ([old, warning], context) => {
        const scene = await kafkaScene(name, context, { client: withoutTopicIds() })
        await scene.produce(upTo(40).map((n) => numbered(n)))
        const slow = new Latch()
        const consumer = scene.consumer({ prefetch: 20, handle: (handled) => slow.wait().then(() => apply(handled)) })
        await consumer.start()
        await slow.reached
        await scene.createAgain()
        const timestamp = String(Date.now() - 3_600_000)
        await scene.produce(upTo(60).map((n) => numbered(100 + n, n < old ? { timestamp } : {})))
        slow.open()
        await scene.until('the entry', async () => (await scene.skipped()) > 0)
        context.expect(consumer.health().warning).toMatch(new RegExp(warning))
        context.expect(await scene.skipped()).toBe(1)
      },
    )

    test('without ids, an old backlog and deleted records that were read do not pass for a new topic', async (context) => {
      const scene = await kafkaScene(name, context, { client: withoutTopicIds() })
      const timestamp = String(Date.now() - 3_600_000)
      await scene.produce(upTo(4).map((n) => numbered(n, { timestamp })))
      const first = scene.consumer()
      await first.start()
      await scene.hasApplied(4)
      await scene.produce(upTo(4).map((n) => numbered(4 + n)))
      await scene.hasApplied(8)
      await scene.hasNoLag()
      const whileRunning = first.health().warning
      await first.stop()
      const read = { topic: scene.topic, partitions: [{ partition: 0, offset: '8' }] }
      await withAdmin(scene.plain, async (admin) => {
        // kafkajs deletes only in a topic whose metadata it has loaded.
        await admin.fetchTopicOffsets(scene.topic)
        await admin.deleteTopicRecords(read)
      })
      const next = scene.consumer()
      await next.start()
      const warnings = `${whileRunning} ${next.health().warning}`
      context.expect([warnings.includes('created again'), await scene.skipped()]).toEqual([false, 0])
    })

    test('without ids, a group that was stopped lists a new topic once, and reads it whole', async (context) => {
      const scene = await kafkaScene(name, context, { client: withoutTopicIds() })
      const warningOfRun = async () => {
        const consumer = scene.consumer()
        await consumer.start()
        await scene.hasNoLag()
        const { warning } = consumer.health()
        await consumer.stop()
        return warning ?? ''
      }
      await scene.produce(upTo(4).map((n) => numbered(n)))
      await warningOfRun()
      await scene.createAgain()
      await scene.produce(upTo(4).map((n) => numbered(100 + n)))
      context.expect(await warningOfRun()).toContain('its unread records are lost')
      context.expect(await warningOfRun()).not.toContain('created again')
      context.expect([await scene.skipped(), (await scene.numbers()).length]).toEqual([1, 8])
    })

    test('without ids, a producer that always sets old timestamps causes no entry at a restart', async (context) => {
      const scene = await kafkaScene(name, context, { client: withoutTopicIds() })
      const { topic, group: groupId, plain } = scene
      let produced = 0
      const produce = () => scene.produce([numbered(produced++, { timestamp: String(Date.now() - 3_600_000) })])
      await produce()
      await produce()
      const first = scene.consumer()
      await first.start()
      await scene.until('a commit names a record', async () => {
        await produce()
        const [commits] = await withAdmin(plain, (admin) => admin.fetchOffsets({ groupId, topics: [topic] }))
        return / record=0:[1-9]/.test(commits?.partitions[0]?.metadata ?? '')
      })
      await first.stop()
      await produce()
      context.expect(await warningsWithoutStore(scene, context)).toEqual([])
    })
  }
})
