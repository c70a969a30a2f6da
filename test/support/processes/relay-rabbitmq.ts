/**
 * A relay in a process that dies before a chosen step, or prints its steps and ends when there is nothing to do.
 *
 * Environment: DATABASE_URL, AMQP_URL, EXCHANGE, PUBLISH = how many messages can be published, one more cannot;
 * KILL_AT and TRACE as ../crash/steps.ts has them.
 */
import amqp from 'amqplib'
import pg from 'pg'
import { rabbitmq } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { followSteps } from '../crash/steps.ts'

const env = process.env
followSteps(env)

const pool = new pg.Pool({ connectionString: env['DATABASE_URL'], max: 6, application_name: `relay-${process.pid}` })
pool.on('error', () => {})
let left = Number(env['PUBLISH'])
let isParked = false
const { promise: done, resolve: allDone } = Promise.withResolvers<void>()
const relay = createOnce({ store: postgres(pool) }).relay({
  broker: rabbitmq(() => amqp.connect(env['AMQP_URL'] ?? ''), { exchange: env['EXCHANGE'] ?? '' }),
  leaseMs: 1_500,
  publishTimeoutMs: 500,
  pollMs: 300,
  batchMax: 3,
  // The next relay retries an unroutable message.
  backoff: { minMs: 60_000, maxMs: 60_000 },
  onEvent: (event) => {
    if (event.event === 'published') left -= event.count
    if (event.event === 'waiting') isParked = true
    if (left === 0 && isParked) allDone()
  },
})
await relay.start()
await done
await relay.stop()
await pool.end()
