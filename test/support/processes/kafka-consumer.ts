/**
 * A consumer of ../scenes/kafka.ts in a process, until its input closes.
 *
 * Environment: DATABASE_URL, CLIENT, BROKERS, TOPIC, GROUP, SESSION_TIMEOUT_MS. The handler of the message KILL_IN kills the process,
 * and that of FREEZE_IN stops it. With KILL_AFTER, it dies when that message is committed in the database.
 */
import { writeSync } from 'node:fs'
import pg from 'pg'
import { kafkaTopic } from '../../../src/adapters/brokers/kafka/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { type ClientName, clientOf } from '../kafka-clients.ts'
import { apply, numberOf } from '../scenes/kafka-handler.ts'

const env = (name: string) => process.env[name] ?? ''
const print = (line: string) => writeSync(1, `${line}\n`)
const pool = new pg.Pool({ connectionString: env('DATABASE_URL'), max: 6 })
pool.on('error', () => {})
process.stdin.on('close', () => process.exit()).resume()

const client = clientOf(env('CLIENT') as ClientName, env('BROKERS').split(','))
const sessionTimeoutMs = Number(env('SESSION_TIMEOUT_MS') || 3_000)
let hasFrozen = false
await createOnce({ store: postgres(pool), quiet: true })
  .consumer({
    name: 'billing',
    source: kafkaTopic(client, env('TOPIC'), { group: env('GROUP'), sessionTimeoutMs }),
    orderBy: true,
    stopKeyOnWaiting: env('KILL_IN') === '',
    concurrency: 4,
    attemptsMax: 3,
    leaseMs: 1_000,
    pollMs: 100,
    backoff: { minMs: 10, maxMs: 50 },
    async handle(context) {
      const n = String(numberOf(context.message))
      if (n === env('KILL_IN')) process.kill(process.pid, 'SIGKILL')
      if (n === env('FREEZE_IN') && !hasFrozen) {
        hasFrozen = true
        print('frozen')
        process.kill(process.pid, 'SIGSTOP')
      }
      await apply(context)
    },
    onEvent(event) {
      print(event.event)
      if (event.event === 'applied' && event.id === `record-${env('KILL_AFTER')}`) process.kill(process.pid, 'SIGKILL')
    },
  })
  .start()
print('started')
