/**
 * A consumer of SQS that kills its process after its first commit, before the delete leaves.
 *
 * Environment: DATABASE_URL, QUEUE_URL.
 */
import { SQS } from '@aws-sdk/client-sqs'
import pg from 'pg'
import { sqsQueue } from '../../../src/adapters/brokers/sqs/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { awsConfig } from '../aws.ts'

const queueUrl = String(process.env['QUEUE_URL'])
const client = new SQS(awsConfig(Number(new URL(queueUrl).port)))
client.middlewareStack.add((next, { commandName }) => (args) => {
  if (commandName === 'DeleteMessageBatchCommand') process.kill(process.pid, 'SIGKILL')
  return next(args)
})
const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
await createOnce({ store: postgres(pool), quiet: true })
  .consumer({
    name: 'billing',
    source: sqsQueue(client, queueUrl, { visibilityMs: 3_000, waitMs: 1_000 }),
    handle: ({ tx, message }) =>
      tx.query('insert into applied (id, key) values ($1, $2)', [message.id, message.orderingKey]),
  })
  .start()
