/** The warnings about a real RabbitMQ have its words and the next step. */
import amqp from 'amqplib'
import { describe, type TestContext, test } from 'vitest'
import { rabbitmq, rabbitmqQueue } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { amqpUrl, connect, eventually, uniqueName } from '../../support/rabbitmq.ts'
import { application } from '../../support/scenes/warnings.ts'

async function ownQueue(context: TestContext, args: object = {}) {
  const connection = await connect()
  const channel = await connection.createChannel()
  const { queue } = await channel.assertQueue(uniqueName('warnings'), { arguments: args })
  context.onTestFinished(() => channel.deleteQueue(queue).then(() => connection.close()))
  return { channel, queue }
}

describe.skipIf(amqpUrl === null).concurrent('warnings about RabbitMQ', () => {
  test.for([
    ['a wrong password', { username: 'guest', password: 'secret' }, /Login was refused.*password/],
    ['a wrong virtual host', { pathname: '/mistyped' }, /virtual host/],
    ['a missing exchange or queue', {}, /NOT_FOUND - no (exchange|queue).*topology/],
  ] as const)('%s is reported by relay and consumer', async ([, change, words], context) => {
    const { once, run, warned } = application(context)
    const wrong = () => amqp.connect(Object.assign(new URL(amqpUrl ?? ''), change).href)
    const name = uniqueName('missing')
    await run(once.relay({ broker: rabbitmq(wrong, { exchange: name }) })).start()
    run(once.consumer({ name: 'billing', source: rabbitmqQueue(wrong, name), handle() {} }))
    await Promise.all([warned('relay-broker', words), warned('consumer-broker', words)])
  })

  test('a message without an id, a deleted queue and its return are reported', async (context) => {
    const { channel, queue } = await ownQueue(context)
    const { once, run, warned } = application(context)
    run(once.consumer({ name: 'billing', source: rabbitmqQueue(connect, queue), handle() {} }))
    channel.sendToQueue(queue, Buffer.from('"secret"'))
    await warned('consumer-quarantined', /it has no id.*identify/)
    await channel.deleteQueue(queue)
    await warned('consumer-broker', /queue was deleted/)
    await channel.assertQueue(queue)
    await warned('recovered', /can use the broker again/)
  })

  test('a full queue is reported', async (context) => {
    const { queue } = await ownQueue(context, { 'x-max-length': 1, 'x-overflow': 'reject-publish' })
    const { once, run, add, warned } = application(context)
    run(once.relay({ broker: rabbitmq(connect, { exchange: '' }) }))
    await add(queue, queue)
    await warned('publish-refused', /nacked.*list_queues/)
  })

  test('a broker that stops confirming is reported before publishTimeoutMs', async (context) => {
    const { queue } = await ownQueue(context)
    const url = new URL(amqpUrl ?? '')
    const proxy = await tcpProxy({ target: { host: url.hostname, port: Number(url.port || 5672) } })
    const { once, run, add, warned } = application(context)
    const broker = rabbitmq(() => amqp.connect(proxy.through(url.href)), { exchange: '' })
    const relay = run(once.relay({ broker, leaseMs: 90_000, publishTimeoutMs: 30_000 }))
    context.onTestFinished(() => proxy.close())
    await eventually('it is connected', async () => (await relay.health()).state === 'running')
    proxy.silence()
    await add(queue)
    await warned('relay-broker', /has not answered/)
  })
})
