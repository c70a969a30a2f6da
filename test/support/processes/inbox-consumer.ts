/**
 * A consumer in a process that dies before a chosen step, or prints its steps and ends when all is settled.
 *
 * Environment: DATABASE_URL, AMQP_URL, QUEUE, CONSUMER (its name), SHAPE, PIPELINE=0 for an unmodified pool, SETTLE = how many
 * ends of deliveries there are before it stops; KILL_AT and TRACE as ../crash/steps.ts has them.
 */
import amqp from 'amqplib'
import pg from 'pg'
import { rabbitmqQueue } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { projector, type Shape } from '../crash/projector.ts'
import { followSteps } from '../crash/steps.ts'

const env = process.env
followSteps(env)

const pool = new pg.Pool({
  connectionString: env['DATABASE_URL'],
  pipeline: env['PIPELINE'] !== '0',
  max: 4,
  application_name: `inbox-${process.pid}`,
})
pool.on('error', () => {})
const queue = env['QUEUE'] ?? ''
let settled = 0
const { promise: done, resolve: allSettled } = Promise.withResolvers<void>()
// Without quiet, a slow run has a further step: the check for a relay.
const consumer = projector(createOnce({ store: postgres(pool), quiet: true }), env['SHAPE'] as Shape, {
  name: env['CONSUMER'] ?? '',
  source: rabbitmqQueue(() => amqp.connect(env['AMQP_URL'] ?? ''), queue),
  onEvent: (event) => {
    // Helps to diagnose a process that does not end.
    process.stdout.write(`event ${JSON.stringify(event)}\n`)
    if (event.event !== 'applied' && event.event !== 'duplicate' && event.event !== 'quarantined') return
    settled += 1
    if (settled === Number(env['SETTLE'])) allSettled()
  },
})
await consumer.start()
await done
await consumer.drain()
await consumer.stop()
await pool.end()
