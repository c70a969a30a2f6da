/** Drains one listener, whose handler kills the process at the given number. */
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type ReceivedMessage } from '../../../src/index.ts'

const [connectionString, kind, poison] = process.argv.slice(2)
const pool = new pg.Pool({ connectionString })

async function write(tx: pg.PoolClient, messages: readonly ReceivedMessage[]): Promise<void> {
  for (const { body, attempt } of messages) {
    await tx.query('insert into stock values ($1, $2)', [body, attempt])
    if (String(body) === poison) process.kill(process.pid, 'SIGKILL')
  }
}

const common = { topics: ['placed'], attemptsMax: 2, concurrency: 1 }
const listeners = await createOnce({ store: postgres(pool), quiet: true }).listen({
  stock:
    kind === 'handle'
      ? { ...common, handle: ({ tx, message }) => write(tx, [message]) }
      : { ...common, handleBatch: ({ tx, messages }) => write(tx, messages) },
})
await listeners.drain()
await listeners.stop()
await pool.end()
