/** A fault in one partition: it stays there, and a loss in it is stored. */
import { Partitioners } from 'kafkajs'
import { describe, test } from 'vitest'
import type { ConnectionState, Delivery } from '../../../../src/contracts/broker/contract.ts'
import { Latch } from '../../../support/http/latch.ts'
import { sharedKafka, withAdmin } from '../../../support/kafka.ts'
import { installedClients } from '../../../support/kafka-clients.ts'
import { type KafkaScene, kafkaScene, numbered, upTo } from '../../../support/scenes/kafka.ts'
import { apply, type Handled, numberOf } from '../../../support/scenes/kafka-handler.ts'

const clients = sharedKafka === undefined ? [] : installedClients()
/** More than the adapter and either client keep in memory. */
const MANY = 60_000

async function produceMany(scene: KafkaScene): Promise<void> {
  for (const round of upTo(MANY / 5_000)) {
    await scene.produce(upTo(5_000).map((n) => numbered(round * 5_000 + n, { key: 'bulk', partition: 0 })))
  }
}

/** A subscription whose deliveries of partition 0 stay unacknowledged until `release`. */
async function holding(scene: KafkaScene, signal: AbortSignal) {
  const [offsets, others, held] = [[] as number[], [] as Delivery[], [] as Delivery[]]
  const failures: string[] = []
  let isHolding = true
  const onDelivery = (delivery: Delivery) => {
    const [, partition, offset] = String(delivery.headers['eo-kafka-position']).split('/')
    if (partition === '0') offsets.push(Number(offset))
    else others.push(delivery)
    if (partition === '0' && isHolding) held.push(delivery)
    else setImmediate(() => void subscribed.then((subscription) => subscription.ack([delivery])))
  }
  const onState = (state: ConnectionState) => void ('reason' in state && failures.push(state.reason))
  const options = { prefetch: 100, onDelivery, onState }
  const subscribed = scene.source().subscribe(options, signal)
  const subscription = await subscribed
  const release = () => {
    isHolding = false
    subscription.ack(held.splice(0))
  }
  return { subscription, offsets, others, failures, release }
}

describe.for(clients)('Kafka with %s', (name) => {
  test('a key whose handler hangs stops no other partition', async (context) => {
    const scene = await kafkaScene(name, context, { partitions: 3 })
    const slow = new Latch()
    context.onTestFinished(slow.open)
    const handle = async (handled: Handled) => {
      if (numberOf(handled.message) < 300) await slow.wait()
      await apply(handled)
    }
    await scene.produce(upTo(300).map((n) => numbered(n, { key: 'bulk', partition: 0 })))
    await scene.consumer({ handle, handlerTimeoutMs: 200_000 }).start()
    await slow.reached
    await scene.produce([1, 2].map((partition) => numbered(300 + partition, { key: `k-${partition}`, partition })))
    await scene.hasApplied(2)
    context.expect(await scene.numbers()).toEqual([301, 302])
  })

  test('a long backlog stops no other partition, and then arrives whole and in order', async (context) => {
    const scene = await kafkaScene(name, context, { partitions: 2 })
    await produceMany(scene)
    const reader = await holding(scene, context.signal)
    context.onTestFinished(() => reader.subscription.close())
    // Each round needs another fetch, so the client would have read the whole backlog after these.
    for (const n of upTo(20)) {
      await scene.produce([numbered(n, { partition: 1 })])
      await scene.until('the other partition goes on', () => reader.others.length > n)
    }
    context.expect((await scene.committed())?.[0]).toBeLessThanOrEqual(0)
    reader.release()
    await scene.hasNoLag()
    context.expect(reader.failures).toEqual([])
    const misplaced = reader.offsets.flatMap((offset, at) => (offset === at ? [] : [[at, offset]]))
    context.expect([reader.offsets.length, misplaced.slice(0, 3)]).toEqual([MANY, []])
  })

  test('a partition that was paused for its backlog is read again after a rebalance', async (context) => {
    const scene = await kafkaScene(name, context, { partitions: 2 })
    await produceMany(scene)
    const reader = await holding(scene, context.signal)
    context.onTestFinished(() => reader.subscription.close())
    for (const n of upTo(10)) {
      await scene.produce([numbered(n, { partition: 1 })])
      await scene.until('the other partition goes on', () => reader.others.length > n)
    }
    await (await holding(scene, context.signal)).subscription.close()
    reader.release()
    await scene.hasNoLag()
    context.expect(new Set(reader.offsets).size).toBe(MANY)
  })

  test.for([
    ['some', 6],
    ['all', 10],
  ] as const)(
    '%s records are deleted just before a partition passes to a running consumer: it is stored',
    async ([, low], context) => {
      const scene = await kafkaScene(name, context, { partitions: 2 })
      const partitions = [0, 1].map((partition) => ({ partition, offset: '0' }))
      await withAdmin(scene.plain, (admin) =>
        admin.setOffsets({ groupId: scene.group, topic: scene.topic, partitions }),
      )
      const source = () => scene.source({ sessionTimeoutMs: 10_000 })
      // This consumer reads nothing, and reports to no store.
      const idle = await source().subscribe({ prefetch: 1, startsPaused: true, onDelivery() {} }, context.signal)
      context.onTestFinished(() => idle.close())
      const consumer = scene.consumer({ source: source() })
      await consumer.start()
      await scene.produce(upTo(20).map((n) => numbered(n, { partition: n % 2 })))
      await scene.until('one partition is done', async () => (await scene.committed())?.includes(10) === true)
      await scene.deleteBefore(low, [0, 1])
      context.expect(await scene.skipped()).toBe(0)
      await idle.close()
      await scene.until('the stored report', async () => (await scene.skipped()) > 0)
      context.expect(await scene.skipped()).toBe(low)
      await scene.hasNoLag()
      context.expect(await scene.numbers()).toHaveLength(20 - low)
    },
  )

  test('the offset stays before deleted records until their report is stored', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(10).map((n) => numbered(n)))
    const partitions = [{ partition: 0, offset: '2' }]
    await withAdmin(scene.plain, (admin) => admin.setOffsets({ groupId: scene.group, topic: scene.topic, partitions }))
    await scene.deleteBefore(6)
    const lock = await scene.pool.connect()
    await lock.query('begin; lock effectively_once.process in share mode')
    const consumer = scene.consumer()
    const starting = consumer.start()
    await scene.until('it gives up', () => /cannot store the report/.test(consumer.health().reason ?? ''))
    const committed = await scene.committed()
    await lock.query('commit')
    lock.release()
    context.expect(committed).toEqual([2])
    await starting
    context.expect(await scene.skipped()).toBe(4)
  })

  test('an aborted transaction at the end of a partition leaves no lag', async (context) => {
    const scene = await kafkaScene(name, context)
    const job = scene.plain.producer({
      transactionalId: scene.group,
      createPartitioner: Partitioners.DefaultPartitioner,
    })
    await job.connect()
    context.onTestFinished(() => job.disconnect())
    await scene.produce([numbered(0)])
    await scene.consumer().start()
    const transaction = await job.transaction()
    await transaction.send({ topic: scene.topic, messages: [numbered(1), numbered(2)] })
    await transaction.abort()
    await scene.until('the offset is after the marker', async () => (await scene.committed())?.[0] === 4)
    context.expect([await scene.numbers(), await scene.skipped()]).toEqual([[0], 0])
  })
})
