/** A relay and a consumer on three RabbitMQ nodes, while the leader of their queue is killed. */
import { randomUUID } from 'node:crypto'
import amqp from 'amqplib'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { quorumQueue, rabbitmq, rabbitmqQueue, topicExchange } from '../../../../src/adapters/brokers/rabbitmq/index.ts'
import { pause } from '../../../../src/shared/waiting.ts'
import { type RabbitService, startNode } from '../../../../tools/services/rabbitmq.ts'
import { findRabbit, startScriptOf } from '../../../../tools/services/rabbitmq-search.ts'
import { reservePorts } from '../../../../tools/services/reserved-ports.ts'
import { canStartNode, eventually, uniqueName } from '../../../support/rabbitmq.ts'
import { type Bench, openBench, SCHEMA } from '../../../support/scenes/relay.ts'

const NAMES = ['first@localhost', 'second@localhost', 'third@localhost']
const WAIT_MS = 300_000

/** The first node runs the epmd of all, so it is never killed. */
async function startCluster(nodes: RabbitService[]): Promise<void> {
  const found = await findRabbit({ url: false })
  if (found.kind !== 'server') throw new Error('no RabbitMQ server to start')
  const server = (await startScriptOf(found.server)) ?? found.server
  const cookie = randomUUID().replaceAll('-', '')
  const settings = {
    'cluster_formation.peer_discovery_backend': 'classic_config',
    'cluster_formation.classic_config.nodes.1': NAMES[0] ?? '',
  }
  let epmdPort: number | undefined
  for (const name of NAMES) {
    const ports = await reservePorts()
    epmdPort ??= ports.epmdPort
    nodes.push(await startNode(server, { ...ports, epmdPort }, { settings, startTimeoutMs: WAIT_MS }, { name, cookie }))
  }
}

/** Tries the nodes in turn, as a load balancer does. */
function connectTo(...nodes: RabbitService[]): () => Promise<amqp.ChannelModel> {
  let attempts = 0
  return () => amqp.connect((nodes[attempts++ % nodes.length] as RabbitService).url, { noDelay: true })
}

describe.skipIf(!canStartNode)('three RabbitMQ nodes', () => {
  const nodes: RabbitService[] = []
  let bench: Bench
  beforeAll(async () => {
    bench = await openBench()
    await bench.pool.query('create table applied (queue text, id text)')
    await startCluster(nodes)
  }, 3 * WAIT_MS)
  afterEach(() => bench.reset())
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.stop()))
    await bench?.close()
  })

  test.for(['relay', 'consumer'])(
    'R28 R29: the leader is killed under load, with the %s connected to it: no message is lost or applied twice',
    async (atLeader) => {
      const [first, leader, third] = nodes as [RabbitService, RabbitService, RabbitService]
      const [exchange, queue] = [uniqueName('exchange'), uniqueName('queue')]
      const topology = [topicExchange(exchange), quorumQueue(queue, { bindings: [{ exchange, pattern: '#' }] })]
      // The node that declares a queue becomes its leader.
      const declaring = rabbitmq(connectTo(leader), { exchange, topology }).openPublisher({ publishTimeoutMs: 1_000 })
      await declaring.ready(AbortSignal.timeout(WAIT_MS))
      await declaring.close()
      const listed = await first.ctl('list_queues', 'name', 'leader', 'online', '--formatter', 'json')
      const shown = (JSON.parse(listed) as { name: string }[]).find(({ name }) => name === queue)
      expect(shown).toMatchObject({ leader: NAMES[1], online: expect.arrayContaining(NAMES) })
      await leader.flush()

      const connect = (part: string) => (part === atLeader ? connectTo(leader, third) : connectTo(first))
      const consumer = bench.once.consumer({
        name: 'ledger',
        source: rabbitmqQueue(connect('consumer'), queue, { topology }),
        async handle({ tx, message }) {
          await tx.query('insert into applied values ($1, $2)', [queue, message.id])
        },
      })
      await consumer.start()
      const broker = rabbitmq(connect('relay'), { exchange, topology })
      await bench.relay({ broker, leaseMs: 30_000, publishTimeoutMs: 10_000 })
      const applied = (what = '*') => bench.number(`select count(${what}) from applied where queue = $1`, [queue])
      const ids: string[] = []
      const writing = new AbortController()
      const written = (async () => {
        while (!writing.signal.aborted) {
          const messages = Array.from({ length: 50 }, (_, n) => ({
            topic: 'paid',
            orderingKey: `k${n % 10}`,
            payload: n,
          }))
          ids.push(...(await bench.commit(messages)))
          await pause(50)
        }
      })()
      try {
        await eventually('messages flow', async () => (await applied()) >= 500, WAIT_MS)
        await leader.kill()
        const before = ids.length
        await eventually('messages flow again', async () => (await applied()) >= before + 500, WAIT_MS)
        writing.abort()
        await written
        const isDone = async () => (await bench.pending()) === 0 && (await applied('distinct id')) === ids.length
        await eventually('every message is applied', isDone, WAIT_MS)
        // Resent messages are in the queue by now, and this one comes after them.
        ids.push(...(await bench.commit({ topic: 'paid', payload: 'last' })))
        await eventually('the last message is applied', isDone, WAIT_MS)
      } finally {
        writing.abort()
        await written
        await consumer.stop()
      }
      const { rows } = await bench.pool.query<{ id: string }>('select id from applied where queue = $1', [queue])
      expect(rows.map(({ id }) => id).toSorted()).toEqual(ids.toSorted())
      expect(await bench.number(`select count(*) from ${SCHEMA}.inbox_quarantine`)).toBe(0)
      await leader.start()
    },
  )
})
