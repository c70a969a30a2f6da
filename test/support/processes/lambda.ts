/**
 * A function on a host that freezes it after each answer. Its handler kills the process for the message `deadly`.
 *
 * Environment: DATABASE_URL, CALLS = a JSON list of events of SQS or `"drain"`, FREEZE=1. It prints one line for each call.
 */
import { writeSync } from 'node:fs'
import pg from 'pg'
import { type SqsLambdaEvent, sqsLambda } from '../../../src/adapters/brokers/sqs/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'

const { DATABASE_URL: connectionString, CALLS = '[]', FREEZE } = process.env
const pool = new pg.Pool({ connectionString, max: 2, idleTimeoutMillis: 0, application_name: 'lambda' })
pool.on('error', () => {})
const inbox = createOnce({ store: postgres(pool), onEvent() {} }).inbox({
  name: 'billing',
  attemptsMax: 2,
  async handle({ tx, message, outbox }) {
    await tx.query('insert into invoices values ($1)', [message.id])
    if (message.id === 'deadly') process.kill(process.pid, 'SIGKILL')
    await outbox.add({ topic: 'invoiced', payload: message.id })
  },
})
const handler = sqsLambda(inbox, { batchItemFailures: true })

for (const call of JSON.parse(CALLS) as (SqsLambdaEvent | 'drain')[]) {
  const answer = await (call === 'drain' ? inbox.drain() : handler(call)).catch(({ code }) => code)
  const timers = process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length
  const busy = pool.totalCount - pool.idleCount + pool.waitingCount
  writeSync(1, `${JSON.stringify({ answer, timers, busy })}\n`)
  if (FREEZE === '1') process.kill(process.pid, 'SIGSTOP')
}
await pool.end()
