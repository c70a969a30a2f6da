/** A consumer whose process dies between its commit and its reply. With FAIL_FIRST that is the second attempt. */
import amqp from 'amqplib'
import pg from 'pg'
import { rabbitmqQueue } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'

const { env } = process
const pool = new pg.Pool({ connectionString: env['DATABASE_URL'] })
await createOnce({ store: postgres(pool) })
  .consumer({
    name: 'billing',
    source: rabbitmqQueue(() => amqp.connect(env['AMQP_URL'] ?? ''), env['QUEUE'] ?? ''),
    replies: true,
    pollMs: 20,
    backoff: { minMs: 50, maxMs: 50 },
    async handle({ tx, message }) {
      if (env['FAIL_FIRST'] === '1' && message.attempt === 1) throw new Error('not yet')
      return (await tx.query('insert into tickets default values returning number')).rows[0]
    },
    onEvent: ({ event }) => void (event === 'applied' && process.kill(process.pid, 'SIGKILL')),
  })
  .start()
